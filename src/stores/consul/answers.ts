/**
 * Classifies Consul's responses. Sources: "HTTP API structure" and the pages of `/session`, `/kv`
 * and `/txn` in Consul's documentation, "Limit traffic rates" for 429, and `agent/http.go` and
 * `agent/consul/session_endpoint.go` in its source for the messages.
 */
import type { AnswerRules } from '../lead/answers.ts'

export const CONSUL: AnswerRules = {
  store: 'consul',
  rows: [
    // The key or the session does not exist.
    [404, /^/, 'unmet'],
    // The status of each transaction that was rolled back, whatever the reason.
    [409, /Permission denied/, 'refused'],
    [409, /invalid key/i, 'refused'],
    [409, /^/, 'unmet'],
    // A token that was deleted, or is not known yet.
    [403, /ACL not found/, 'unauthenticated'],
    // Consul also responds with 500 to some invalid requests.
    [500, /Invalid Session TTL/, 'refused'],
    [500, /invalid key/i, 'refused'],
  ],
}

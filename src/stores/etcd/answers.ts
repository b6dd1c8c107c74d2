/**
 * Classifies etcd's responses. Its JSON gateway maps each gRPC code to an HTTP status: see
 * `api/v3rpc/rpctypes/error.go` in etcd's source for codes and messages, and
 * `server/embed/serve.go` for what is handled before gRPC.
 */
import type { AnswerRules } from '../lead/answers.ts'
import { integerAt, type StoreAnswer, textAt, valueAt } from '../lead/requests.ts'

export const ETCD: AnswerRules = {
  store: 'etcd',
  rows: [
    [404, /requested lease not found/, 'unmet'],
    // gRPC's FailedPrecondition is 412 in etcd 3.4, and 400 in later versions.
    ['4xx', /authentication is not enabled/, 'unmet'],
    // This server cannot handle requests for now, but another one may. etcd 3.5 uses 503 for the
    // first two messages.
    ['4xx', /not supported for learner|not capable|not leader/, 'later'],
    // gRPC's Canceled, as from a server that stops. It is 408 before etcd 3.6.
    [499, /^/, 'later'],
    [401, /invalid auth token/, 'unauthenticated'],
    // Signed tokens include the revision of users and roles, and any change there invalidates them.
    // etcd's own client reauthenticates on the same responses.
    [400, /revision of auth store is old|revision in header is old|user name is empty/, 'unauthenticated'],
    // Early releases of etcd 3.4 have no gRPC code for it.
    [500, /revision in header is old/, 'unauthenticated'],
    // 429 stands for a store that is full or busy, and also for a message that is too long.
    [429, /larger than max/, 'refused'],
  ],
}

/**
 * Every etcd response has a header with the store's revision. In streams it is one level deeper.
 */
export function isOfEtcd({ status, body }: StoreAnswer): boolean {
  const header = valueAt(body, 'header') ?? valueAt(body, 'result', 'header')
  return status !== 200 || integerAt(header, 'revision') > 0n
}

/** The response to a renewal names the lease. Without a TTL, the lease has expired. */
export function isOfLease(lease: string): (answer: StoreAnswer) => boolean {
  return ({ body }) => textAt(body, 'result', 'ID') === lease
}

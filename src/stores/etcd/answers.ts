/**
 * What the answers of etcd mean. Its JSON interface gives each code of gRPC an HTTP status: see
 * `api/v3rpc/rpctypes/error.go` in etcd's source for codes and words, and `server/embed/serve.go`
 * for what is answered before gRPC.
 */
import type { AnswerRules } from '../lead/answers.ts'
import { integerAt, type StoreAnswer, textAt, valueAt } from '../lead/requests.ts'

export const ETCD: AnswerRules = {
  store: 'etcd',
  rows: [
    [404, /requested lease not found/, 'unmet'],
    [400, /authentication is not enabled/, 'unmet'],
    [401, /invalid auth token/, 'unauthenticated'],
    // Signed tokens name the state of users and roles, and each change there makes them old. etcd's
    // own client gets a new one for the same answers.
    [400, /revision of auth store is old|revision in header is old|user name is empty/, 'unauthenticated'],
    // 429 stands for a store that is full or busy, and also for a message that is too long.
    [429, /larger than max/, 'refused'],
  ],
}

/**
 * Each answer of etcd has a header with the revision of the store. In streams it is one
 * level deeper.
 */
export function isOfEtcd({ status, body }: StoreAnswer): boolean {
  const header = valueAt(body, 'header') ?? valueAt(body, 'result', 'header')
  return status !== 200 || integerAt(header, 'revision') > 0n
}

/** The answer to a renewal names the lease. Without a time to live, the lease has ended. */
export function isOfLease(lease: string): (answer: StoreAnswer) => boolean {
  return ({ body }) => textAt(body, 'result', 'ID') === lease
}

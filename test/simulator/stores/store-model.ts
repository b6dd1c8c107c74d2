/** A store as a state machine. It has a clock of its own, and knows nothing of the network. */
import type { StoreAnswer, StoreRequest } from '../../../src/stores/lead/requests.ts'

export interface StoreModel {
  /**
   * Answers a request at this time; undefined if the request waits for a change that has not come.
   */
  answer(request: StoreRequest, now: number): StoreAnswer | undefined
  /** Ends sessions whose time is over. */
  pass(now: number): void
  /** True if it would take this write of a leader now, as far as that depends on the term. */
  takes(body: unknown): boolean
  /**
   * What operators and monitoring do to a store: a node of Consul fails its health check, or the
   * users of etcd change.
   */
  disturb(now: number): void
}

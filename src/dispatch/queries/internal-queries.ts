/**
 * Queries that members exchange without involving the application, like Serf's `serfQueries`. Their
 * names start with `_serf_`. Each component of dispatch registers handlers for its own queries, and a
 * handler may respond asynchronously.
 */

import type { NoticeAddress } from '../../mail/notices.ts'
import { isEqual } from '../../util/bytes.ts'
import type { Counters } from '../../util/counters.ts'
import { writeConflictResponse } from '../../wire/messages/internal-queries.ts'
import type { DispatchContext } from '../context.ts'

export const INTERNAL_PREFIX = '_serf_'
export const PING_QUERY = '_serf_ping'
export const CONFLICT_QUERY = '_serf_conflict'

/** A query for a handler. */
export interface InternalQuery {
  readonly name: string
  readonly payload: Uint8Array
  /** The name of the querying member. */
  readonly source: string
  /** The claimed address of the querying member. */
  readonly from: NoticeAddress
  /** Whether a response with this payload is within the limit. */
  fits(payload: Uint8Array): boolean
  /**
   * Responds once, in this turn or later. A late, oversized or second response is counted and
   * dropped.
   */
  respond(payload: Uint8Array): void
}

export type InternalHandler = (query: InternalQuery) => void

export class InternalQueries {
  readonly #handlers = new Map<string, InternalHandler>()
  readonly #counters: Counters

  constructor(counters: Counters) {
    this.#counters = counters
  }

  /** Sets the handler for queries of this name. */
  handle(name: string, handler: InternalHandler): void {
    this.#handlers.set(name, handler)
  }

  receive(query: InternalQuery): void {
    const handler = this.#handlers.get(query.name)
    if (handler === undefined) this.#counters.add('drop.query-internal-unknown')
    else handler(query)
  }
}

/**
 * Answers pings and name conflict queries. A vote on this node's name is started by another member
 * with the same name, and `onRival` receives its address. In a small cluster, that member's alive
 * message may take minutes to arrive, because its next push/pulls may be with members that do not
 * know it.
 */
export function answerFromView(
  internalQueries: InternalQueries,
  { ownName, members }: DispatchContext,
  onRival: (rival: NoticeAddress) => void,
): void {
  // The ack is the whole response, and has already been sent.
  internalQueries.handle(PING_QUERY, () => undefined)
  internalQueries.handle(CONFLICT_QUERY, (query) => {
    // This node does not vote on its own name.
    if (isEqual(query.payload, ownName)) onRival(query.from)
    else query.respond(writeConflictResponse(members.find(query.payload)))
  })
}

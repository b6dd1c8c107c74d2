/**
 * Queries that members exchange without involving the application, like Serf's `serfQueries`. Their
 * names start with `_serf_`. Each part of dispatch registers handlers for its own queries, and a
 * handler may respond asynchronously.
 */

import type { NoticePlace } from '../../actors/notices.ts'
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
  readonly from: NoticePlace
  /** Whether a response with this payload is within the limit. */
  fits(payload: Uint8Array): boolean
  /**
   * Responds once, in this turn or a later one. A response that is late, too large or a second one
   * is counted and dropped.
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
 * Answers pings, and how this node sees the owner of a name. A vote about the name of this node
 * is called by another member that has it too: `onRival` gets its address. In a small cluster,
 * the alive message of that member may come minutes later, since its next push/pulls can be with
 * those who do not know it.
 */
export function answerFromView(
  internalQueries: InternalQueries,
  { ownName, members }: DispatchContext,
  onRival: (rival: NoticePlace) => void,
): void {
  // The ack is the whole answer. It was sent already.
  internalQueries.handle(PING_QUERY, () => undefined)
  internalQueries.handle(CONFLICT_QUERY, (query) => {
    // This node has no vote about its own name.
    if (isEqual(query.payload, ownName)) onRival(query.from)
    else query.respond(writeConflictResponse(members.find(query.payload)))
  })
}

/**
 * Handles queries from other members and from this node, like Serf's `handleQuery`: filtering, the
 * ack, and the handler. Gossip has already deduplicated them.
 *
 * A query for the application stays among the events, and all others are removed. An unanswered
 * query is dropped after its deadline.
 */

import {
  type FolkmootError,
  OriginUnnamed,
  PacketTooLarge,
  QueryAnswered,
  QueryExpired,
  RelayTooLarge,
  ResponseTooLarge,
} from '../../errors/errors.ts'
import type { TimedComponent } from '../../mail/actor.ts'
import { EVENT, EventReader } from '../../mail/event-records.ts'
import { type QueryOrigin, type QueryRecord, readQueryRecord, skipRecord } from '../../mail/query-records.ts'
import { maxDirectMessageBytes } from '../../options/encryption.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { textOf } from '../../util/bytes.ts'
import { LimitedLog } from '../../util/log-limiter.ts'
import { formatIp } from '../../wire/address.ts'
import { fits, isAffordable, Patterns } from '../../wire/filters/tag-filters.ts'
import { QUERY_FLAG } from '../../wire/messages/queries.ts'
import { readFilters } from '../../wire/messages/query-filters.ts'
import { MIN_TAGS_PROTOCOL } from '../../wire/tags.ts'
import type { DispatchContext } from '../context.ts'
import type { MemberFiles } from '../files/member-files.ts'
import { INTERNAL_PREFIX, type InternalQueries, type InternalQuery } from './internal-queries.ts'
import type { QueryResponses } from './query-responses.ts'

/** Beyond this, the oldest is dropped and counted. */
const MAX_OPEN_QUERIES = 4_096
/** Milliseconds between two searches for queries after their deadline. */
const SWEEP_INTERVAL_MS = 1_000
/** Caps the timeout that the origin requests. */
const MAX_TIMEOUT_MS = 3_600_000

interface OpenQuery {
  origin: QueryOrigin
  deadline: number
  /** The indexes of the processes that have responded. Only the first response was sent. */
  answeredBy: readonly number[]
}

export class IncomingQueries implements TimedComponent {
  readonly #context: DispatchContext
  readonly #responses: QueryResponses
  readonly #internalQueries: InternalQueries
  readonly #memberFiles: Pick<MemberFiles, 'tags'>
  readonly #patterns = new Patterns()
  readonly #log: LimitedLog
  readonly #open = new BoundedMap<string, OpenQuery>(MAX_OPEN_QUERIES)
  wakeAt = Number.POSITIVE_INFINITY

  constructor(
    context: DispatchContext,
    responses: QueryResponses,
    internalQueries: InternalQueries,
    memberFiles: Pick<MemberFiles, 'tags'>,
  ) {
    this.#context = context
    this.#responses = responses
    this.#internalQueries = internalQueries
    this.#memberFiles = memberFiles
    this.#log = new LimitedLog(context.environment.log, context.counters)
  }

  /** Number of queries that can still be answered, or were answered before their deadline. */
  get open(): number {
    return this.#open.size
  }

  /**
   * Handles the queries among packed events. Those that are not for the application are
   * removed in place.
   */
  filter(events: Uint8Array): void {
    // Shared memory has only member events.
    if (events.buffer instanceof SharedArrayBuffer) return
    for (const reader = new EventReader(events); !reader.atEnd; reader.next()) {
      if (reader.kind === EVENT.query && !this.#isForApplication(readQueryRecord(reader))) skipRecord(reader)
    }
  }

  wake(): void {
    const { now } = this.#context.clock
    if (now < this.wakeAt) return
    for (const [key, { deadline }] of this.#open) if (deadline < now) this.#open.delete(key)
    this.wakeAt = this.#open.size > 0 ? now + SWEEP_INTERVAL_MS : Number.POSITIVE_INFINITY
  }

  /** Opens a query that an earlier host process of the share has received. */
  reopen(query: QueryOrigin & { timeout: number }): void {
    if (!this.#open.has(keyOf(query.lamportTime, query.id))) this.#keep(query)
  }

  /** Sends the response of the application. Returns the error, if there is one. */
  respond(lamportTime: number, id: number, payload: Uint8Array, processIndex = 0): FolkmootError | undefined {
    const { clock, settings, counters } = this.#context
    const open = this.#open.get(keyOf(lamportTime, id))
    if (open === undefined || clock.now > open.deadline) return new QueryExpired()
    const { answeredBy } = open
    if (answeredBy.includes(processIndex)) return new QueryAnswered()
    if (answeredBy.length > 0) {
      open.answeredBy = [...answeredBy, processIndex]
      return undefined
    }
    const outcome = this.#responses.send(open.origin, payload)
    const { queryResponseSizeLimit: limit } = settings
    if (outcome.how === 'nameless') return new OriginUnnamed()
    if (outcome.how === 'too-large') {
      if (outcome.bytes > limit) return new ResponseTooLarge(outcome.bytes, limit)
      return new PacketTooLarge(outcome.bytes + 1, maxDirectMessageBytes(settings))
    }
    open.answeredBy = [processIndex]
    counters.add('folkmoot.query.answered')
    return outcome.how === 'sent' ? undefined : new RelayTooLarge(outcome.bytes, limit)
  }

  /** Handles a query, and returns whether the application gets it. */
  #isForApplication(query: QueryRecord): boolean {
    if (!this.#isForThisNode(query)) {
      this.#context.counters.add('folkmoot.query.filtered')
      return false
    }
    if ((query.flags & QUERY_FLAG.ack) !== 0) this.#responses.sendAck(query)
    this.#keep(query)
    const name = textOf(query.name)
    if (!name.startsWith(INTERNAL_PREFIX)) return true
    this.#internalQueries.receive(this.#internalQuery(name, query))
    return false
  }

  #isForThisNode(query: QueryRecord): boolean {
    const { settings, counters } = this.#context
    if (query.filters.length === 0) return true
    const filters = readFilters(query.filters)
    if (filters === undefined || !isAffordable(filters)) {
      counters.add('drop.query-filter')
      this.#warnOfFilter(query)
      return false
    }
    const isUnusable = filters.some(
      (filter) => filter.kind === 'tag' && !this.#patterns.isValid(filter.pattern),
    )
    if (isUnusable) this.#warnOfFilter(query)
    const isShared = settings.share !== undefined
    return !isUnusable && fits(filters, settings.nodeName, this.#ownTags, this.#patterns, isShared)
  }

  /**
   * With an old protocol the other members do not see all tags of this node. Its filters
   * apply to all of them.
   */
  get #ownTags(): Readonly<Record<string, string>> {
    const { settings, members } = this.#context
    return settings.protocolVersion < MIN_TAGS_PROTOCOL ? this.#memberFiles.tags : members.ownTags()
  }

  /** The querying member gets no ack, so this warning is the only trace of the cause. */
  #warnOfFilter(query: QueryRecord): void {
    const [name, source] = [textOf(query.name), textOf(query.source) || query.address]
    const shown = `query ${JSON.stringify(name)} of ${JSON.stringify(source)}`
    const text = `${shown} is not answered: its filter is not a valid RE2 pattern, or is too large`
    this.#log.warn(`filter ${shown}`, text, this.#context.clock.now)
  }

  #keep(query: QueryOrigin & { timeout: number }): void {
    const { clock, counters } = this.#context
    const { lamportTime, id, address, port, source, relayFactor, timeout } = query
    if (this.#open.size >= MAX_OPEN_QUERIES) counters.add('drop.query-open')
    const origin = { lamportTime, id, address, port, source, relayFactor }
    const deadline = clock.now + Math.min(timeout, MAX_TIMEOUT_MS)
    this.#open.set(keyOf(lamportTime, id), { origin, deadline, answeredBy: [] })
    if (this.wakeAt === Number.POSITIVE_INFINITY) this.wakeAt = clock.now + SWEEP_INTERVAL_MS
  }

  #internalQuery(name: string, query: QueryRecord): InternalQuery {
    const { lamportTime, id, payload, address, port } = query
    return {
      name,
      payload,
      source: textOf(query.source),
      from: { ip: formatIp(address), port },
      fits: (response) => this.#responses.fits(query, response),
      respond: (response) => {
        const error = this.respond(lamportTime, id, response)
        if (error !== undefined) this.#context.counters.add('drop.query-internal-answer')
      },
    }
  }
}

/**
 * Queries may have the same Lamport time, and their ids are random numbers. Both together
 * identify a query.
 */
function keyOf(lamportTime: number, id: number): string {
  return `${lamportTime}:${id}`
}

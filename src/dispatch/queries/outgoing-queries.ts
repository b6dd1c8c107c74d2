/**
 * This node's queries, like `Serf.Query`: who should respond, who has responded, and when the query
 * ends. In Serf a query ends at its deadline. Here it also ends when every expected member has
 * responded or is gone.
 *
 * A member that has left keeps responding until its process exits, so gossip periodically checks
 * whether that process is still running.
 */

import { InvalidArgument, TooManyQueries } from '../../errors/errors.ts'
import { deserializeError, serializeError } from '../../errors/serialize.ts'
import type { TimedComponent } from '../../mail/actor.ts'
import {
  MAX_OUTGOING_QUERIES,
  type QueryAnswer,
  type QueryEnding,
  type QueryRequest,
} from '../../mail/commands.ts'
import { EVENT, EventReader } from '../../mail/event-records.ts'
import type { NewQuery, ToDispatch } from '../../mail/mail.ts'
import { eachMessage } from '../../mail/message-batches.ts'
import { textOf } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import { fits, LOCAL_PATTERN_LIMITS, Patterns } from '../../wire/filters/tag-filters.ts'
import { QUERY_FLAG, ResponseCursor, readResponse } from '../../wire/messages/queries.ts'
import type { Filter } from '../../wire/messages/query-filters.ts'
import { encodeNameFilter, encodeTagFilter } from '../../wire/messages/query-filters.ts'
import { decodeTags } from '../../wire/tags.ts'
import type { DispatchContext } from '../context.ts'
import { AwaitedNames, LiveNames } from './awaited-names.ts'
import { PING_QUERY } from './internal-queries.ts'
import { resendAt, resendTo } from './query-retries.ts'

/** Callbacks of a query, which is started by the application or by a component of dispatch. */
export interface QueryHandlers {
  /** The query was broadcast, and ends within `timeout` milliseconds. */
  onStarted(timeout: number): void
  /** The query was not sent. Nothing follows. */
  onRefused(error: Error): void
  /** The responses and acks of one turn. Each member has at most one of each per query. */
  onAnswers(answers: readonly QueryAnswer[], acks: readonly string[]): void
  /** The query has ended. `silent` lists the expected members that did not respond. */
  onEnded(silent: readonly string[], how: QueryEnding): void
}

/**
 * Responses allowed beyond the number of known members, since others may have seen new members.
 * Further ones are dropped and counted.
 */
const MAX_UNKNOWN_RESPONDERS = 64
/** The total for one query. Further responses are dropped and counted. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024

/** How often the process of a member that has left is pinged. */
const PING_INTERVAL_MS = 500
const MAX_CONCURRENT_PINGS = 32

/** A member that left while its response was pending. */
interface LeftMember {
  name: Uint8Array
  ip: string
  port: number
  pingAt: number
}

/** A query that was handed to gossip. */
interface OpenQuery {
  readonly handlers: QueryHandlers
  readonly filters: readonly Filter[]
  readonly timeout: number
  readonly wantsAcks: boolean
  /** Whether acks count as responses. */
  readonly endsWithAcks: boolean
  /** Expected members that have not responded. */
  missing: AwaitedNames
  /** Expected members that went away without responding. */
  gone: Set<string>
  answered: Set<string>
  acked: Set<string>
  /** The limit for responses and acks. */
  maxResponses: number
  /** The total size of the responses so far. */
  bytes: number
  id: number
  startedAt: number
  endsAt: number
  /** How often it was resent, and when the next retry is due. */
  resent: number
  resendAt: number
}

/** The responses and acks of one turn. */
interface ResponseBatch {
  answers: QueryAnswer[]
  acks: string[]
}

export class OutgoingQueries implements TimedComponent {
  readonly #context: DispatchContext
  readonly #patterns = new Patterns(LOCAL_PATTERN_LIMITS)
  readonly #cursor = new ResponseCursor()
  /** Queries that gossip has not broadcast yet, by number. */
  readonly #starting = new Map<number, OpenQuery>()
  /** Queries that were broadcast, by Lamport time. */
  readonly #open = new Map<number, OpenQuery>()
  readonly #left = new Map<string, LeftMember>()
  readonly #liveNames: LiveNames
  #lastId = 0

  constructor(context: DispatchContext) {
    this.#context = context
    this.#liveNames = new LiveNames(context.members)
  }

  /** Number of queries that were broadcast and have not ended. */
  get open(): number {
    return this.#open.size
  }

  /** Starts a query. `onStarted` or `onRefused` is called first, possibly before this returns. */
  start(request: QueryRequest, handlers: QueryHandlers): void {
    const error = this.#validate(request)
    if (error !== undefined) return handlers.onRefused(error)
    this.#lastId += 1
    const id = this.#lastId
    const filters = filtersOf(request)
    const timeout = request.timeout > 0 ? request.timeout : this.defaultTimeout
    this.#starting.set(id, newQuery(handlers, request, filters, timeout))
    const { name, payload, relayFactor } = request
    const flags = request.requestAck ? QUERY_FLAG.ack : 0
    const query: NewQuery = { name, payload, filters: encode(filters), flags, relayFactor, timeout }
    this.#context.environment.gossip.send({ type: 'start-query', queryId: id, query })
  }

  #validate({ tags }: QueryRequest): Error | undefined {
    if (this.#open.size + this.#starting.size >= MAX_OUTGOING_QUERIES)
      return new TooManyQueries(MAX_OUTGOING_QUERIES)
    const unusable = Object.entries(tags).find(([, pattern]) => !this.#patterns.isValid(pattern))
    return unusable && new InvalidArgument(`query: tag ${unusable[0]} has ${INVALID_PATTERN_TEXT}`)
  }

  /** `Serf.DefaultQueryTimeout`. */
  get defaultTimeout(): number {
    const { settings, members } = this.#context
    const { gossipInterval, queryTimeoutMult } = settings
    return gossipInterval * queryTimeoutMult * Math.ceil(Math.log10(members.liveCount + 1))
  }

  /** Gossip has broadcast or rejected the query. */
  onStarted({ queryId, outcome }: Extract<ToDispatch, { type: 'query-started' }>): void {
    const { clock, members } = this.#context
    const query = this.#starting.get(queryId)
    if (query === undefined) return
    this.#starting.delete(queryId)
    if (!outcome.ok) return query.handlers.onRefused(deserializeError(outcome.error))
    const { id, lamportTime } = outcome.value
    query.id = id
    query.startedAt = clock.now
    query.endsAt = clock.now + query.timeout
    query.resendAt = resendAt(clock.now, query.endsAt, 0)
    this.#findExpected(query)
    query.maxResponses = members.size + MAX_UNKNOWN_RESPONDERS
    this.#open.set(lamportTime, query)
    query.handlers.onStarted(query.timeout)
    if (query.missing.size === 0) this.#end(lamportTime, query, endingOf(query))
  }

  /** Handles packed responses and acks. */
  receive(bytes: Uint8Array): void {
    const received = new Map<OpenQuery, ResponseBatch>()
    eachMessage(bytes, (message, start, end) => {
      if (readResponse(this.#cursor, message, start + 2, end)) this.#route(received)
    })
    for (const [{ handlers }, { answers, acks }] of received) {
      if (answers.length + acks.length > 0) handlers.onAnswers(answers, acks)
    }
    this.#endAnswered()
  }

  /** Handles packed events. Members that are gone are no longer awaited. */
  onEvents(bytes: Uint8Array): void {
    if (this.#open.size === 0) return
    for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
      const { kind } = reader
      if (kind === EVENT.memberLeave) this.#onLeave(reader)
      else if (kind === EVENT.memberFailed || kind === EVENT.memberReap) this.#onGone(textOf(reader.name))
      // The member restarted, so the process that received the query has exited.
      else if (kind === EVENT.memberJoin && this.#left.has(textOf(reader.name)))
        this.#onGone(textOf(reader.name))
    }
    this.#endAnswered()
  }

  /** The process of a member that has left no longer responds. */
  onProcessEnded(name: Uint8Array): void {
    this.#onGone(textOf(name))
    this.#endAnswered()
  }

  /** Removes the query with these handlers, which are not called again. */
  close(handlers: QueryHandlers): void {
    for (const queries of [this.#starting, this.#open])
      for (const [key, query] of queries) if (query.handlers === handlers) queries.delete(key)
    if (this.#open.size === 0) this.#liveNames.release()
  }

  get wakeAt(): number {
    let first = Number.POSITIVE_INFINITY
    for (const query of this.#open.values()) first = Math.min(first, query.endsAt, query.resendAt)
    for (const { pingAt } of this.#left.values()) first = Math.min(first, pingAt)
    return first
  }

  wake(): void {
    const { now } = this.#context.clock
    for (const [lamportTime, query] of this.#open) {
      if (now >= query.endsAt) this.#end(lamportTime, query, 'deadline')
      else if (now >= query.resendAt) this.#resend(lamportTime, query)
    }
    this.#pingProcesses()
  }

  #pingProcesses(): void {
    const { clock, environment } = this.#context
    let pings = 0
    for (const [key, member] of this.#left) {
      if (clock.now < member.pingAt) continue
      const { name, ip, port } = member
      if (!this.#isMissing(key)) {
        this.#left.delete(key)
        continue
      }
      member.pingAt = clock.now + PING_INTERVAL_MS
      if (pings === MAX_CONCURRENT_PINGS) continue
      pings += 1
      environment.gossip.send({ type: 'ping-process', name, ip, port })
      // Move the member to the end, for round-robin order.
      this.#left.delete(key)
      this.#left.set(key, member)
    }
  }

  /** Resends the query to members that sent neither a response nor an ack. */
  #resend(lamportTime: number, query: OpenQuery): void {
    query.resent += 1
    query.resendAt = resendAt(query.startedAt, query.endsAt, query.resent)
    const silent = new Set([...query.missing].filter((name) => !query.acked.has(name)))
    resendTo(this.#context, lamportTime, silent)
  }

  /**
   * Finds the members that should respond. Unknown names are awaited too, since other members may
   * know them. Any member may be shared: its tags do not reveal that.
   */
  #findExpected(query: OpenQuery): void {
    const { filters } = query
    if (filters.length === 0) {
      query.missing = new AwaitedNames(this.#liveNames.all)
      return
    }
    const named = new Set(filters.flatMap((filter) => (filter.kind === 'names' ? filter.names : [])))
    const expected = new Set(named)
    // In a large cluster most of the time goes into decoding tags.
    const needsTags = filters.some(({ kind }) => kind === 'tag')
    const notLive = new Set(named)
    this.#context.members.eachLive((member) => {
      const name = textOf(member.name)
      notLive.delete(name)
      expected.delete(name)
      if (fits(filters, name, needsTags ? decodeTags(member.meta.slice()) : {}, this.#patterns, true))
        expected.add(name)
    })
    if (notLive.size > 0)
      this.#context.members.each((member) => {
        const name = textOf(member.name)
        if (notLive.has(name) && expected.delete(name)) query.gone.add(name)
      })
    query.missing = new AwaitedNames(expected)
  }

  /** Routes the response in the cursor to its query. */
  #route(received: Map<OpenQuery, ResponseBatch>): void {
    const { bytes, lamportTime, id, flags, fromStart, fromEnd, payloadStart, payloadEnd } = this.#cursor
    const query = this.#open.get(lamportTime)
    if (query === undefined || query.id !== id) {
      this.#context.counters.add('drop.query-answer-unknown')
      return
    }
    const from = textOf(bytes.subarray(fromStart, fromEnd))
    const ofQuery = received.get(query) ?? { answers: [], acks: [] }
    received.set(query, ofQuery)
    if ((flags & QUERY_FLAG.ack) !== 0) this.#addAck(query, from, ofQuery)
    else this.#addAnswer(query, from, bytes.slice(payloadStart, payloadEnd), ofQuery)
  }

  #addAck(query: OpenQuery, from: string, received: ResponseBatch): void {
    const { counters } = this.#context
    if (!query.wantsAcks) counters.add('drop.query-ack-unasked')
    else if (query.acked.has(from)) counters.add('serf.query_duplicate_acks')
    else if (query.acked.size >= query.maxResponses) counters.add('drop.query-ack-full')
    else {
      counters.add('serf.query_acks')
      query.acked.add(from)
      received.acks.push(from)
      if (query.endsWithAcks) query.missing.delete(from)
    }
  }

  #addAnswer(query: OpenQuery, from: string, payload: Uint8Array, received: ResponseBatch): void {
    const { counters } = this.#context
    if (query.answered.has(from)) counters.add('serf.query_duplicate_responses')
    else if (query.answered.size >= query.maxResponses || query.bytes + payload.length > MAX_RESPONSE_BYTES) {
      counters.add('drop.query-answer-full')
    } else {
      counters.add('serf.query_responses')
      query.answered.add(from)
      query.bytes += payload.length
      query.missing.delete(from)
      query.gone.delete(from)
      received.answers.push({ from, payload })
    }
  }

  #onLeave({ name, address, port }: EventReader): void {
    const { settings, clock } = this.#context
    const key = textOf(name)
    // This node's own process needs no ping.
    if (key === settings.nodeName || !this.#isMissing(key)) return
    const pingAt = clock.now + PING_INTERVAL_MS
    this.#left.set(key, { name: name.slice(), ip: formatIp(address), port, pingAt })
  }

  #isMissing(name: string): boolean {
    for (const { missing } of this.#open.values()) if (missing.has(name)) return true
    return false
  }

  #onGone(name: string): void {
    this.#left.delete(name)
    for (const { missing, gone } of this.#open.values()) if (missing.delete(name)) gone.add(name)
  }

  #endAnswered(): void {
    for (const [lamportTime, query] of this.#open) {
      if (query.missing.size === 0) this.#end(lamportTime, query, endingOf(query))
    }
  }

  #end(lamportTime: number, { handlers, missing, gone }: OpenQuery, how: QueryEnding): void {
    this.#open.delete(lamportTime)
    if (this.#open.size === 0) this.#liveNames.release()
    handlers.onEnded([...missing, ...gone].sort(), how)
  }
}

/** The ending of a query that awaits no more members. */
function endingOf({ answered, acked, endsWithAcks }: OpenQuery): QueryEnding {
  return answered.size > 0 || (endsWithAcks && acked.size > 0) ? 'answered' : 'gone'
}

const INVALID_PATTERN_TEXT = 'a pattern that RE2 does not read, or that is too large'

function filtersOf({ nodes, tags }: QueryRequest): Filter[] {
  const byTag = Object.entries(tags).map(([tag, pattern]): Filter => ({ kind: 'tag', tag, pattern }))
  return nodes.length > 0 ? [{ kind: 'names', names: nodes }, ...byTag] : byTag
}

function encode(filters: readonly Filter[]): Uint8Array[] | null {
  if (filters.length === 0) return null
  return filters.map((filter) =>
    filter.kind === 'names' ? encodeNameFilter(filter.names) : encodeTagFilter(filter.tag, filter.pattern),
  )
}

function newQuery(
  handlers: QueryHandlers,
  { requestAck, name }: QueryRequest,
  filters: readonly Filter[],
  timeout: number,
): OpenQuery {
  return {
    handlers,
    filters,
    timeout,
    wantsAcks: requestAck,
    endsWithAcks: name === PING_QUERY,
    missing: new AwaitedNames(),
    gone: new Set(),
    answered: new Set(),
    acked: new Set(),
    maxResponses: 0,
    bytes: 0,
    id: 0,
    startedAt: 0,
    endsAt: Number.POSITIVE_INFINITY,
    resent: 0,
    resendAt: Number.POSITIVE_INFINITY,
  }
}

/** The application's queries. The facade assigns their IDs. */
export class ApplicationQueries {
  readonly #context: DispatchContext
  readonly #outgoingQueries: OutgoingQueries
  readonly #open = new Map<number, QueryHandlers>()
  /**
   * The commands of queries that were not broadcast yet. Each needs a reply, or the main thread
   * would keep it forever.
   */
  readonly #unanswered = new Map<number, number>()

  constructor(context: DispatchContext, outgoingQueries: OutgoingQueries) {
    this.#context = context
    this.#outgoingQueries = outgoingQueries
  }

  /** Handles the command `query`, and replies once the query is broadcast. */
  start(id: number, query: number, request: QueryRequest): void {
    const { environment } = this.#context
    const handlers: QueryHandlers = {
      onStarted: (timeout) => {
        this.#unanswered.delete(query)
        environment.reply<'query'>(id, { ok: true, value: { lasts: timeout }, after: 0 })
      },
      onRefused: (error) => {
        this.#open.delete(query)
        this.#unanswered.delete(query)
        environment.reply(id, { ok: false, error: serializeError(error) })
      },
      onAnswers: (answers, acks) => environment.query({ type: 'query-answers', query, answers, acks }),
      onEnded: (silent, how) => {
        this.#open.delete(query)
        environment.query({ type: 'query-ended', query, silent, how })
      },
    }
    this.#open.set(query, handlers)
    this.#unanswered.set(query, id)
    this.#outgoingQueries.start(request, handlers)
  }

  /** Handles the command `query-close`: the application no longer wants responses. */
  close(id: number, query: number): void {
    const handlers = this.#open.get(query)
    this.#open.delete(query)
    if (handlers !== undefined) this.#outgoingQueries.close(handlers)
    const start = this.#unanswered.get(query)
    this.#unanswered.delete(query)
    const { environment } = this.#context
    if (start !== undefined) environment.reply<'query'>(start, { ok: true, value: { lasts: 0 }, after: 0 })
    environment.reply<'query-close'>(id, { ok: true, value: null, after: 0 })
  }
}

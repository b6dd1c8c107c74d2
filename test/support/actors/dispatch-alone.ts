/**
 * Dispatch without the rest of a member, in virtual time. Everything that it sends is recorded, and
 * each query is broadcast at once.
 */

import { Dispatch } from '../../../src/dispatch/dispatch.ts'
import type { Reply } from '../../../src/mail/actor.ts'
import type { DispatchCommand, QueryProgress, QueryRequest } from '../../../src/mail/commands.ts'
import {
  EVENT,
  EventReader,
  type MemberEventKind,
  STATUS,
  writeMemberRecord,
  writeUserEvent,
} from '../../../src/mail/event-records.ts'
import type { FileOperation, ToGossip } from '../../../src/mail/mail.ts'
import { addMessage } from '../../../src/mail/message-batches.ts'
import { type QueryRecord, readQueryRecord, writeQueryRecord } from '../../../src/mail/query-records.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'
import { DEFAULT_REQUEST } from '../../../src/simulator/node/queries.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { SeededRandom } from '../../../src/util/random.ts'
import { formatIp } from '../../../src/wire/address.ts'
import { MESSAGE, SERF } from '../../../src/wire/message-types.ts'
import {
  QueryCursor,
  type QueryFields,
  RelayCursor,
  ResponseCursor,
  readQuery,
  readRelay,
  readResponse,
  writeQuery,
  writeResponse,
} from '../../../src/wire/messages/queries.ts'
import { Writer } from '../../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../../src/wire/tags.ts'
import { statsIn } from '../stats.ts'
import { textOf, utf8 } from '../text.ts'
import { checkAfterTest } from './check-after-test.ts'
import { withoutViews } from './kept-views.ts'
import { userEvent } from './user-event.ts'

export interface MemberFields {
  name: string
  tags?: Record<string, string>
  status?: number
  protocolMax?: number
  kind?: MemberEventKind
}

export const QUERY: QueryFields = {
  lamportTime: 5,
  id: 77,
  address: Uint8Array.of(10, 0, 0, 9),
  port: 7946,
  source: utf8('asker'),
  filters: null,
  flags: 0,
  relayFactor: 0,
  timeout: 1_000,
  name: utf8('uptime'),
  payload: null,
}

/** The message of a query, with memberlist's type byte in front. */
export function queryMessage(words: Partial<QueryFields>): Uint8Array {
  const writer = new Writer()
  writer.byte(MESSAGE.user)
  writeQuery(writer, { ...QUERY, ...words })
  return writer.copy()
}

export class LoneDispatch {
  readonly logged: string[] = []
  readonly toGossip: ToGossip[] = []
  readonly replies = new Map<number, Reply<unknown>>()
  readonly mail: QueryProgress[] = []
  /** File operations. They have no outcome. */
  readonly operations: FileOperation[] = []
  readonly queries: QueryRecord[] = []
  /** All events that have reached the application, as «kind name». */
  readonly events: string[] = []
  readonly dispatch: Dispatch
  now = 0
  #rows = new Map<string, number>()
  #commands = 0
  #lamportTime = 100

  constructor(options: ClusterOptions = {}) {
    const settings = validateOptions({ nodeName: 'self', bind: '127.0.0.1:7946', ...options }, 'self')
    this.dispatch = new Dispatch(settings, {
      random: new SeededRandom(1),
      gossip: { send: (mail) => this.toGossip.push(withoutViews(mail)), backlog: () => 0 },
      deliver: (news) => {
        if (news.type === 'mirror') return
        const { buffers, seq } = news
        for (const bytes of buffers) this.#read(bytes)
        queueMicrotask(() => this.dispatch.receive({ type: 'events-handled', seq }, this.now))
      },
      query: (mail) => this.mail.push(withoutViews(mail)),
      file: (operation) => this.operations.push(operation),
      reply: (id, outcome) => this.replies.set(id, outcome),
      log: (level, text) => this.logged.push(`${level} ${text}`),
    })
    this.members({ name: 'self', tags: options.tags ?? {} })
    checkAfterTest(this.dispatch, (milliseconds) => this.#rest(milliseconds))
  }

  /** Lets time pass while the application keeps up, and the disk fails. */
  #rest(milliseconds: number): void {
    const outcome = { ok: false, code: 'EIO', message: 'the test has ended' } as const
    for (const { operationId } of this.operations.splice(0))
      this.dispatch.receive({ type: 'file', operationId, outcome }, this.now)
    this.dispatch.receive({ type: 'events-handled', seq: Number.MAX_SAFE_INTEGER }, this.now)
    this.advance(milliseconds)
  }

  members(...members: MemberFields[]): void {
    const pack = new ByteBuffer()
    for (const member of members) {
      const row = this.#rows.get(member.name) ?? this.#rows.size
      this.#rows.set(member.name, row)
      writeMemberRecord(pack, member.kind ?? EVENT.memberJoin, {
        status: member.status ?? STATUS.alive,
        row,
        instance: 1,
        incarnation: 1,
        statusTime: 1,
        port: 7946,
        versions: Uint8Array.of(1, member.protocolMax ?? 5, 2, 2, 5, 5),
        address: Uint8Array.of(10, 0, row >> 8, row & 255),
        name: utf8(member.name),
        meta: encodeTags(member.tags ?? {}, 5),
      })
    }
    this.#events(pack)
  }

  /** Brings queries from gossip. */
  receive(...queries: Partial<QueryFields>[]): void {
    const pack = new ByteBuffer()
    const cursor = new QueryCursor()
    for (const words of queries) {
      const message = queryMessage(words)
      if (!readQuery(cursor, message, 2, message.length)) throw new Error('no query')
      writeQueryRecord(pack, cursor)
    }
    this.#events(pack)
  }

  /** Brings a user event from gossip. */
  userEvent(name: string): void {
    const pack = new ByteBuffer()
    writeUserEvent(pack, 7, 'single', userEvent(name))
    this.#events(pack)
  }

  command(command: DispatchCommand): Reply<unknown> | undefined {
    this.#commands += 1
    this.dispatch.receive({ type: 'command', id: this.#commands, command }, this.now)
    return this.replies.get(this.#commands)
  }

  /**
   * Starts a query, and lets gossip broadcast it. Returns its Lamport time, which is also its id.
   */
  ask(wish: Partial<QueryRequest>, query = 1): number {
    this.command({ type: 'query', query, request: { ...DEFAULT_REQUEST, ...wish } })
    const asked = this.toGossip.findLast((mail) => mail.type === 'start-query')
    if (asked === undefined) throw new Error('nothing was asked')
    this.#lamportTime += 1
    const value = { id: this.#lamportTime, lamportTime: this.#lamportTime }
    const outcome = { ok: true, value, after: 0 } as const
    this.dispatch.receive({ type: 'query-started', queryId: asked.queryId, outcome }, this.now)
    return this.#lamportTime
  }

  /** Brings responses to a query of this node, all in one turn. A null payload is an ack. */
  answer(lamportTime: number, ...answers: [from: string, payload: string | null][]): void {
    this.dispatch.receive(
      { type: 'query-responses', weight: 1, bytes: answersOf(lamportTime, answers) },
      this.now,
    )
  }

  /** Lets virtual time pass, and wakes dispatch when it is due. */
  advance(milliseconds: number): void {
    const until = this.now + milliseconds
    while (this.dispatch.wakeAt <= until) {
      this.now = Math.max(this.now, this.dispatch.wakeAt)
      this.dispatch.wake(this.now)
    }
    this.now = until
  }

  /**
   * Returns the responses that were sent since the last call, as «ack|answer|relay ip:port ...».
   */
  sent(): string[] {
    const sent = this.toGossip.flatMap((mail) =>
      mail.type === 'send-direct' ? [`${shown(mail.bytes)} -> ${mail.ip}:${mail.port}`] : [],
    )
    this.toGossip.length = 0
    return sent
  }

  /** The end of a query of this node; undefined if it has not ended. */
  ended(): Extract<QueryProgress, { type: 'query-ended' }> | undefined {
    return this.mail.find((mail) => mail.type === 'query-ended')
  }

  counter(name: string): number {
    const outcome = this.command({ type: 'metrics' })
    return outcome?.ok ? (statsIn(outcome.value)[name] ?? 0) : 0
  }

  #events(pack: ByteBuffer): void {
    this.dispatch.receive({ type: 'events', weight: 1, bytes: pack.take(), through: 1 }, this.now)
  }

  #read(bytes: Uint8Array): void {
    for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
      if (reader.kind === EVENT.query) {
        this.queries.push(readQueryRecord(reader))
        this.events.push(`query ${textOf(readQueryRecord(reader).name)}`)
      } else if (reader.kind === EVENT.userEvent) this.events.push(`user ${textOf(reader.eventName)}`)
      else if (reader.kind === EVENT.memberJoin) this.events.push(`join ${textOf(reader.name)}`)
    }
  }
}

export function answersOf(
  lamportTime: number,
  answers: readonly [from: string, payload: string | null][],
  id = lamportTime,
): Uint8Array {
  const pack = new ByteBuffer()
  for (const [from, payload] of answers) {
    const writer = new Writer()
    writer.byte(MESSAGE.user)
    const flags = payload === null ? 1 : 0
    writeResponse(writer, {
      lamportTime,
      id,
      flags,
      from: utf8(from),
      payload: payload === null ? null : utf8(payload),
    })
    addMessage(pack, writer.view(), 0, writer.length)
  }
  return pack.take()
}

/** Describes a message after memberlist's type byte. */
function shown(message: Uint8Array): string {
  const [, type] = message
  if (type === SERF.relay) {
    const relay = new RelayCursor()
    if (!readRelay(relay, message, 2, message.length)) return 'malformed relay'
    const inner = Uint8Array.of(MESSAGE.user, ...message.subarray(relay.innerStart))
    const ip = formatIp(message, relay.addressStart, relay.addressEnd)
    return `relay(${shown(inner)} for ${textOf(message.subarray(relay.nameStart, relay.nameEnd))} ${ip}:${relay.port})`
  }
  const answer = new ResponseCursor()
  if (type !== SERF.queryResponse || !readResponse(answer, message, 2, message.length)) return `type ${type}`
  const from = textOf(message.subarray(answer.fromStart, answer.fromEnd))
  const payload = textOf(message.subarray(answer.payloadStart, answer.payloadEnd))
  const kind = answer.flags === 1 ? 'ack' : 'answer'
  return `${kind} ${answer.lamportTime}:${answer.id} ${from} ${payload}`.trim()
}

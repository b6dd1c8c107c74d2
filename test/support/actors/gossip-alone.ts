/** A gossip actor in virtual time, without the other actors. All that it sends is recorded. */

import { CrashMemory, newCrashMemory } from '../../../src/gossip/crash-memory.ts'
import { Gossip } from '../../../src/gossip/gossip.ts'
import type { Reply } from '../../../src/mail/actor.ts'
import type { GossipCommand, RestoredState } from '../../../src/mail/commands.ts'
import { EVENT, EventReader, STATUS } from '../../../src/mail/event-records.ts'
import type { CheckResult, FromRelay, ToDetector, ToDispatch, Watcher } from '../../../src/mail/mail.ts'
import { addMessage, addSource, eachOutgoing, readPeerUpdates } from '../../../src/mail/message-batches.ts'
import type { Vetoes } from '../../../src/options/admission.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { Counters } from '../../../src/util/counters.ts'
import { fillFrom, SeededRandom } from '../../../src/util/random.ts'
import { PacketReader } from '../../../src/wire/framing/packet.ts'
import { StreamReader } from '../../../src/wire/framing/stream-reader.ts'
import { writeStream } from '../../../src/wire/framing/stream-writer.ts'
import { decodePacket, encodeTree } from '../../../src/wire/index.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { EVIDENCE, writeAlive, writeSuspect } from '../../../src/wire/messages/claim.ts'
import { readPing, writeAck } from '../../../src/wire/messages/pings.ts'
import type { ProcessStamp } from '../../../src/wire/messages/process-stamp.ts'
import {
  type JoiningProcess,
  type Origin,
  writeJoin,
  writeLeave,
  writeUserEvent,
} from '../../../src/wire/messages/user-events.ts'
import { Writer } from '../../../src/wire/msgpack/writer.ts'
import { statsIn } from '../stats.ts'
import { textOf, utf8 } from '../text.ts'
import { checkAfterTest } from './check-after-test.ts'
import { withoutViews } from './kept-views.ts'

export const VERSIONS = Uint8Array.of(1, 5, 2, 1, 5, 5)
/** Those of a Serf agent. */
export const OLD_VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)
const KINDS = new Map<number, string>([
  [EVENT.memberJoin, 'join'],
  [EVENT.memberLeave, 'leave'],
  [EVENT.memberFailed, 'failed'],
  [EVENT.memberUpdate, 'update'],
  [EVENT.memberReap, 'reap'],
  [EVENT.memberState, 'change'],
  [EVENT.userEvent, 'user'],
  [EVENT.query, 'query'],
])
const STATUSES = Object.entries(STATUS)

export interface AliveFields {
  incarnation: number
  name: string
  address?: number[]
  port?: number
  meta?: Uint8Array
  versions?: Uint8Array
  stamp?: ProcessStamp
}

function written(write: (writer: Writer) => void): Uint8Array {
  const writer = new Writer()
  write(writer)
  return writer.copy()
}

export const alive = (words: AliveFields): Uint8Array =>
  written((writer) =>
    writeAlive(writer, {
      incarnation: words.incarnation,
      name: utf8(words.name),
      address: Uint8Array.from(words.address ?? [127, 0, 0, 2]),
      port: words.port ?? 7946,
      meta: words.meta ?? new Uint8Array(0),
      versions: words.versions ?? VERSIONS,
      stamp: words.stamp,
    }),
  )
export const suspect = (name: string, incarnation: number, from: string): Uint8Array =>
  written((writer) =>
    writeSuspect(writer, MESSAGE.suspect, { incarnation, name: utf8(name), from: utf8(from) }),
  )
export const dead = (name: string, incarnation: number, from: string): Uint8Array =>
  written((writer) => writeSuspect(writer, MESSAGE.dead, { incarnation, name: utf8(name), from: utf8(from) }))
/** The response of `sender` to a request of `asker`, in a cluster whose members share checks. */
export function oldVerdict(name: string, incarnation: number, asker: string, sender: string): Uint8Array {
  const evidence = { kind: EVIDENCE.none, witness: utf8(sender) }
  const fields = { incarnation, name: utf8(name), from: utf8(asker), evidence }
  return written((writer) => writeSuspect(writer, MESSAGE.dead, fields))
}
export const leaveIntent = (name: string, lamportTime: number): Uint8Array =>
  written((writer) => {
    writer.byte(MESSAGE.user)
    writeLeave(writer, { lamportTime, name: utf8(name), prune: false })
  })
export const joinIntent = (name: string, lamportTime: number, sender?: JoiningProcess): Uint8Array =>
  written((writer) => {
    writer.byte(MESSAGE.user)
    writeJoin(writer, { lamportTime, name: utf8(name) }, sender)
  })
export const userEvent = (name: string, lamportTime: number, payload = '', origin?: Origin): Uint8Array =>
  written((writer) => {
    writer.byte(MESSAGE.user)
    const event = { lamportTime, name: utf8(name), payload: utf8(payload), coalesce: false }
    writeUserEvent(writer, event, origin)
  })

export class LoneGossip {
  readonly toDetector: ToDetector[] = []
  readonly toDispatch: ToDispatch[] = []
  readonly toLinks: FromRelay[] = []
  readonly replies = new Map<number, Reply<unknown>>()
  readonly dialled: { stream: number; ip: string; port: number }[] = []
  readonly written = new Map<number, Uint8Array[]>()
  readonly closedStreams: number[] = []
  readonly logged: string[] = []
  readonly lookups: { lookup: number; host: string }[] = []
  /** The advertised address, at each time that it was resolved again. */
  readonly advertised: string[] = []
  readonly watcherLists: (readonly Watcher[])[] = []
  readonly memory = new CrashMemory(newCrashMemory())
  readonly gossip: Gossip
  now = 0
  /** Time that has passed only on the wall clock. */
  suspendedMs = 0
  /** Whether a member that is reported dead fails its check at once. Otherwise the test answers. */
  confirmsDeaths = true
  /** The weight of the mail that dispatch has not taken yet. */
  dispatchBacklog = 0
  #commands = 0
  /** The latest check of each row. Tests empty `toDetector` without answering. */
  readonly #checks = new Map<number, Extract<ToDetector, { type: 'check' }>>()

  constructor(options: ClusterOptions = {}, vetoes?: Vetoes, restored?: RestoredState) {
    // Rounds come at ticks alone, so that a test can tell them apart.
    const defaults = { nodeName: 'self', bind: '127.0.0.1:7946', extraGossipRounds: 0 }
    const settings = validateOptions({ ...defaults, ...options }, 'self')
    this.gossip = new Gossip(settings, {
      random: new SeededRandom(1),
      fillRandom: fillFrom(new SeededRandom(2)),
      stopwatch: () => this.now,
      wallClock: () => this.now + this.suspendedMs,
      detector: { send: (mail) => this.#sendToDetector(mail), backlog: () => 0 },
      dispatch: {
        send: (mail) => this.toDispatch.push(withoutViews(mail)),
        backlog: () => this.dispatchBacklog,
      },
      toLinks: (mail) => this.toLinks.push(mail),
      dial: (stream, ip, port) => this.dialled.push({ stream, ip, port }),
      write: (stream, bytes) => this.written.set(stream, [...(this.written.get(stream) ?? []), bytes]),
      end: (stream) => this.closedStreams.push(stream),
      destroy: (stream) => this.closedStreams.push(stream),
      resolve: (lookup, host) => this.lookups.push({ lookup, host }),
      advertise: (current) => this.advertised.push(current),
      reply: (id, outcome) => this.replies.set(id, outcome),
      log: (_, message) => this.logged.push(message),
      vetoes: () => vetoes,
      watchers: (_, wanted) => this.watcherLists.push(wanted),
      memory: this.memory,
    })
    const self = { name: 'self', ip: '127.0.0.1', port: 7946, bindPort: 7946 }
    this.gossip.receive({ type: 'begin', self, ...(restored && { restored }) }, 0)
    this.advance(0)
    checkAfterTest(this.gossip, (milliseconds) => this.#rest(milliseconds))
  }

  #sendToDetector(mail: ToDetector): void {
    this.toDetector.push(withoutViews(mail))
    if (mail.type === 'check') this.#checks.set(mail.row, mail)
  }

  /** Lets time pass while dispatch keeps up, and no member or name server responds. */
  #rest(milliseconds: number): void {
    this.now = Math.max(this.now, this.gossip.context.clock.now)
    this.dispatchBacklog = 0
    const checks = [...this.#checks.values()]
    this.#checks.clear()
    this.answerChecks('silent', checks)
    for (const { row, instance } of checks) {
      const incarnation = this.gossip.context.members.incarnation.get(row)
      this.gossip.receive({ type: 'probe-failed', row, instance, incarnation }, this.now)
    }
    this.advance(milliseconds)
    for (const { lookup } of this.lookups.splice(0))
      this.gossip.receive({ type: 'resolved', lookup, addresses: [], error: 'ENOTFOUND' }, this.now)
    this.answerPings()
  }

  /**
   * Answers what was dialled since the last call. Members at the given ports acknowledge a ping by
   * name; all other ports refuse the connection. Returns the ports that were dialled.
   */
  answerPings(...ports: number[]): number[] {
    const dialled = this.dialled.splice(0)
    for (const { stream, port } of dialled) {
      if (!ports.includes(port)) {
        this.gossip.receive({ type: 'stream-closed', stream, error: 'connect ECONNREFUSED' }, this.now)
        continue
      }
      this.gossip.receive({ type: 'stream-connected', stream }, this.now)
      const framing = { compression: false, label: new Uint8Array(0) }
      const streamReader = new StreamReader(framing, 'opener')
      for (const bytes of this.written.get(stream) ?? []) streamReader.push(bytes)
      let step = streamReader.step()
      while (step.kind === 'working') step = streamReader.step()
      const ping = step.kind === 'ping' ? readPing(step.bytes, step.start, step.end) : undefined
      if (ping === undefined) throw new Error(`not a ping but ${step.kind}`)
      const bytes = writeStream(writeAck(ping.seqNo, null), framing, 'reply')
      this.gossip.receive({ type: 'stream-data', stream, bytes }, this.now)
    }
    this.advance(0)
    return dialled.map(({ port }) => port)
  }

  /** Members at these ports acknowledge the datagrams of calls. Returns the ports that were called since the last time. */
  answerMemberPings(...ports: number[]): number[] {
    const calls = this.toDetector
      .splice(0)
      .flatMap((mail) => (mail.type === 'ping-members' ? mail.targets : []))
    for (const { row, instance, port } of calls)
      if (ports.includes(port))
        this.gossip.receive({ type: 'member-acked', row, instance, isDirect: true }, this.now)
    this.advance(0)
    return calls.map(({ port }) => port)
  }

  /** One turn after the thread was busy for this long. */
  wakeLate(milliseconds: number): void {
    this.now = Math.max(this.now, this.gossip.wakeAt) + milliseconds
    this.gossip.wake(this.now)
  }

  /** Name conflicts and refusals that dispatch has received so far. */
  get notices(): string[] {
    return this.toDispatch.flatMap((mail) => {
      if (mail.type === 'notice' && mail.notice.type === 'member-refused')
        return [`refused ${mail.notice.name}: ${mail.notice.reason}`]
      if (mail.type !== 'conflict') return []
      const { about, name, existing, other } = mail.conflict
      return [`conflict about ${about} ${name}: ${existing.ip}:${existing.port}, ${other.ip}:${other.port}`]
    })
  }

  /** Receives these messages in one packet. */
  receive(...messages: Uint8Array[]): void {
    this.receiveFrom('', ...messages)
  }

  /** Receives these messages in one packet from this address. */
  receiveFrom(ip: string, ...messages: Uint8Array[]): void {
    this.#receivePacket(ip, messages, false)
  }

  /** Receives these messages in a packet with the fan-out flag. */
  receiveFanOut(...messages: Uint8Array[]): void {
    this.#receivePacket('', messages, true)
  }

  #receivePacket(ip: string, messages: Uint8Array[], cameByFanOut: boolean): void {
    const pack = new ByteBuffer()
    if (ip !== '') addSource(pack, ip)
    for (const message of messages)
      addMessage(pack, message, 0, message.length, cameByFanOut ? 'fan-out' : 'gossip')
    const before = this.toDetector.length
    this.gossip.receive(
      { type: 'messages', lane: 'others', weight: messages.length, bytes: pack.take() },
      this.now,
    )
    if (this.confirmsDeaths && messages.some(([type]) => type === MESSAGE.dead))
      this.answerChecks('silent', this.toDetector.slice(before))
    this.advance(0)
  }

  /** Gives this result for the checks among the mail to the detector. */
  answerChecks(result: CheckResult, mails = this.toDetector.splice(0)): void {
    for (const mail of mails) {
      if (mail.type !== 'check') continue
      const incarnation = this.gossip.context.members.incarnation.get(mail.row)
      this.gossip.receive(
        { ...mail, type: 'checked', incarnation, result, took: 0, isWatched: false },
        this.now,
      )
    }
  }

  command(command: GossipCommand): number {
    this.#commands += 1
    this.gossip.receive({ type: 'command', id: this.#commands, command }, this.now)
    this.advance(0)
    return this.#commands
  }

  /** Lets virtual time pass, and wakes the actor when it is due. */
  advance(milliseconds: number): void {
    const until = this.now + milliseconds
    while (this.gossip.wakeAt <= until) {
      this.now = Math.max(this.now, this.gossip.wakeAt)
      this.gossip.wake(this.now)
    }
    this.now = until
  }

  /** All events so far, as «kind name status». */
  get events(): string[] {
    this.advance(10)
    return this.toDispatch.flatMap((mail) => (mail.type === 'events' ? eventsIn(mail.bytes) : []))
  }

  /** The events since the last call. */
  newEvents(): string[] {
    const events = this.events
    this.toDispatch.length = 0
    return events
  }

  /**
   * The members as the detector knows them, by the last update of each: «name state incarnation».
   */
  get peers(): string[] {
    const last = new Map<string, string>()
    for (const mail of this.toDetector) {
      if (mail.type !== 'peers') continue
      readPeerUpdates(mail.bytes, 0, Number.POSITIVE_INFINITY, ({ name, state, incarnation }) => {
        const text = textOf(name)
        last.set(text, `${text} ${state} ${incarnation}`)
      })
    }
    return [...last.values()]
  }

  /** Every message that was gossiped so far, in hexadecimal and once, as Serf reads it. */
  get gossiped(): Set<string> {
    const messages = new Set<string>()
    const framing = { compression: true, label: new Uint8Array(0) }
    const packetReader = new PacketReader(framing, new Counters(), (_type, bytes, start, end) => {
      messages.add(hex(withoutStamp(bytes.subarray(start - 1, end))))
    })
    for (const mail of this.toDetector) {
      if (mail.type === 'send') eachOutgoing(mail.bytes, (message) => packetReader.read(message))
    }
    return messages
  }

  /**
   * Packets since the last call that were sent directly to a port, each as its single
   * message in hexadecimal.
   */
  sentTo(port: number): string[] {
    const sent: string[] = []
    for (const mail of this.toDetector) {
      if (mail.type !== 'send') continue
      eachOutgoing(mail.bytes, (message, _ip, to) => {
        if (to === port) sent.push(hex(message))
      })
    }
    this.toDetector.length = 0
    return sent
  }

  hasGossiped(message: Uint8Array): boolean {
    return this.gossiped.has(Buffer.from(message).toString('hex'))
  }

  stats(): Record<string, number> {
    const outcome = this.replies.get(this.command({ type: 'metrics' }))
    if (!outcome?.ok) throw new Error('no stats')
    return statsIn(outcome.value)
  }
}

export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** An alive message or a join intent without the fields that name its process. */
export function withoutStamp(message: Uint8Array): Uint8Array {
  const tree = decodePacket(message)
  const inner = tree.type === 'user' ? tree.payload : tree
  if (!('type' in inner) || inner.type !== 'message' || !inner.fields || !('P' in inner.fields))
    return message
  const extra = inner.name === 'join' ? ['P', 'Addr', 'Port'] : ['P']
  for (const field of extra) Reflect.deleteProperty(inner.fields, field)
  return encodeTree(tree)
}

function eventsIn(bytes: Uint8Array): string[] {
  const events: string[] = []
  for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
    const kind = KINDS.get(reader.kind)
    if (!reader.isMember)
      events.push(
        `${kind} ${textOf(reader.eventName)}@${reader.lamportTime} ${textOf(reader.payload)}`.trim(),
      )
    else {
      const [status] = STATUSES.find(([, number]) => number === reader.status) ?? ['?']
      events.push(`${kind} ${textOf(reader.name)} ${status}`)
    }
  }
  return events
}

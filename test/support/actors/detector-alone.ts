/**
 * A detector without the rest of a member, in virtual time. Everything that it sends is recorded.
 */

import { Detector } from '../../../src/detector/detector.ts'
import type { Reply } from '../../../src/mail/actor.ts'
import type { DetectorCommand } from '../../../src/mail/commands.ts'
import type { ToDetector, ToGossip } from '../../../src/mail/mail.ts'
import { addMessage, type PeerState, readPeerUpdates } from '../../../src/mail/message-batches.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { Counters } from '../../../src/util/counters.ts'
import { fillFrom, SeededRandom } from '../../../src/util/random.ts'
import { PacketReader } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import {
  type IndirectPing,
  type Ping,
  readAck,
  readIndirectPing,
  readNack,
  readPing,
} from '../../../src/wire/messages/pings.ts'
import { statsIn } from '../stats.ts'
import { utf8 } from '../text.ts'
import { checkAfterTest } from './check-after-test.ts'
import { withoutViews } from './kept-views.ts'
import { addPeerUpdate } from './peer-update.ts'

export interface SentMessage {
  to: string
  type: number
  ping?: Ping | undefined
  indirect?: IndirectPing | undefined
  /** The sequence number of the message. */
  seqNo: number
}

export class LoneDetector {
  readonly toGossip: ToGossip[] = []
  readonly packets: { packet: Uint8Array; to: string; seqNo: number }[] = []
  readonly dialled: { seqNo: number; to: string }[] = []
  readonly closed: number[] = []
  readonly logged: string[] = []
  readonly answers: Reply<unknown>[] = []
  readonly detector: Detector
  readonly mainThreadChanges: { state: 'stalled' | 'recovered'; stalledFor: number; at: number }[] = []
  /** When the main thread was blocked; undefined while it runs. */
  stalledAt: number | undefined
  backlog = 0
  now = 0
  /** Their instances, by row. */
  readonly #livePeers = new Map<number, number>()

  constructor(options: ClusterOptions = {}, state: 'begun' | 'unbegun' = 'begun', seed = 7) {
    const settings = validateOptions(
      {
        nodeName: 'self',
        bind: '10.0.0.99:7946',
        compression: false,
        hostStall: { after: 0 },
        ...options,
      },
      'self',
    )
    this.detector = new Detector(settings, {
      random: new SeededRandom(seed),
      fillRandom: fillFrom(new SeededRandom(8)),
      gossip: { send: (mail) => this.toGossip.push(withoutViews(mail)), backlog: () => this.backlog },
      send: (packet, ip, port, seqNo) =>
        this.packets.push({ packet: packet.slice(), to: `${ip}:${port}`, seqNo }),
      dialPing: (seqNo, ip, port) => this.dialled.push({ seqNo, to: `${ip}:${port}` }),
      closePing: (seqNo) => this.closed.push(seqNo),
      mainThread: {
        heartbeats: () => this.stalledAt ?? this.now,
        changed: (state, stalledFor) => this.mainThreadChanges.push({ state, stalledFor, at: this.now }),
      },
      reply: (_id, outcome) => this.answers.push(outcome),
      log: (_, message) => this.logged.push(message),
    })
    checkAfterTest(this.detector, (milliseconds) => this.#rest(milliseconds))
    if (state === 'unbegun') return
    this.mail({ type: 'begin', self: { name: 'self', ip: '10.0.0.99', port: 7946, bindPort: 7946 } })
  }

  /** Lets time pass while gossip keeps up, and all peers die. Silent peers would be probed without a pause. */
  #rest(milliseconds: number): void {
    this.backlog = 0
    for (const [row, instance] of this.#livePeers) this.peer(row, 'gone', { instance })
    this.advance(milliseconds)
  }

  /** Hands over broadcasts for piggybacking. */
  piggyback(messages: readonly Uint8Array[]): void {
    const pack = new ByteBuffer()
    for (const message of messages) addMessage(pack, message, 0, message.length)
    this.mail({ type: 'piggyback', bytes: pack.take() })
  }

  mail(mail: ToDetector): void {
    if (mail.type === 'peers')
      readPeerUpdates(mail.bytes, 0, Number.POSITIVE_INFINITY, ({ row, instance, state }) => {
        if (state === 'alive' || state === 'suspect') this.#livePeers.set(row, instance)
        else this.#livePeers.delete(row)
      })
    this.detector.receive(mail, this.now)
  }

  /** Adds peers 1 to `count` at 10.0.0.1, 10.0.0.2 and so on. */
  peers(count: number, standing: PeerState = 'alive', protocolMax = 5): void {
    for (let row = 1; row <= count; row++) this.peer(row, standing, { protocolMax })
  }

  peer(
    row: number,
    standing: PeerState,
    { instance = 1, incarnation = 5, protocolMax = 5, address = Uint8Array.of(10, 0, 0, row) } = {},
  ): void {
    const pack = new ByteBuffer()
    addPeerUpdate(pack, {
      row,
      instance,
      incarnation,
      port: 7946,
      state: standing,
      protocolMax,
      address,
      name: utf8(`p${row}`),
    })
    this.mail({ type: 'peers', bytes: pack.take(), expected: 0 })
  }

  /** Lets virtual time pass, and wakes the detector when it is due. */
  advance(milliseconds: number): void {
    const until = this.now + milliseconds
    for (let wakes = 0; this.detector.wakeAt <= until; wakes++) {
      if (wakes > 100_000) throw new Error('the detector never sleeps')
      this.now = Math.max(this.now, this.detector.wakeAt)
      this.detector.wake(this.now)
    }
    this.now = until
  }

  /** Waits until something is sent, and returns it. */
  nextProbe(): SentMessage[] {
    this.packets.length = 0
    for (let waited = 0; this.packets.length === 0; waited += 10) {
      if (waited > 60_000) throw new Error('no probe')
      this.advance(10)
    }
    return this.sent()
  }

  /** Returns all messages that were sent since the last call. */
  sent(): SentMessage[] {
    const messages: SentMessage[] = []
    for (const { packet, to } of this.packets.splice(0)) {
      const framing = { compression: true, label: new Uint8Array(0) }
      new PacketReader(framing, new Counters(), (type, bytes, start, end) => {
        messages.push(read(to, type, bytes, start, end))
      }).read(packet)
    }
    return messages
  }

  /** Brings a packet of a peer. */
  receive(packet: Uint8Array, from = '10.0.0.1'): void {
    this.mail({ type: 'packet', bytes: packet, ip: from, port: 7946 })
  }

  /** The peers that were reported so far. */
  get failed(): ToGossip[] {
    return this.toGossip.filter(({ type }) => type === 'probe-failed')
  }

  /** The answer to a command; undefined if there is none yet. */
  command(command: DetectorCommand): unknown {
    const { length } = this.answers
    this.mail({ type: 'command', id: 1, command })
    const answer = this.answers[length]
    return answer?.ok ? answer.value : undefined
  }

  stats(): Record<string, number> {
    return statsIn(this.command({ type: 'metrics' }))
  }

  get health(): number {
    return this.stats()['memberlist.health.score']
  }
}

function read(to: string, type: number, bytes: Uint8Array, start: number, end: number): SentMessage {
  const ping = type === MESSAGE.ping ? readPing(bytes, start, end) : undefined
  const indirect = type === MESSAGE.indirectPing ? readIndirectPing(bytes, start, end) : undefined
  const ack = type === MESSAGE.ack ? readAck(bytes, start, end)?.seqNo : undefined
  const nack = type === MESSAGE.nack ? readNack(bytes, start, end) : undefined
  return { to, type, ping, indirect, seqNo: ping?.seqNo ?? indirect?.seqNo ?? ack ?? nack ?? -1 }
}

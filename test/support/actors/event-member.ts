/** A gossip actor among the members `a`, `b` and `c`, for tests of numbered user events. */
import assert from 'node:assert/strict'
import type { PeerEvents } from '../../../src/gossip/events/user-events.ts'
import type { RestoredState } from '../../../src/mail/commands.ts'
import { EVENT, EventReader } from '../../../src/mail/event-records.ts'
import { eachOutgoing } from '../../../src/mail/message-batches.ts'
import type { ClusterOptions } from '../../../src/options/options.ts'
import { textOf } from '../../../src/util/bytes.ts'
import { MESSAGE, SERF } from '../../../src/wire/message-types.ts'
import {
  type AgedWatermark,
  newestEventsOf,
  type RepairRequest,
  type RepairResponse,
  readRepairRequest,
  readRepairResponse,
  type SequenceSummary,
  writeNewest,
  writeRepairRequest,
  writeRepairResponse,
} from '../../../src/wire/messages/event-repair.ts'
import type { SlotEvent } from '../../../src/wire/messages/push-pull-state.ts'
import { readUserEvent, UserEventCursor } from '../../../src/wire/messages/user-events.ts'
import { decodeSerf } from '../../../src/wire/trees/decode.ts'
import { encodeSerf } from '../../../src/wire/trees/encode.ts'
import { utf8 } from '../text.ts'
import { alive, LoneGossip, OLD_VERSIONS, userEvent, VERSIONS } from './gossip-alone.ts'

const FIRST_PORT = 8_000
const PEERS = ['a', 'b', 'c']

/** The event `sender-number`. Its Lamport time is its number unless it is given. */
export function numbered(
  sender: string,
  number: number,
  processNumber = 7,
  lamportTime = number,
  payload = '',
): Uint8Array {
  return userEvent(`${sender}-${number}`, lamportTime, payload, {
    source: utf8(sender),
    processNumber,
    seq: number,
  })
}

/** A response about process 7 of `a`, by default from `a` itself. */
export function answer(given: Partial<RepairResponse>): Uint8Array {
  const sequence = { source: utf8('a'), processNumber: 7 }
  return writeRepairResponse({
    ...sequence,
    first: 1,
    hasEnded: false,
    events: [],
    poll: 0,
    watermarks: [],
    ...given,
  })
}

/** What a ping of `from` says about a sender. */
export function newest(from: string, sender: string, number: number, processNumber = 7): Uint8Array {
  return newestEventsOf(utf8(from), writeNewest([{ source: utf8(sender), processNumber, seq: number }]))
}

export const watermarks = (...pairs: [seq: number, ageMs: number][]): AgedWatermark[] =>
  pairs.map(([seq, ageMs]) => ({ seq, ageMs }))

export const sequence = (sender: string, told: AgedWatermark[], processNumber = 7): SequenceSummary => ({
  ...{ source: utf8(sender), processNumber, watermarks: told },
})

/** An event as a state has it. */
export function inState(message: Uint8Array): SlotEvent {
  const cursor = new UserEventCursor()
  assert.ok(readUserEvent(cursor, message, 2, message.length))
  return cursor
}

export interface Addressed {
  /** The member that the message is for. */
  to: string
  /** The member that relays it; empty for a direct message. */
  via: string
}

interface Setup {
  options?: ClusterOptions
  restored?: RestoredState
  /** Whether the member has merged the first state of a cluster without events. Default: true. */
  hasJoined?: boolean
  peers?: readonly string[]
  /** Whether the peers accept direct events. Default: they need gossip, like agents. */
  isDirect?: boolean
}

export class EventMember extends LoneGossip {
  readonly #peers: readonly string[]
  /** The alive messages of the peers, which arrive with the first state. */
  readonly #unlisted: Uint8Array[]
  #read = 0
  #sent = 0

  constructor({ options, restored, hasJoined = true, peers = PEERS, isDirect = false }: Setup = {}) {
    super({ pushPullInterval: 0, ...options }, undefined, restored)
    this.#peers = peers
    const versions = isDirect ? VERSIONS : OLD_VERSIONS
    this.#unlisted = peers.map((name, i) => alive({ incarnation: 1, name, port: FIRST_PORT + i, versions }))
    if (hasJoined) this.join()
    this.heard()
  }

  /** Sends this member's state, and merges the response. */
  join(state: Partial<PeerEvents> = {}): void {
    this.receive()
    this.gossip.events.starts.summarize()
    this.merge({ origin: 'welcome', oldEvents: 'ignore', ...state })
  }

  /** Adds the peers to the member list, as gossip or a state does. */
  listPeers(): void {
    this.receive(...this.#unlisted.splice(0))
  }

  /** Merges a state, by default one that `b` has pushed. */
  merge(state: Partial<PeerEvents>): void {
    this.listPeers()
    this.gossip.events.merge({
      ...{ origin: 'push', oldEvents: 'unasked', isListed: false, eventTime: 1 },
      ...{ from: utf8('b'), sequences: [], events: [], ...state },
    })
    this.receive()
  }

  /** Calls `userEvent()` so many times. Returns the ids of the commands. */
  send(count = 1, payloadBytes = 0): number[] {
    const payload = new Uint8Array(payloadBytes)
    return Array.from({ length: count }, () =>
      this.command({ type: 'user-event', name: 'own', payload, coalesce: false }),
    )
  }

  /** A question of `b`, by default about the sequence of this member. */
  ask(question: Partial<RepairRequest>): void {
    const { source, processNumber } = this.gossip.events.order.own
    const asked = {
      from: utf8('b'),
      source,
      processNumber,
      ranges: [1, 9],
      since: 0,
      poll: 0,
      isRelayed: false,
    }
    this.receive(writeRepairRequest({ ...asked, ...question }))
  }

  /** The user events and losses since the last call. */
  heard(): string[] {
    this.advance(10)
    const heard: string[] = []
    for (const mail of this.toDispatch.slice(this.#read)) {
      if (mail.type !== 'events') continue
      for (const reader = new EventReader(mail.bytes); !reader.atEnd; reader.next()) {
        if (reader.kind !== EVENT.userEvent) continue
        const { lostEvents, senderName, eventName } = reader
        heard.push(lostEvents > 0 ? `${lostEvents} of ${textOf(senderName)} lost` : textOf(eventName))
      }
    }
    this.#read = this.toDispatch.length
    return heard
  }

  /** The questions among the messages since the last call of this method or of `messages`. */
  questions(): (RepairRequest & Addressed)[] {
    return this.messages(SERF.eventQuestion).map(({ message, ...address }) => {
      const question = readRepairRequest(message, 1, message.length)
      assert.ok(question !== undefined)
      return { ...question, ...address }
    })
  }

  answers(): (RepairResponse & Addressed)[] {
    return this.messages(SERF.eventAnswer).map(({ message, ...address }) => {
      const given = readRepairResponse(message, 1, message.length)
      assert.ok(given !== undefined)
      return { ...given, ...address }
    })
  }

  /** Messages of one type to single members since the last call, from Serf's type byte on. */
  messages(type: number): (Addressed & { message: Uint8Array })[] {
    const found: (Addressed & { message: Uint8Array })[] = []
    for (const mail of this.toDetector.slice(this.#sent)) {
      if (mail.type !== 'send') continue
      eachOutgoing(mail.bytes, (packet, _ip, port) => {
        if (packet[0] !== MESSAGE.user) return
        const one = this.#unwrap(packet.slice(1), port)
        if (one.message[0] === type) found.push(one)
      })
    }
    this.#sent = this.toDetector.length
    return found
  }

  #unwrap(message: Uint8Array, port: number): Addressed & { message: Uint8Array } {
    const peer = this.#peers[port - FIRST_PORT]
    if (message[0] !== SERF.relay) return { to: peer, via: '', message }
    const relay = decodeSerf(message)
    assert.ok(relay.type === 'relay')
    return { to: String(relay.fields?.DestName), via: peer, message: encodeSerf(relay.inner) }
  }
}

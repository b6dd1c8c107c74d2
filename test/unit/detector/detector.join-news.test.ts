/** The news of a join is an alive message and a join intent, which the detector hands to gossip together. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { framingOf } from '../../../src/options/encryption.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'
import { fillFrom, SeededRandom } from '../../../src/util/random.ts'
import { makeCompound, writePacket } from '../../../src/wire/framing/packet.ts'
import { FAN_OUT_FLAG } from '../../../src/wire/messages/fan-out-flag.ts'
import { writePing } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import {
  alive,
  dead,
  joinIntent,
  LoneGossip,
  leaveIntent,
  userEvent,
} from '../../support/actors/gossip-alone.ts'
import { utf8 } from '../../support/text.ts'

const DEPTH = 16
const NAME = '새-멤버'
const ALIVE = alive({ name: NAME, incarnation: 1 })
const INTENT = joinIntent(NAME, 7)
const PING = writePing({
  seqNo: 70,
  node: utf8('self'),
  sourceAddress: null,
  sourcePort: 0,
  sourceNode: utf8(''),
})
const ORDERS = { 'alive message': [ALIVE, INTENT], intent: [INTENT, ALIVE] }

/** A detector and the gossip that gets its mail. */
class Receiver {
  readonly detector: LoneDetector
  readonly gossip = new LoneGossip()
  readonly #options: ClusterOptions

  constructor(options: ClusterOptions) {
    this.#options = options
    this.detector = new LoneDetector({ ...options, handoffQueueDepth: DEPTH })
  }

  packet(...messages: Uint8Array[]): void {
    const framing = framingOf(validateOptions(this.#options, 'peer'), fillFrom(new SeededRandom(3)))
    this.detector.receive(writePacket(makeCompound(messages), 'crc', framing), '127.0.0.2')
  }

  news(...messages: Uint8Array[]): void {
    this.packet(PING, FAN_OUT_FLAG, ...messages)
  }

  /** Makes the detector collect the next packets in one batch. */
  startBatch(): void {
    this.packet(userEvent('first', 1))
    this.detector.toGossip.length = 0
  }

  /** Passes on the detector's batches. Returns the lane and the weight of each. */
  handOver(): string[] {
    this.detector.advance(300)
    return this.detector.toGossip.splice(0).flatMap((mail) => {
      if (mail.type !== 'messages') return []
      this.gossip.gossip.receive(mail, this.gossip.now)
      return `${mail.lane} ${mail.weight}`
    })
  }

  /** The events of the newcomer, and the Lamport time of its status. */
  get effect(): { events: string[]; statusTime: number | undefined } {
    const { members } = this.gossip.gossip.context
    const name = utf8(NAME)
    const row = members.find(name, 0, name.length)
    const events = this.gossip.events.filter((event) => event.includes(NAME))
    return { events, statusTime: row < 0 ? undefined : members.statusTime(row) }
  }

  get status(): string | undefined {
    return this.effect.events.at(-1)?.split(' ').at(-1)
  }
}

const others = (count: number) =>
  Array.from({ length: count }, (_, i) => alive({ name: `m${i}`, incarnation: 1 }))

for (const [encryption, options] of Object.entries({
  'without keys': {},
  'with keys': { encryptionKeys: [new Uint8Array(32).fill(1)] },
}))
  for (const [first, messages] of Object.entries(ORDERS))
    describe(`${encryption}, and the ${first} first`, () => {
      test('applies the news of a join in one turn, and does not forward it', () => {
        const receiver = new Receiver(options)
        receiver.gossip.receive(...others(3))
        receiver.news(...messages)
        assert.deepEqual(receiver.handOver(), ['alive 2'])
        const { events, statusTime } = receiver.effect
        assert.deepEqual(
          events.filter((event) => /join/i.test(event)),
          [events[0]],
        )
        assert.equal(receiver.status, 'alive')
        assert.equal(statusTime, 7)
        receiver.gossip.advance(1_000)
        assert.ok(receiver.gossip.hasGossiped(others(1)[0]))
        assert.deepEqual(
          messages.filter((message) => receiver.gossip.hasGossiped(message)),
          [],
        )
      })

      test('keeps two lanes for a join that a Serf agent gossips', () => {
        const receiver = new Receiver(options)
        receiver.packet(PING, ...messages)
        assert.deepEqual(receiver.handOver(), ['alive 1', 'others 1'])
        assert.equal(receiver.status, 'alive')
        assert.equal(receiver.effect.statusTime, 7)
      })

      test('applies the news while user events fill the other lane', () => {
        const receiver = new Receiver(options)
        receiver.startBatch()
        receiver.packet(...Array.from({ length: DEPTH + 1 }, (_, i) => userEvent('flood', i + 2)))
        receiver.news(...messages)
        assert.deepEqual(receiver.handOver(), ['alive 2', `others ${DEPTH}`])
        assert.equal(receiver.effect.statusTime, 7)
      })

      for (const room of [0, 1])
        test(`counts what a lane with room for ${room} drops, and completes the join from a copy`, () => {
          const receiver = new Receiver(options)
          receiver.startBatch()
          receiver.packet(...others(DEPTH - room))
          receiver.news(...messages)
          assert.deepEqual(receiver.handOver(), [`alive ${DEPTH}`])
          assert.equal(receiver.detector.stats()['drop.handoff-alive'], 2 - room)
          assert.equal(receiver.status, room === 1 && messages[0] === ALIVE ? 'alive' : undefined)
          receiver.packet(...messages.slice(room))
          receiver.handOver()
          assert.equal(receiver.status, 'alive')
          assert.equal(receiver.effect.statusTime, 7)
        })

      test('keeps a restarted member alive if its join overtakes its leave in a batch', () => {
        const receiver = new Receiver(options)
        receiver.gossip.receive(alive({ name: NAME, incarnation: 0 }), joinIntent(NAME, 2))
        receiver.startBatch()
        receiver.news(dead(NAME, 0, NAME), leaveIntent(NAME, 5))
        receiver.news(...messages)
        assert.deepEqual(receiver.handOver(), ['alive 2', 'others 2'])
        assert.equal(receiver.status, 'alive')
        assert.equal(receiver.effect.statusTime, 7)
      })

      test('applies a leave that follows the join in a batch', () => {
        const receiver = new Receiver(options)
        receiver.startBatch()
        receiver.news(...messages)
        receiver.news(leaveIntent(NAME, 8), dead(NAME, 1, NAME))
        assert.deepEqual(receiver.handOver(), ['alive 2', 'others 2'])
        assert.equal(receiver.status, 'left')
      })
    })

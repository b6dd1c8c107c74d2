/**
 * How a packet is filled from the four queues: messages of this node first, a share for user
 * messages, and a bound on each queue.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  Broadcasts,
  packetsOf,
  type QueueName,
  type QueueSettings,
} from '../../../../src/gossip/broadcast/broadcasts.ts'
import { MemberTable } from '../../../../src/gossip/table/member-table.ts'
import { NODE_STATE } from '../../../../src/gossip/table/protocol-rules.ts'
import { validateOptions } from '../../../../src/options/options.ts'
import { Counters } from '../../../../src/util/counters.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { PacketReader } from '../../../../src/wire/framing/packet.ts'
import fc from '../../../support/fast-check.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }
/** All messages wait for ticks. */
const SETTINGS = validateOptions({ nodeName: 'self', extraGossipRounds: 0 }, 'self')

function lone(rules: Partial<QueueSettings> = {}) {
  const counters = new Counters()
  const warnings: string[] = []
  const table = new MemberTable(new SeededRandom(1))
  table.setState(table.add(Uint8Array.of(1), 0, 1), NODE_STATE.alive, 0)
  const clock = { now: 0 }
  const settings = { ...SETTINGS, ...rules }
  const log = (_: string, message: string) => warnings.push(message)
  const stress = { isBurst: false }
  const queues = new Broadcasts({ settings, framing: FRAMING, members: table, stress, clock, counters, log })
  return { queues, counters, warnings, clock }
}

/** A message of a queue: the type byte, then one letter repeated. */
const message = (letter: string, length: number): Uint8Array =>
  Uint8Array.from([8, ...new Array<number>(length - 1).fill(letter.charCodeAt(0))])

/** Letters of the messages in one packet, with their lengths. */
function packet(queues: Broadcasts): string[] {
  const found: string[] = []
  const packetReader = new PacketReader(FRAMING, new Counters(), (_type, bytes, start, end) => {
    found.push(`${String.fromCharCode(bytes[start])}${end - start + 1}`)
  })
  for (const bytes of packetsOf(queues.take())) packetReader.read(bytes)
  return found
}

const bytesOf = (letter: string, found: readonly string[]): number =>
  found.filter((one) => one.startsWith(letter)).reduce((sum, one) => sum + Number(one.slice(1)), 0)

function addMany(queues: Broadcasts, name: QueueName, letter: string, count: number, length: number): void {
  for (let i = 0; i < count; i++) queues.add(name, message(letter, length))
}

test('sends the leave and the update of this node first, whatever their length', () => {
  const { queues } = lone()
  addMany(queues, 'membership', 'm', 50, 100)
  addMany(queues, 'intents', 'i', 50, 60)
  addMany(queues, 'events', 'e', 50, 60)
  queues.add('intents', message('L', 20), -1, undefined, 'first')
  queues.add('membership', message('U', 40), 0, undefined, 'first')
  assert.deepEqual(packet(queues).slice(0, 2), ['U40', 'L20'])
})

test('drops the messages of this node last when a queue is full', () => {
  const { queues } = lone({ maxQueueDepth: 3 })
  queues.add('intents', message('L', 20), -1, undefined, 'first')
  addMany(queues, 'intents', 'i', 50, 60)
  assert.equal(queues.intents.size, 3)
  assert.equal(packet(queues)[0], 'L20')
})

// A Serf agent reads the messages of a packet from the last to the first.
test('sends user messages newest first, whatever their length', () => {
  const { queues } = lone()
  for (const [i, letter] of ['a', 'b', 'c', 'd'].entries())
    queues.add('events', message(letter, 20 + ((i * 7) % 10)))
  assert.equal(
    packet(queues)
      .map(([letter]) => letter)
      .join(''),
    'dcba',
  )
})

test('gives user messages a fifth of each packet while members change', () => {
  const { queues } = lone()
  addMany(queues, 'membership', 'm', 500, 100)
  addMany(queues, 'events', 'e', 500, 100)
  let users = 0
  let all = 0
  for (let i = 0; i < 10; i++) {
    const found = packet(queues)
    users += bytesOf('e', found)
    all += bytesOf('e', found) + bytesOf('m', found)
  }
  assert.ok(users / all > 0.15 && users / all < 0.25, `${users} of ${all}`)
})

test('saves up shares for a user message longer than one share', () => {
  const { queues } = lone()
  addMany(queues, 'membership', 'm', 2_000, 100)
  queues.add('events', message('e', 700))
  const turns = [1, 2, 3, 4].map(() => bytesOf('e', packet(queues)))
  assert.deepEqual(turns, [0, 0, 700, 0], 'a share is 278 bytes: three of them hold it')
})

test('gives user messages all the room that membership messages leave', () => {
  const { queues } = lone()
  addMany(queues, 'membership', 'm', 2, 100)
  addMany(queues, 'events', 'e', 500, 100)
  const found = packet(queues)
  assert.equal(bytesOf('m', found), 200)
  assert.ok(bytesOf('e', found) >= 1_000)
})

test('gives membership messages the whole packet when no user messages wait', () => {
  const { queues } = lone()
  addMany(queues, 'membership', 'm', 500, 100)
  assert.ok(bytesOf('m', packet(queues)) >= 1_200)
  const greedy = lone({ userMessageShare: 0 }).queues
  addMany(greedy, 'membership', 'm', 500, 100)
  addMany(greedy, 'events', 'e', 500, 20)
  const found = packet(greedy)
  assert.ok(bytesOf('m', found) >= 1_200 && bytesOf('e', found) < 100, found.join())
})

test('never exceeds the room of a packet, whatever the queues hold', () => {
  const names = fc.constantFrom<QueueName>('membership', 'intents', 'queries', 'events')
  const waiting = fc.array(fc.tuple(names, fc.integer({ min: 2, max: 1_300 }), fc.boolean()), {
    maxLength: 40,
  })
  fc.assert(
    fc.property(waiting, fc.integer({ min: 0, max: 80 }), (messages, userMessageShare) => {
      const { queues } = lone({ userMessageShare })
      for (const [name, length, isOwn] of messages) {
        queues.add(
          name,
          message('x', length),
          -1,
          undefined,
          isOwn && name !== 'events' && name !== 'queries' ? 'first' : 'in turn',
        )
      }
      // Each packet sends something until all sends are used, so no message waits for ever. No
      // packet holds a message twice.
      for (let turn = 0; !queues.isEmpty; turn++) {
        const found = packet(queues)
        const bytes = found.reduce((sum, one) => sum + Number(one.slice(1)) + 2, 0)
        assert.ok(found.length > 0 && bytes <= queues.room && turn < 1_000)
      }
    }),
    { numRuns: 60 },
  )
})

test('keeps the intent queue within its bound during 10,000 intents', () => {
  const { queues, counters, warnings, clock } = lone()
  for (let i = 0; i < 10_000; i++) {
    clock.now = i / 10
    queues.add('intents', message('i', 20 + (i % 30)))
    assert.ok(queues.intents.size <= 4_096)
  }
  assert.equal(counters.get('drop.queue-intents'), 10_000 - 4_096)
  assert.equal(warnings.length, 1)
  const gauges = queues.gauges()
  assert.equal(gauges.intent_queue, 4_096)
  assert.equal(gauges['folkmoot.queue.intents.dropped'], 10_000 - 4_096)
  assert.ok((gauges['folkmoot.queue.intents.age'] ?? 0) > 300)
  clock.now = 70_000
  queues.add('intents', message('i', 20))
  assert.equal(warnings.length, 2, 'a minute later it is worth another line')
})

test('bounds a queue by its minimal depth or by twice the cluster size', () => {
  const { queues } = lone({ minQueueDepth: 10 })
  addMany(queues, 'events', 'e', 50, 30)
  assert.equal(queues.events.size, 10)
})

// The packaged Serf agent panics on a compound message with an empty part.
test('never queues an empty message', () => {
  const { queues, counters } = lone()
  let isFinished = false
  queues.add('events', new Uint8Array(0), -1, () => {
    isFinished = true
  })
  assert.deepEqual(queues.take(), [])
  assert.deepEqual([isFinished, counters.get('drop.broadcast-too-large')], [true, 1])
})

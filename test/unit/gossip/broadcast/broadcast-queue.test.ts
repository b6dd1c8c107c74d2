/** The broadcast queue: its order, its bound, and replaced messages. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BroadcastQueue } from '../../../../src/gossip/broadcast/broadcast-queue.ts'
import { ByteArena } from '../../../../src/util/bytes.ts'
import fc from '../../../support/fast-check.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const MANY = 1_000_000

function round(queue: BroadcastQueue, room: number, limit: number): string {
  const taken: string[] = []
  queue.take(room, 2, limit, (message) => {
    taken.push(textOf(message))
  })
  return taken.join(' ')
}

test('takes the least sent message first, then the longest, then the newest', () => {
  const queue = new BroadcastQueue()
  for (const message of ['aa', 'bbbb', 'cc', 'dddddd', 'e']) queue.add(utf8(message), -1, MANY)
  const rounds = [1, 2, 3, 4].map(() => round(queue, 14, 2))
  assert.deepEqual(rounds, ['dddddd bbbb', 'cc aa e', 'dddddd bbbb', 'cc aa e'])
  assert.equal(queue.size, 0)
})

test('replaces a message with the same key, and finishes the old one', () => {
  const queue = new BroadcastQueue()
  let finished = 0
  queue.add(utf8('old'), 7, MANY, () => {
    finished += 1
  })
  queue.add(utf8('new'), 7, MANY)
  queue.add(utf8('else'), 8, MANY)
  assert.equal(finished, 1)
  assert.equal(round(queue, 100, 9), 'else new')
})

test('finishes a message once, when its last send is used', () => {
  const queue = new BroadcastQueue()
  let finished = 0
  queue.add(utf8('m'), -1, MANY, () => {
    finished += 1
  })
  round(queue, 10, 2)
  assert.equal(finished, 0)
  round(queue, 10, 2)
  assert.equal(finished, 1)
  assert.equal(round(queue, 10, 2), '')
  assert.equal(finished, 1)
})

test('drops the most sent, then the shortest, then the oldest when full', () => {
  const queue = new BroadcastQueue()
  const gone: string[] = []
  const add = (message: string) => {
    queue.add(utf8(message), -1, 3, () => {
      gone.push(message)
    })
  }
  add('sent')
  round(queue, 100, 9)
  add('b1')
  add('b2')
  add('ccc')
  assert.deepEqual(gone, ['sent'])
  add('b3')
  assert.deepEqual(gone, ['sent', 'b1'])
  assert.equal(queue.size, 3)
})

test('keeps the order of a sorted list for any additions and packets', () => {
  const step = fc.oneof(
    fc.record({ add: fc.integer({ min: 1, max: 9 }), key: fc.integer({ min: -1, max: 3 }) }),
    fc.record({ room: fc.integer({ min: 0, max: 40 }) }),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), fc.integer({ min: 1, max: 4 }), (steps, limit) => {
      const queue = new BroadcastQueue()
      let model: { message: string; key: number; number: number; sends: number }[] = []
      let number = 0
      for (const one of steps) {
        if ('add' in one) {
          number += 1
          const message = String(number % 10).repeat(one.add)
          queue.add(utf8(message), one.key, MANY)
          if (one.key >= 0) model = model.filter(({ key }) => key !== one.key)
          model.push({ message, key: one.key, number, sends: 0 })
        } else {
          const taken: string[] = []
          let room = one.room
          const inOrder = model.toSorted(
            (a, b) => a.sends - b.sends || b.message.length - a.message.length || b.number - a.number,
          )
          for (const item of inOrder) {
            if (room <= 2 || item.message.length > room - 2) continue
            room -= 2 + item.message.length
            taken.push(item.message)
            item.sends += 1
          }
          model = model.filter(({ sends }) => sends < limit)
          assert.equal(round(queue, one.room, limit), taken.join(' '))
        }
        assert.equal(queue.size, model.length)
      }
    }),
    { numRuns: 300 },
  )
})

test('frees the blocks of sent messages while others wait for hours', () => {
  const queue = new BroadcastQueue()
  const slab = new ByteArena()
  const long = new Uint8Array(400)
  const short = new Uint8Array(20)
  // The long messages are sent first, and once. The short ones stay, one in each block.
  for (let i = 0; i < 60_000; i++) {
    if (i % 150 === 0) queue.add(slab.keep(short), -1, 4_096)
    queue.add(slab.keep(long), -1, 4_096)
    queue.take(402, 2, 1, () => undefined)
  }
  const left: Uint8Array[] = []
  queue.take(MANY, 2, 1, (message) => left.push(message))
  assert.equal(left.length, 400)
  assert.deepEqual(new Set(left.map(({ length }) => length)), new Set([20]))
  const blocks = new Set(left.map(({ buffer }) => buffer))
  const kept = [...blocks].reduce((sum, { byteLength }) => sum + byteLength, 0)
  assert.ok(kept < 2.5 * 2 ** 20, `${kept} bytes for 8,000`)
})

test('drops an urgent message when it is full and has no other ones', () => {
  const queue = new BroadcastQueue()
  const dropped: string[] = []
  for (const message of ['a', 'bbb', 'cc'])
    queue.add(utf8(message), -1, 2, () => dropped.push(message), 'first')
  assert.deepEqual(dropped, ['a'])
  assert.equal(queue.size, 2)
})

test('drops only the matching messages', () => {
  const queue = new BroadcastQueue()
  for (const message of ['key', 'other']) queue.add(utf8(message), -1, MANY)
  queue.dropMatching((message) => textOf(message) === 'key')
  assert.equal(round(queue, 100, 9), 'other')
})

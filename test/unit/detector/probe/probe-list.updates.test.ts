/** Long lists of peer updates are taken in slice by slice. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PeerUpdateQueue, UPDATES_PER_SLICE } from '../../../../src/detector/probe/probe-list.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { addPeerUpdate } from '../../../support/actors/peer-update.ts'
import { utf8 } from '../../../support/text.ts'

function roster(from: number, count: number): Uint8Array {
  const pack = new ByteBuffer()
  for (let row = from; row < from + count; row++) {
    addPeerUpdate(pack, {
      ...{ row, instance: 1, incarnation: 1, port: 7946, protocolMax: 5 },
      ...{
        state: 'alive',
        address: Uint8Array.of(10, 0, 0, 1),
        name: utf8(`m${row}`),
      },
    })
  }
  return pack.take()
}

test('takes in a short list of updates at once', () => {
  const seen: number[] = []
  const clock = { now: 10 }
  const slices = new PeerUpdateQueue(clock, ({ row }) => seen.push(row))
  slices.add(roster(0, 3))
  assert.deepEqual(seen, [0, 1, 2])
  assert.equal(slices.wakeAt, Number.POSITIVE_INFINITY)
})

test('takes in a long list of updates slice by slice', () => {
  const seen: number[] = []
  const clock = { now: 10 }
  const slices = new PeerUpdateQueue(clock, ({ row }) => seen.push(row))
  slices.add(roster(0, UPDATES_PER_SLICE + 2))
  assert.equal(seen.length, UPDATES_PER_SLICE)
  assert.equal(slices.wakeAt, 10, 'at once')
  clock.now = 11
  slices.add(roster(UPDATES_PER_SLICE + 2, 2))
  assert.equal(seen.length, UPDATES_PER_SLICE, 'in order')
  clock.now = 12
  slices.wake()
  assert.equal(seen.length, UPDATES_PER_SLICE + 2)
  assert.equal(slices.wakeAt, 12)
  clock.now = 13
  slices.wake()
  assert.deepEqual(
    seen,
    Array.from({ length: UPDATES_PER_SLICE + 4 }, (_, row) => row),
  )
  assert.equal(slices.wakeAt, Number.POSITIVE_INFINITY)
})

/** The order in which user events that arrive together are passed on. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LamportOrder } from '../../../../src/gossip/events/lamport-order.ts'
import { userEvent } from '../../../support/actors/gossip-alone.ts'

/** Passes one batch of events with these times, and returns their positions in the order of release. */
function released(order: LamportOrder, times: readonly number[]): number[] {
  const events = times.map((time) => userEvent('deploy', time))
  const batch = Buffer.concat(events)
  const starts: number[] = []
  let start = 0
  for (const { length } of events) {
    starts.push(start)
    assert.ok(order.keep(batch, start, start + length))
    start += length
  }
  const positions: number[] = []
  order.release(batch, (start) => positions.push(starts.indexOf(start)))
  return positions
}

test('releases each event of a batch once, by Lamport time and then by arrival', () => {
  const order = new LamportOrder()
  assert.deepEqual(released(order, [2, 5, 1, 4, 3]), [2, 0, 4, 3, 1])
  assert.deepEqual(released(order, [3, 2, 1]), [2, 1, 0])
  assert.deepEqual(released(order, [1, 2, 3]), [0, 1, 2])
  assert.deepEqual(released(order, [2, 2, 1]), [2, 0, 1])
  assert.deepEqual(released(order, [7]), [0])
  assert.deepEqual(released(order, []), [])
})

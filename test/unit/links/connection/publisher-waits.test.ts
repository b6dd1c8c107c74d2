/** The limits at which publishers wait. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LinkOutbox } from '../../../../src/links/connection/outbox.ts'
import { MemoryBudget } from '../../../../src/links/memory-budget.ts'
import { MiB, sized } from '../surroundings.ts'

test('restores a raised limit when the receiver has caught up', () => {
  const outbox = new LinkOutbox(new MemoryBudget())
  outbox.push(sized(2 * MiB))
  outbox.throttle('t', 0)
  assert.notEqual(outbox.backpressureOn('t'), undefined)
  for (const { lane, handlerTopic } of outbox.waits) outbox.waits.raiseLimit(lane, handlerTopic, 4 * MiB)
  assert.equal(outbox.backpressureOn('t'), undefined)
  outbox.resume('t')
  outbox.throttle('t', 0)
  assert.notEqual(outbox.backpressureOn('t'), undefined)
})

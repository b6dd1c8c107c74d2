import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PendingCommands } from '../../../src/cluster/pending-commands.ts'
import { MemoryBudget } from '../../../src/links/memory-budget.ts'
import type { Command } from '../../../src/mail/commands.ts'

const MiB = 2 ** 20
const event = (bytes: number): Command => ({
  type: 'user-event',
  name: '',
  payload: new Uint8Array(bytes),
  coalesce: false,
})

/** Adds the command until it is refused, and returns the functions that remove it. */
function fill(pending: PendingCommands, method: string, command: Command): (() => void)[] {
  const releases = []
  while (!pending.isFullFor(method)) releases.push(pending.add(method, command))
  assert.throws(() => pending.add(method, command), { code: 'ERR_EVENT_QUEUE_FULL', calls: releases.length })
  return releases
}

test('takes half of the budget, at most 256 MiB and its part of the heap, and releases it', () => {
  for (const [memory, payloadBytes, capacity] of [
    [new MemoryBudget(), 0, 65_536],
    [new MemoryBudget(64 * MiB), 0, 8_192],
    [new MemoryBudget(64 * MiB), 4_096, 4_096],
    [new MemoryBudget(64 * MiB, 8 * MiB), 0, 2_048],
  ] as const) {
    const pending = new PendingCommands(() => memory.commands)
    for (const round of [1, 2]) {
      const releases = fill(pending, 'userEvent', event(payloadBytes))
      assert.equal(releases.length, capacity, `round ${round}`)
      assert.equal(memory.bytes, capacity * (4_096 + payloadBytes))
      assert.equal(memory.utilization, 1)
      for (const release of releases) release()
      assert.equal(memory.bytes, 0)
    }
  }
})

test('takes 1,024 calls of each method while messages have used up the budget', () => {
  const memory = new MemoryBudget(32 * MiB)
  memory.held.bytes = 32 * MiB
  const pending = new PendingCommands(() => memory.commands)
  const [release] = fill(pending, 'userEvent', event(0))
  assert.equal(fill(pending, 'setTags', { type: 'keep-tags', tags: {} }).length, 1_024)
  // The second step of an accepted call.
  pending.add('setTags', { type: 'set-tags', tags: {} })
  release()
  pending.add('userEvent', event(0))
  assert.ok(pending.isFullFor('userEvent'))
})

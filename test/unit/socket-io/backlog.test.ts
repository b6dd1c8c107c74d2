/** The broadcasts that wait for the links count in the memory budget. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryBudget } from '../../../src/links/memory-budget.ts'
import { Backlog } from '../../../src/socket-io/backlog.ts'

const MiB = 2 ** 20

test('shares one part of the budget among adapters, and leaves room that others have taken', async () => {
  const memory = new MemoryBudget(64 * MiB)
  const payload = new Uint8Array(MiB)
  let [published, open] = [0, (): void => undefined]
  const room = new Promise<void>((resolve) => {
    open = resolve
  })
  const publish = (): Promise<void> => {
    published += 1
    return room
  }
  const backlogs = [new Backlog(publish, memory), new Backlog(publish, memory)]
  const flood = (): number => {
    for (let i = 0; i < 100; i++) backlogs[i % 2].add('chat', payload, undefined)
    return Math.ceil(memory.backlog.bytes / MiB)
  }
  assert.equal(flood(), 32)
  memory.held.bytes = 50 * MiB
  assert.equal(flood(), 14)
  open()
  await Promise.all(backlogs.map((backlog) => backlog.flushed()))
  assert.equal(published, 200)
  assert.equal(memory.backlog.bytes, 0)
})

/**
 * The guarantees of links under kills, partitions, blocked threads, key rotation and shares. The rules are in
 * links/rules.ts, and planted-bugs/ proves that they can fail.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { modulePath } from '../../support/checkout.ts'
import { IS_FULL_MATRIX, SEED, scaled } from '../../support/scale.ts'
import { seedRange } from '../campaign/stored-seeds.ts'
import { EPISODE_NAMES, runLinks } from './run.ts'
import type { ShardResult } from './shard.ts'
import { runSharedLinks } from './shared-run.ts'

const SEEDS = scaled(IS_FULL_MATRIX ? 100 : 12)
/** Each simulation slows down the later ones of its thread. */
const SEEDS_PER_THREAD = 100
/** A campaign without one of these would prove little. */
const EXPECTED = [
  ...['answered', 'threw', 'timeout', 'aborted', 'no-subscriber', 'broken', 'unreachable', 'not-alive'],
  ...['messages-lost', 'member-failed', 'signal', 'stall', 'unsubscribed'],
]

test(`keeps the guarantees over ${SEEDS} seeds`, async (t) => {
  const seeds = seedRange((SEED - 1) * SEEDS + 1, SEEDS)
  const results: ShardResult[] = []
  const play = async () => {
    while (seeds.length > 0) {
      const workerData = seeds.splice(0, SEEDS_PER_THREAD)
      const worker = new Worker(modulePath('test/simulator/links/shard.ts'), { workerData })
      results.push(...(await once(worker, 'message').finally(() => worker.terminate())))
    }
  }
  await Promise.all(Array.from({ length: availableParallelism() }, play))
  const sums: Record<string, number> = {}
  for (const [name, count] of results.flatMap(({ counts }) => counts).flatMap(Object.entries<number>))
    sums[name] = (sums[name] ?? 0) + count
  t.diagnostic(JSON.stringify(sums))
  assert.deepEqual(
    results.flatMap(({ failures }) => failures),
    [],
  )
  assert.deepEqual(
    EXPECTED.filter((name) => sums[name] === undefined),
    [],
  )
})

for (const episode of EPISODE_NAMES) {
  test(`keeps the guarantees in the episode «${episode}»`, async () => {
    assert.deepEqual((await runLinks(SEED, [episode])).violations, [])
  })
}

test('reports messages that a subscription has missed while a handshake failed', async () => {
  for (const seed of [406, 864]) assert.deepEqual((await runSharedLinks(seed)).violations, [])
})

test('reports no loss for a subscription during a key rotation', async () => {
  for (const seed of [55, 123]) assert.deepEqual((await runLinks(seed)).violations, [])
})

test('reports what a new process of a share misses while a moved link is ending', async () => {
  for (const seed of [1_599, 1_987]) assert.deepEqual((await runSharedLinks(seed)).violations, [])
})

test('reports what a new process of a share misses before its senders have dialed it', async () => {
  for (const seed of seedRange(SEED, 4))
    assert.deepEqual((await runSharedLinks(seed, { publishesAtAttach: true })).violations, [])
})

test('repeats a seed exactly', async () => {
  const play = async () => (await runLinks(SEED, ['random faults'])).entries
  assert.deepEqual(await play(), await play())
})

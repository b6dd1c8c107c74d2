/** How many jobs a broken worker, invalid jobs and an overload cost. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { failedShare, type Load, play, usefulShare, waitsOf } from './job-load.ts'

const HEALTHY: Load = {
  callers: 2,
  workers: 4,
  places: 4,
  jobs: 1_000,
  load: 0.8,
  meanMs: 500,
  spread: 0.5,
  options: { timeout: 600_000 },
}
const BATCH = { callers: 1, load: Number.POSITIVE_INFINITY }

function assertShare(t: TestContext, share: number, { min = 0, max = 1 }): void {
  const text = `${(100 * share).toFixed(1)}%`
  t.diagnostic(text)
  assert.ok(share >= min && share <= max, text)
}

for (const [name, load, max] of [
  ['short jobs', {}, 0.1],
  ['long jobs', { meanMs: 20_000, jobs: 500 }, 0.1],
  ['a batch', { ...BATCH, jobs: 300 }, 0.1],
  ['a batch with three retries', { ...BATCH, jobs: 300, retries: 3 }, 0.01],
  ['jobs with seconds between them', { callers: 1, load: 0.01, jobs: 200 }, 0.1],
  ['streams that fail after their first part', { isStream: true }, 0.1],
  ['the jobs of twelve callers', { callers: 12 }, 0.12],
] as const)
  test(`one broken worker of four fails at most ${100 * max}% of ${name}`, async (t) => {
    const jobs = await play({ ...HEALTHY, ...load, throws: ({ worker }) => worker === 3 })
    assertShare(t, failedShare(jobs), { max })
  })

test('a worker has its full share again within 3 s of its recovery', async (t) => {
  const jobs = await play({
    ...HEALTHY,
    throws: ({ worker, startedAt }) => worker === 3 && startedAt < 20_000,
  })
  const later = jobs.filter(({ startedAt }) => startedAt > 23_000 && startedAt < 28_000)
  assertShare(t, later.filter(({ worker }) => worker === 3).length / later.length, { min: 0.2 })
})

const INVALID: [string, NonNullable<Load['throws']>, number][] = [
  ['half of the jobs', ({ draw }) => draw < 0.5, 0.95],
  // Healthy workers then collect strikes by chance, and miss turns.
  ['nine of ten jobs', ({ draw }) => draw < 0.9, 0.45],
  ['series of ten jobs', ({ id }) => id % 40 < 10, 0.95],
]
for (const [name, throws, min] of INVALID)
  test(`a batch keeps ${100 * min}% of its throughput if ${name} are invalid`, async (t) => {
    // With one place, a worker that is avoided by mistake has no running job that could clear it.
    const batch = { ...HEALTHY, ...BATCH, jobs: 4_000, places: 1 }
    const durationOf = async (load: Load) => Math.max(...(await play(load)).map(({ endedAt }) => endedAt))
    const returnAtOnce: Load['vary'] = (job) => ({ ms: throws(job) ? 0 : job.ms, timeout: 600_000 })
    const idealMs = await durationOf({ ...batch, vary: returnAtOnce })
    assertShare(t, idealMs / (await durationOf({ ...batch, throws })), { min })
  })

test('under overload, maxWait limits the wait for long answers, and the workers stay used', async (t) => {
  const load = { ...HEALTHY, meanMs: 20_000, load: 1.2, options: { timeout: 120_000, maxWait: 10_000 } }
  const jobs = await play(load)
  const waits = waitsOf(jobs)
  t.diagnostic(`the median job waits ${Math.round(waits[waits.length >> 1])} ms`)
  assert.ok(Math.max(...waits) < 10_050)
  assertShare(t, usefulShare(jobs, load), { min: 0.97 })
  assert.ok(jobs.every(({ error }) => !error || (error.reason === 'full' && !error.mayHaveRun)))
})

for (const factor of [1.2, 2, 5])
  test(`at ${factor} times the capacity, 90% of it answers jobs of 3 s with the default timeout`, async (t) => {
    const load = { ...HEALTHY, meanMs: 3_000, load: factor, jobs: 3_000, options: {} }
    assertShare(t, usefulShare(await play(load), load), { min: 0.9 })
  })

test('short jobs with short timeouts are not judged by the long jobs of their topic', async (t) => {
  const vary: Load['vary'] = ({ draw, ms }) =>
    draw < 0.5 ? { ms: 100, timeout: 5_000 } : { ms: 2 * ms, timeout: 120_000 }
  assertShare(t, failedShare(await play({ ...HEALTHY, meanMs: 10_000, jobs: 1_500, load: 0.95, vary })), {
    max: 0.18,
  })
})

test('below the capacity, jobs with long timeouts do not make short jobs count as long', async (t) => {
  const vary: Load['vary'] = ({ draw }) =>
    draw < 0.5 ? { ms: 300, timeout: 5_000 } : { ms: 4_000, timeout: 60_000 }
  assertShare(
    t,
    failedShare(await play({ ...HEALTHY, callers: 1, workers: 2, meanMs: 2_150, load: 0.85, vary })),
    { max: 0.1 },
  )
})

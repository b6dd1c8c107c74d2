/** docs/examples/job.mjs through a rolling restart and a crash. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { type Instance, rollingRestart, skip, startInstances } from './instances.ts'

/** All runs so far, by period. */
function runsOf(instances: readonly Instance[]): { instance: Instance; period: number }[] {
  return instances
    .flatMap((instance) =>
      [...instance.output.matchAll(/period (\d+)\n/g)].map(([, period]) => ({
        instance,
        period: Number(period),
      })),
    )
    .sort((a, b) => a.period - b.period)
}

/** The distance from each period to the next. It is 1 unless a period was repeated or skipped. */
function stepsOf(instances: readonly Instance[]): number[] {
  const runs = runsOf(instances)
  return runs.slice(1).map(({ period }, i) => period - runs[i].period)
}

async function moreRuns(instances: readonly Instance[]): Promise<void> {
  const before = runsOf(instances).length
  await eventually('three more runs', () => runsOf(instances).length >= before + 3)
}

test('runs once in each period through a rolling restart, and continues after a kill', {
  skip,
}, async (t) => {
  const instances = await startInstances(t, 'job', { env: { PERIOD_MS: '250' } })
  await moreRuns(instances)
  await rollingRestart(instances, () => sleep(50))
  await moreRuns(instances)
  assert.deepEqual(new Set(stepsOf(instances)), new Set([1]))
  assert.ok(new Set(runsOf(instances).map(({ instance }) => instance)).size > 1, 'the job has moved')

  await runsOf(instances).at(-1)?.instance.kill()
  await moreRuns(instances)
  // The kill can fall between a claim and its run.
  assert.match(stepsOf(instances).join(''), /^1+2?1*$/)
})

/** docs/examples/job.mjs with a period that outlasts every process. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { rollingRestart, skip, startInstances } from './instances.ts'

test('does not repeat a period that is longer than a rolling restart', { skip }, async (t) => {
  const instances = await startInstances(t, 'job', { env: { PERIOD_MS: String(10 ** 12) } })
  const runs = () => instances.flatMap(({ output }) => output.match(/runs the job/g) ?? [])
  await eventually('a run', () => runs().length > 0)
  await rollingRestart(instances, () => sleep(50))
  for (const instance of instances) await instance.stop()
  assert.equal(runs().length, 1)
})

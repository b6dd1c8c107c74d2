/** The benchmarks of five services run. Their times depend on the machine, so only counts are checked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Deployment } from '../../../bench/messaging/deployment.ts'
import * as firstRequests from '../../../bench/sections/first-requests.ts'
import * as messaging from '../../../bench/sections/messaging.ts'
import { brokerVersion } from '../../support/processes/brokers.ts'
import { medianOf } from '../../support/report/statistics.ts'

// The bundle may be stale.
process.env.FOLKMOOT_LIBRARY = import.meta.resolve('folkmoot')

const QUICK = { size: 'quick', systems: ['Folkmoot'], log() {} } as const

for (const system of ['Folkmoot+keys', 'Redis+TLS'] as const) {
  const skip = system === 'Redis+TLS' && brokerVersion(system) === undefined && 'needs redis-server'

  test(`${system}: one new process after another calls the warm ones, and is called`, { skip }, async (t) => {
    const deployment = new Deployment(system, 100)
    t.after(() => deployment.stop())
    await deployment.connect()
    for (const [round, pings] of [3, 0].entries()) {
      const { sent, received, amongWarm } = (await deployment.measureArrival(pings, 400)).requests
      assert.deepEqual(new Set(sent.map(({ to }) => to)), new Set([0, 1, 2, 3]))
      assert.deepEqual(new Set(received.map(({ to }) => to)), new Set([4 + round]))
      assert.ok(
        sent.every(({ dueAt }) => dueAt >= 0),
        'the new process takes work after its start',
      )
      assert.ok(
        amongWarm.some(({ dueAt }) => dueAt < 0),
        'the warm ones work during that start',
      )
    }
  })
}

test('first-requests measures only the chosen row and system', async () => {
  const { tables } = await firstRequests.run({ ...QUICK, rows: ['newcomer-prepared'] })
  assert.deepEqual(
    tables.map(({ rows }) => rows.map(({ system }) => system)),
    [['Folkmoot, newcomer-prepared'], ['Folkmoot, newcomer-prepared']],
  )
})

test('the moderate load has at most 2,000 requests a second', async () => {
  const { tables } = await messaging.run({ ...QUICK, rows: ['service-moderate'] })
  const perSecond = medianOf(tables[0].rows[0]['per second']) ?? 0
  assert.ok(perSecond > 0 && perSecond <= 2_000, `${perSecond} requests a second`)
})

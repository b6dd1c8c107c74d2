/** Thousands of stored alarms at once, with a real PostgreSQL. The simulator's file of this name has the times. */
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { startShop } from './shop.ts'

describe('stored alarms', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  const newUrl = async () => server.url(await server.database())

  test('fail no call of another kind if 2,000 fall due together, and each uses the pool', async (t) => {
    const { calls } = await startShop(t, await newUrl())
    const result = await calls.call('endTrialsTogether', 2_000)
    assert.ok(result.calls >= 100, `${result.calls} calls`)
    assert.equal(
      result.failures.length,
      0,
      `${result.failures.length} calls have failed: ${result.failures[0]}`,
    )
    assert.deepEqual(await calls.call('alarms'), { begun: 2_000, ended: 2_000 })
  })

  test('wait for no slow one if 20,000 are overdue', async (t) => {
    const url = await newUrl()
    const { calls } = await startShop(t, url)
    await calls.call('callAll', ['first'], 'deposit', 1)
    await sql(
      url,
      `INSERT INTO folkmoot_objects (kind, key, state, alarm_at)
       SELECT 'trials', '체험' || i, '{"endsAt":1}', now() - interval '1 hour' + i * interval '1 ms'
       FROM generate_series(1, 20000) AS i`,
    )
    await calls.call('holdTrials')
    // A wait of one second for each of the 200 slow ones would exceed this limit on any machine.
    await eventually('all alarms have run', async () => (await calls.call('alarms')).ended >= 20_000, {
      within: 150_000,
    })
    assert.deepEqual(await calls.call('alarms'), { begun: 20_000, ended: 20_000 })
  })
})

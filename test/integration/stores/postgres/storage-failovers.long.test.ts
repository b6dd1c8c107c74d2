/** Holders in processes of their own, through failovers to a synchronous standby. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { Calls, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import type { HolderFunctions } from './failover-holder.ts'

/** The guide promises that calls return within this time of a promotion. */
const RECOVERY_MS = 10_000
const PATIENT_MS = 60_000
const WAITS_FOR_STANDBY = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
const COUNT = `SELECT state -> 'count' AS count FROM folkmoot.folkmoot_objects`

async function startHolder(t: TestContext, url: string): Promise<Calls<HolderFunctions>> {
  const child = fork(new URL('./failover-holder.js', import.meta.url), [url], { serialization: 'advanced' })
  killAtExit(child)
  t.after(() => kill(child))
  const holder = new Calls<HolderFunctions>(child, 'a holder')
  await holder.ready
  return holder
}

/** A second deposit is committed while the standby is away, and a restart of the primary makes it visible. */
async function unreplicatedDeposit(t: TestContext) {
  const primary = await PostgresServer.start(t)
  const standby = await primary.synchronousStandby(t)
  const holder = await startHolder(t, primary.url())
  assert.equal(await holder.call('add', 0, '민수', PATIENT_MS), 1)
  await standby.crash()
  let hasEnded = false
  const outcome = holder.call('add', 0, '민수', PATIENT_MS).finally(() => {
    hasEnded = true
  })
  const untilWaiting = (condition = 'true') =>
    eventually(
      'a commit waits for the standby',
      async () => hasEnded || (await sql(primary.url(), `${WAITS_FOR_STANDBY} AND ${condition}`)).length > 0,
    )
  await untilWaiting()
  await primary.crash()
  await primary.restart()
  assert.deepEqual(await sql(primary.url(), COUNT), [{ count: 2 }])
  return { primary, standby, outcome, untilWaiting }
}

describe('a failover', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  test('from a primary that hangs lets calls return, although abandoned logins fill the pools', async (t) => {
    const primary = await PostgresServer.start(t)
    const standby = await primary.synchronousStandby(t)
    const relay = await relayTo(t, primary.url())
    const holders = await Promise.all([startHolder(t, relay.url), startHolder(t, relay.url)])
    const addEverywhere = (timeout: number) =>
      Promise.all(holders.map((holder, i) => holder.call('addToAll', `민수 ${i}`, timeout)))
    assert.deepEqual((await addEverywhere(PATIENT_MS)).flat(), Array(6).fill(1))
    for (const [i, holder] of holders.entries()) await holder.call('startTraffic', `traffic ${i}`)

    await primary.hang()
    for (const holder of holders)
      await eventually('logins fill the pool', () => holder.call('isFullOfLogins'))
    await standby.promote()
    relay.switchTo(standby.url())
    assert.deepEqual((await addEverywhere(RECOVERY_MS)).flat(), Array(6).fill(2))
    for (const holder of holders)
      await eventually("the application's queries return", () => holder.call('query'))
  })

  test('loses no confirmed call: a visible commit that no standby has stays unknown', async (t) => {
    const { primary, standby, outcome, untilWaiting } = await unreplicatedDeposit(t)
    await untilWaiting()
    await primary.crash()
    await standby.restart()
    await standby.promote()
    assert.deepEqual(await sql(standby.url(), COUNT), [{ count: 1 }])
    assert.deepEqual(await outcome, { code: 'ERR_OBJECT_UNCONFIRMED', mayHaveRun: true })
  })

  test('keeps such a commit, and it is confirmed, if the standby returns after a write would have timed out', async (t) => {
    const { primary, standby, outcome, untilWaiting } = await unreplicatedDeposit(t)
    await untilWaiting("query_start < now() - interval '5.5 s'")
    await standby.restart()
    assert.equal(await outcome, 2)
    await primary.crash()
    await standby.promote()
    assert.deepEqual(await sql(standby.url(), COUNT), [{ count: 2 }])
  })
})

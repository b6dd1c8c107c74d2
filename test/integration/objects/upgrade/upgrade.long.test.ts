/**
 * A service upgrades from the previous release, goes back, and upgrades again, while a caller of each
 * release calls and watches all keys. A holder pauses in each deploy, and after the last. `Service` checks each
 * response, and the watches after each step.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PREVIOUS_RELEASE, withoutReleased } from '../../../support/released.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { BUSY_KEYS, KEYS, LEDGERS, NOTES, Service, WALLETS } from './service.ts'

/** Each deploy, with the amount of one call in its wallets, and the IDs that their rows then have. */
const DEPLOYS = [
  { build: 'current', migrations: 1, cents: 100, ids: ['cents'] },
  { build: 'previous', migrations: 1, cents: 100, ids: ['cents'] },
  { build: 'current', migrations: 2, cents: 1_000, ids: ['cents', '십분의 일'] },
] as const

async function checkLedgers(service: Service): Promise<void> {
  for (const kind of LEDGERS)
    for (const [i, key] of KEYS.entries()) {
      const { entries } = await service.callers[i % 2].calls.call('read', kind, key)
      const counts = Array.from({ length: service.countOf(kind, key) }, (_, index) => index + 1)
      assert.deepEqual(entries, new Map(counts.map((n) => [n, { at: new Date(n), amount: BigInt(n) }])))
    }
  for (const kind of LEDGERS)
    assert.deepEqual((await service.callers[0].calls.call('read', kind, KEYS[0])).notes, new Set(NOTES))
}

test(`upgrades from ${PREVIOUS_RELEASE}, goes back and upgrades again, and loses no state and no change of a watch`, {
  skip: withoutReleased || WITHOUT_POSTGRES,
}, async (t) => {
  const database = (await PostgresServer.start(t)).url()
  const service = await Service.start(t, database)
  async function addToWallets(keys: string[]): Promise<void> {
    for (const kind of WALLETS) for (const caller of [0, 1]) await service.add(caller, kind, keys)
  }
  async function checkRows(
    keys: string[],
    { migrations, cents, ids }: (typeof DEPLOYS)[number],
  ): Promise<void> {
    for (const kind of ['stored-wallets', 'stored-kept-wallets'] as const) {
      const columns = "key, state, types -> 'migrations' AS migrations, types -> 'ids' AS ids"
      const rows = await sql(database, `SELECT ${columns} FROM folkmoot_objects WHERE kind = '${kind}'`)
      for (const key of keys) {
        const state = { cents: cents * service.countOf(kind, key) }
        assert.deepEqual(
          rows.find((row) => row.key === key),
          { key, state, migrations, ids },
        )
      }
    }
  }

  // Each of these keys is written once, and then lies dormant until the end.
  const dormant = ['before any migration']
  await addToWallets(dormant)
  for (const deploy of DEPLOYS) {
    await service.deploy(deploy.build, deploy.migrations)
    await checkLedgers(service)
    const key = `${deploy.build} with ${deploy.migrations}`
    dormant.push(key)
    await addToWallets([...BUSY_KEYS, key])
    await checkRows([...BUSY_KEYS, key], deploy)
  }
  await service.pause('current')
  await checkLedgers(service)
  await addToWallets(dormant)
  await checkRows(dormant, DEPLOYS[2])
  t.diagnostic(`${service.countOf('ledgers', KEYS[0])} rounds of calls`)
})

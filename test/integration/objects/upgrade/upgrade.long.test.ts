/**
 * A service upgrades from the previous release, goes back, and upgrades again, while a caller of each
 * release calls and watches all keys. `Service` checks each response, and the watches after each step.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PREVIOUS_RELEASE, withoutReleased } from '../../../support/released.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { BUSY_KEYS, KEYS, LEDGERS, NOTES, Service, WALLETS } from './service.ts'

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
  const storedWallets = async () => {
    const rows = await sql(database, "SELECT key, state FROM folkmoot_objects WHERE kind = 'stored-wallets'")
    return new Map(rows.map(({ key, state }) => [key, state]))
  }
  const inCents = (keys: string[]) =>
    new Map(keys.map((key) => [key, { cents: 100 * service.countOf('stored-wallets', key) }]))

  for (const build of ['current', 'previous', 'current'] as const) {
    await service.deploy(build)
    await checkLedgers(service)
    for (const kind of WALLETS) for (const caller of [0, 1]) await service.add(caller, kind, BUSY_KEYS)
    assert.deepEqual(await storedWallets(), inCents(BUSY_KEYS))
  }
  t.diagnostic(`${service.countOf('ledgers', KEYS[0])} rounds of calls`)
})

/** Deploys that add and remove a storage or an alarm, and restarts, with a real PostgreSQL. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import type { ObjectStorage } from 'folkmoot/objects'
import { eventually } from '../../../support/eventually.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import {
  BONUS,
  balancesAt,
  each,
  keysOf,
  outcomeOf,
  outcomesOf,
  startHolder,
  storageAt,
  WITHOUT_ALARMS,
} from './wallets.ts'

const KEYS = keysOf(100)
const HOUR_MS = 3_600_000

type Holder = Awaited<ReturnType<typeof startHolder>>

async function replace(t: TestContext, old: Holder, storage: ObjectStorage | undefined): Promise<Holder> {
  const next = await startHolder(t, storage, { seed: old.cluster })
  await Promise.all([old.until('holders', 2), next.until('holders', 2)])
  assert.equal(await old.stop(), 'done')
  await next.until('holders', 1)
  return next
}

async function untilStored(url: string, balances: Record<string, number>): Promise<void> {
  let stored = {}
  const isStored = async () => {
    stored = await balancesAt(url).catch(() => ({}))
    return Object.entries(balances).every(([key, balance]) => Reflect.get(stored, key) === balance)
  }
  await eventually(() => `the states are stored: ${JSON.stringify(stored)}`, isStored)
}

describe('stored objects', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  const newUrl = async () => server.url(await server.database())

  /** A holder without a storage that has kept states, an open object and an alarm. */
  async function inMemory(t: TestContext): Promise<Holder> {
    const holder = await startHolder(t, undefined, { idleTimeout: 1 })
    await holder.depositAll(KEYS)
    await holder.until('kept', KEYS.length)
    await holder.wallet.planBonus(Date.now() + HOUR_MS)
    return holder
  }

  async function assertAllStored(url: string): Promise<void> {
    assert.deepEqual(await balancesAt(url), { a: 0, ...each(KEYS, 1) })
    assert.deepEqual(await sql(url, 'SELECT key FROM folkmoot_objects WHERE alarm_at > now()'), [
      { key: 'a' },
    ])
  }

  test('are all stored by the deploy that adds the storage, without a call', async (t) => {
    const url = await newUrl()
    const next = await replace(t, await inMemory(t), storageAt(t, url))
    await untilStored(url, { a: 0, ...each(KEYS, 1) })
    await next.cluster.shutdown()
    await assertAllStored(url)
    assert.deepEqual(await (await startHolder(t, storageAt(t, url))).depositAll(KEYS), [2])
  })

  test('are all stored when a database returns that was down in that deploy and the next', async (t) => {
    const database = await server.database()
    const url = server.url(database)
    await sql(server.url(), `ALTER DATABASE ${database} ALLOW_CONNECTIONS false`)
    const second = await replace(t, await inMemory(t), storageAt(t, url))
    const third = await replace(t, second, storageAt(t, url))
    assert.equal(await outcomeOf(third.wallets.get(KEYS[0], { timeout: 4_000 }).deposit()), 'not run')
    await sql(server.url(), `ALTER DATABASE ${database} ALLOW_CONNECTIONS true`)
    await untilStored(url, { a: 0, ...each(KEYS, 1) })
    await assertAllStored(url)
  })

  test('are all stored although the first writes of that deploy never arrive', async (t) => {
    const url = await newUrl()
    const relay = await relayTo(t, url)
    relay.delayOf = (request) => {
      if (!request.includes('{"balance"')) return 0
      relay.delayOf = () => 0
      relay.reset()
      return 1
    }
    await replace(t, await inMemory(t), storageAt(t, relay.url))
    await untilStored(url, { a: 0, ...each(KEYS, 1) })
    await assertAllStored(url)
  })

  test('report a rollback that removes the storage, and the changes that the next deploy drops', async (t) => {
    const url = await newUrl()
    const stored = await startHolder(t, storageAt(t, url))
    await stored.wallet.deposit(5)
    const rolledBack = await replace(t, stored, undefined)
    assert.equal(await rolledBack.wallet.deposit(), 1)
    assert.match(rolledBack.warnings.join(), /a holder with a storage has ended, and this one has none/)
    assert.match(await rolledBack.doctor(), /^problem .*Stored keys begin anew here/)

    const again = await replace(t, rolledBack, storageAt(t, url))
    assert.equal(await again.wallet.balance(), 5)
    assert.match(
      again.warnings.join(),
      /"a" is stored, so its state from a holder without a storage is dropped/,
    )
  })

  test('fail no call and lose none in a deploy under load', async (t) => {
    const url = await newUrl()
    const gateway = await startHolder(t, storageAt(t, url))
    const old = await startHolder(t, storageAt(t, url), { seed: gateway.cluster })
    await Promise.all([gateway.until('holders', 2), old.until('holders', 2)])
    const keys = keysOf(16)
    let [rounds, isDeploying] = [0, true]
    const load = async () => {
      while (isDeploying) assert.deepEqual(await gateway.depositAll(keys), [++rounds])
    }
    const deploy = async () => {
      const next = await startHolder(t, storageAt(t, url), { seed: gateway.cluster })
      await next.until('holders', 3)
      assert.equal(await old.stop(), 'done')
    }
    await Promise.all([load(), deploy().finally(() => (isDeploying = false))])
    assert.deepEqual(await balancesAt(url), each(keys, rounds))
  })

  test('run their pending alarms after a restart of everything, and only in their own table', async (t) => {
    const url = await newUrl()
    // This version sets alarms, and ends before it can run one.
    const old = await startHolder(t, storageAt(t, url), { alarm: () => new Promise(() => undefined) })
    const times = [Date.now() - HOUR_MS, Date.now(), Date.now() + 3_000]
    await outcomesOf(KEYS.map((key, i) => old.wallets.get(key).planBonus(times[i % times.length])))
    await old.cluster.shutdown()

    const staging = await startHolder(t, storageAt(t, url, {}, { table: 'staging' }))
    const first = await startHolder(t, storageAt(t, url))
    const second = await startHolder(t, storageAt(t, url), { seed: first.cluster })
    await untilStored(url, each(KEYS, BONUS))
    assert.deepEqual(new Set([...first.rung, ...second.rung]), new Set(KEYS))
    assert.deepEqual(staging.rung, [])
  })

  test('keep their alarms in a version without alarms, and get those that it has not set', async (t) => {
    const url = await newUrl()
    const newer = await startHolder(t, storageAt(t, url))
    await newer.wallet.planBonus(Date.now() + HOUR_MS)
    await newer.stop()
    const older = await startHolder(t, storageAt(t, url), WITHOUT_ALARMS)
    await older.wallet.deposit()
    await older.wallets.get('b').planBonus(0)
    await older.stop()
    assert.deepEqual(await sql(url, 'SELECT key FROM folkmoot_objects WHERE alarm_at > now()'), [
      { key: 'a' },
    ])
    await (await startHolder(t, storageAt(t, url))).wallets.get('b').note()
    await untilStored(url, { a: 1, b: BONUS })
  })

  test('end a drain at its deadline while the database is down, and confirm nothing', async (t) => {
    const url = await newUrl()
    const relay = await relayTo(t, url)
    const { cluster, wallet, until } = await startHolder(t, storageAt(t, relay.url))
    await wallet.deposit()
    relay.isCut = true
    const call = wallet.deposit().catch(({ mayHaveRun, code }) => mayHaveRun ?? code)
    await until('storage-waits', 1)
    assert.notEqual((await cluster.drain({ deadline: 1_000 })).how, 'done')
    await cluster.shutdown()
    assert.ok([true, 'ERR_CLUSTER_CLOSED'].includes(await call))
    assert.deepEqual(await balancesAt(url), { a: 1 })
  })
})

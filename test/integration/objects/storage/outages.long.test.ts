/** Stored objects through lost responses, crashes, failovers and restores of a real PostgreSQL. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { open } from '../../stores/postgres/stores.ts'
import { balancesAt, each, keysOf, outcomeOf, startHolder, storageAt, WITHOUT_ALARMS } from './wallets.ts'

const KEYS = keysOf(50)
/** Long enough for a refusal to arrive on a busy machine. */
const BRIEFLY = { timeout: 4_000 }
const WAITING = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"

describe('stored objects', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let shared: PostgresServer
  before(async () => {
    shared = await PostgresServer.start(scope)
  })

  /** A holder that reaches its database through a relay, and has stored 1 for the key `a`. */
  async function withRelay(t: TestContext, server = shared) {
    const database = await server.database()
    const url = server.url(database)
    const relay = await relayTo(t, url)
    const holder = await startHolder(t, storageAt(t, relay.url), WITHOUT_ALARMS)
    await holder.wallet.deposit()
    /** The write of `call` is applied, `meanwhile` runs, and then its connection breaks. */
    const loseResponse = async (call: () => Promise<unknown>, meanwhile?: () => Promise<unknown>) => {
      const before = JSON.stringify(await balancesAt(url))
      relay.losesResponse = (request) => request.includes('{"balance"')
      const outcome = outcomeOf(call())
      await eventually('it is applied', async () => JSON.stringify(await balancesAt(url)) !== before, {
        every: 20,
      })
      await meanwhile?.()
      relay.losesResponse = () => false
      relay.reset()
      return outcome
    }
    return { database, url, relay, loseResponse, ...holder }
  }

  test('confirm the calls whose write has lost its response, and apply each once', async (t) => {
    const { url, wallet, depositAll, loseResponse } = await withRelay(t)
    assert.deepEqual(await loseResponse(() => depositAll(KEYS)), [1])
    await wallet.deposit()
    assert.deepEqual(await loseResponse(() => depositAll(KEYS)), [2])
    assert.deepEqual(await balancesAt(url), { a: 2, ...each(KEYS, 2) })
  })

  test('do not call a write stale that was applied, and then overtaken', async (t) => {
    const { url, wallet, loseResponse } = await withRelay(t)
    const other = await startHolder(t, storageAt(t, url))
    assert.equal(await loseResponse(wallet.deposit, other.wallet.deposit), 'unconfirmed')
    assert.equal(await wallet.balance(), 3)
  })

  test('do not repeat an insert that another copy has consumed', async (t) => {
    const { url, wallets, loseResponse } = await withRelay(t)
    const other = await startHolder(t, storageAt(t, url))
    assert.equal(await loseResponse(wallets.get('b').deposit, other.wallets.get('b').empty), 'unconfirmed')
    assert.equal(await wallets.get('b').balance(), 0)
  })

  test('apply a write once that commits after its connection has broken', async (t) => {
    const { url, relay, wallet, until } = await withRelay(t)
    const operator = await open(t, url).begin()
    await operator.query('LOCK folkmoot_objects')
    const call = wallet.deposit()
    await eventually('the write waits', async () => (await sql(url, WAITING)).length === 1, { every: 20 })
    relay.reset()
    await until('storage-down', 1)
    await operator.query('COMMIT')
    assert.deepEqual([await call, await wallet.deposit()], [2, 3])
  })

  test('repeat the inserts that a statement_timeout has ended', async (t) => {
    const url = shared.url(await shared.database())
    const holder = await startHolder(t, storageAt(t, url, { statement_timeout: 200 }), WITHOUT_ALARMS)
    await Promise.all(KEYS.map((key) => holder.wallets.get(key).balance()))
    const operator = await open(t, url).begin()
    await operator.query('LOCK folkmoot_objects IN SHARE MODE')
    const calls = holder.depositAll(KEYS)
    await holder.until('storage-down', 1)
    await operator.query('COMMIT')
    assert.deepEqual(await calls, [1])
  })

  test('repeat the good keys of a batch if an outage interrupts the search for a bad one', async (t) => {
    const { url, wallets, depositAll } = await withRelay(t)
    const keys = ['b', 'c', 'd', 'e']
    await Promise.all(keys.map((key) => wallets.get(key).balance()))
    await sql(
      url,
      `ALTER TABLE folkmoot_objects ADD CHECK (key <> 'c');
      CREATE SEQUENCE attempts;
      CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql
        AS $$BEGIN IF nextval('attempts') = 1 THEN RAISE query_canceled; END IF; RETURN NEW; END$$;
      CREATE TRIGGER fail_once AFTER INSERT ON folkmoot_objects FOR EACH ROW
        WHEN (NEW.key = 'e') EXECUTE FUNCTION fail_once()`,
    )
    assert.deepEqual(await depositAll(keys), [1, 'unconfirmed'])
    assert.deepEqual(await balancesAt(url), { a: 1, b: 1, d: 1, e: 1 })
  })

  test('wait through a crash and lose nothing, even with synchronous_commit off', async (t) => {
    const server = await PostgresServer.start(t)
    await server.crash()
    await server.restart('synchronous_commit=off', 'wal_writer_delay=10s')
    const { url, wallets, wallet, until, doctor, warnings } = await withRelay(t, server)
    await sql(url, 'CHECKPOINT')
    for (let i = 2; i <= 10; i++) await wallet.deposit()
    await server.crash()
    const calls = ['a', 'b'].map((key) => wallets.get(key, { timeout: 120_000 }).deposit())
    await until('storage-down', 1)
    assert.equal(await outcomeOf(wallets.get('a', BRIEFLY).deposit(1_000)), 'not run')
    assert.match(
      await doctor(),
      /^problem kind "wallets": the storage cannot be used: PostgreSQL is unavailable[^\n]*$/,
    )
    assert.match(warnings.join(), /Calls wait until it is back/)
    await server.restart()
    assert.deepEqual(await Promise.all(calls), [11, 1])
    assert.match(await doctor(), /^ok /)
  })

  test('have doctor name a database that refuses or ignores a process without calls', async (t) => {
    const relay = await relayTo(t, shared.url(await shared.database()))
    const { doctor } = await startHolder(t, storageAt(t, relay.url), WITHOUT_ALARMS)
    relay.isCut = true
    assert.match(await doctor(), /^problem kind "wallets": the storage cannot be used: no response/)
    const wrong = await startHolder(t, storageAt(t, shared.url('missing')), WITHOUT_ALARMS)
    assert.match(await wrong.doctor(), /^problem kind "wallets": .*"missing" does not exist/)
  })

  test('confirm nothing on a replica, and overwrite nothing after it has taken over', async (t) => {
    const primary = await PostgresServer.start(t)
    const { database, relay, wallets, wallet, until } = await withRelay(t, primary)
    const replica = await primary.replica(t)
    await replica.crash()
    // The failover loses this call, as it loses any transaction that the replica lacks.
    await wallet.deposit()
    await primary.crash()
    await replica.restart()
    relay.switchTo(replica.url())
    const other = await startHolder(t, storageAt(t, replica.url(database)))
    await assert.rejects(wallets.get('b', BRIEFLY).balance(), { mayHaveRun: false, message: /read-only/ })
    await assert.rejects(other.wallets.get('a', BRIEFLY).balance(), {
      mayHaveRun: false,
      message: /read-only/,
    })

    await replica.promote()
    assert.equal(await other.wallet.deposit(10), 11)
    await until('storage-down', 0)
    assert.deepEqual([await outcomeOf(wallet.deposit()), await wallet.deposit()], ['stale', 12])
  })

  test('confirm no read on a former primary that has become read-only', async (t) => {
    const former = await PostgresServer.start(t)
    const { database, url, relay, wallet } = await withRelay(t, former)
    const successor = await former.replica(t)
    await successor.promote()
    await (await startHolder(t, storageAt(t, successor.url(database)))).wallet.deposit(9)
    await sql(url, 'ALTER SYSTEM SET default_transaction_read_only = on')
    await sql(url, 'SELECT pg_reload_conf()')
    const isReadOnly = async () =>
      (await sql(url, 'SHOW transaction_read_only'))[0].transaction_read_only === 'on'
    await eventually('it is read-only', isReadOnly)
    relay.switchTo(successor.url())
    assert.deepEqual([await outcomeOf(wallet.balance()), await wallet.balance()], ['stale', 10])
  })

  test('wait through a restore, and then continue with the restored states', async (t) => {
    const { database, url, wallets, wallet, depositAll } = await withRelay(t)
    const dump = `${database}.dump`
    await depositAll(KEYS)
    await shared.run('pg_dump', database, '--format=custom', '--file', dump)
    await wallet.deposit(100)
    await sql(url, 'DROP TABLE folkmoot_objects; DROP FUNCTION folkmoot_objects')
    for (const section of ['pre-data', 'data', 'post-data']) {
      assert.equal(await outcomeOf(wallets.get('b', BRIEFLY).deposit()), 'not run')
      await shared.run('pg_restore', database, '--exit-on-error', '--section', section, dump)
    }
    assert.deepEqual(await depositAll(KEYS), [2])
    assert.deepEqual([await outcomeOf(wallet.deposit()), await wallet.deposit()], ['stale', 2])
    assert.deepEqual(await balancesAt(url), { a: 2, ...each(KEYS, 2) })
  })
})

/** Calls of stored objects beside other copies and an operator, with a real PostgreSQL. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { before, describe, type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { deferred } from '../../../../src/util/deferred.ts'
import { eventually } from '../../../support/eventually.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { guideSql, openStorage } from '../../stores/postgres/storages.ts'
import { open } from '../../stores/postgres/stores.ts'
import {
  BONUS,
  balancesAt,
  each,
  keysOf,
  loggedMember,
  metricOf,
  outcomeOf,
  outcomesOf,
  startHolder,
  storageAt,
  WITHOUT_ALARMS,
} from './wallets.ts'

const HOUR_MS = 3_600_000

describe('stored objects', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  const newUrl = async (clauses?: string) => server.url(await server.database(clauses))

  async function withHolder(t: TestContext) {
    const url = await newUrl()
    return { url, ...(await startHolder(t, storageAt(t, url))) }
  }

  /** Two holders that do not know of each other. */
  async function twoCopies(t: TestContext) {
    const one = await withHolder(t)
    return { url: one.url, one, other: await startHolder(t, storageAt(t, one.url)) }
  }

  test('undo a call that throws half-way, and keep those around it in order', async (t) => {
    const { url, wallet } = await withHolder(t)
    const calls = [
      wallet.deposit(),
      wallet.failHalfWay(),
      wallet.deposit(),
      wallet.refuse(),
      wallet.deposit(),
    ]
    assert.deepEqual(await Promise.all(calls.map(outcomeOf)), [1, 'half-way', 2, 'only 2', 3])
    assert.deepEqual(await balancesAt(url), { a: 3 })
  })

  test('create no row for a read or a call that throws, and delete that of a forgotten key', async (t) => {
    const { url, wallets } = await withHolder(t)
    await wallets.get('forgotten').deposit()
    const calls = [
      wallets.get('a').balance(),
      wallets.get('b').failHalfWay(),
      wallets.get('forgotten').empty(),
    ]
    assert.deepEqual(await outcomesOf(calls), [0, 'half-way', 1])
    assert.deepEqual(await balancesAt(url), {})
  })

  test('share their writes', async (t) => {
    const { storage, sent } = openStorage(t, await newUrl())
    const { wallet, depositAll } = await startHolder(t, storage)
    const keys = keysOf(200)
    await Promise.all([wallet.deposit(), depositAll(keys)])
    sent.length = 0
    await Promise.all([...keys.map(() => wallet.deposit()), depositAll(keys)])
    assert.ok(sent.length < 40, `${sent.length} statements for 400 calls`)
    assert.equal(await wallet.balance(), 201)
  })

  test('fail only the call with a bad key or state', async (t) => {
    const url = await newUrl("ENCODING 'LATIN1' TEMPLATE template0")
    const { wallets, wallet, depositAll } = await startHolder(t, storageAt(t, url))
    await wallet.deposit()
    await sql(
      url,
      "ALTER TABLE folkmoot_objects ADD CONSTRAINT covered CHECK ((state ->> 'balance')::int >= 0)",
    )
    const keys = Array.from({ length: 96 }, (_, i) => `é${i}`)
    const [good] = await Promise.all([
      depositAll(keys),
      assert.rejects(wallets.get('large').grow(), /exceeds the limit/),
      assert.rejects(wallets.get('a\0b').deposit(), /NUL/),
      assert.rejects(wallets.get('😀').deposit(), /LATIN1/),
      assert.rejects(wallet.deposit(-5), /covered/),
    ])
    assert.deepEqual(good, [1])
    assert.equal(await wallet.deposit(), 2)
    assert.deepEqual(await balancesAt(url), { a: 2, ...each(keys, 1) })
  })

  test('return each value as it was, also bytes, and keep similar keys apart', async (t) => {
    const { url, one, other } = await twoCopies(t)
    const note = { zebra: '\0\ud800 한글', a: new Map([[1n, new Date(5)]]) }
    await one.wallet.annotate(note)
    assert.deepEqual(Object.entries(Object(await other.wallet.note())), Object.entries(note))
    assert.deepEqual(await one.depositAll(['b', 'B', 'b ', '\u00e9', 'e\u0301', 'NULL', '{"a"}', "\\'"]), [1])

    const [writer, reader] = [one, other].map(({ cluster }) =>
      objects(cluster, 'files', {
        storage: storageAt(t, url),
        open: ({ state }) => ({ state }),
        keep: () => new Uint8Array([0, 1, 255]),
        methods: { opened: ({ state }) => state },
      }).get('a'),
    )
    assert.deepEqual([await writer.opened(), await reader.opened()], [undefined, new Uint8Array([0, 1, 255])])
  })

  for (const method of ['deposit', 'balance', 'refuse', 'empty'] as const)
    test(`fail ${method}() on a stale copy, which changes nothing and is loaded again`, async (t) => {
      const { url, one, other } = await twoCopies(t)
      await one.wallet.deposit()
      await other.wallet.deposit()
      await assert.rejects(one.wallet[method](), ({ cause }) => {
        assert.equal(cause.code, 'ERR_OBJECT_STALE')
        return /has changed nothing/.test(cause.message)
      })
      assert.deepEqual(await balancesAt(url), { a: 2 })
      assert.equal(await one.wallet.deposit(), 3)
    })

  test('take a copy for stale whose key was forgotten and created again, or created elsewhere', async (t) => {
    const { one, other } = await twoCopies(t)
    await one.wallet.balance()
    await other.wallet.deposit()
    assert.deepEqual([await outcomeOf(one.wallet.balance()), await one.wallet.balance()], ['stale', 1])
    await other.wallet.empty()
    await other.wallet.deposit()
    assert.deepEqual([await outcomeOf(one.wallet.deposit()), await one.wallet.deposit()], ['stale', 2])
  })

  for (const level of ['read committed', 'serializable'])
    test(`store exactly the confirmed calls of two copies under load, with ${level}`, async (t) => {
      const database = await server.database()
      const url = server.url(database)
      await sql(url, `ALTER DATABASE ${database} SET default_transaction_isolation = '${level}'`)
      const sides = [await startHolder(t, storageAt(t, url)), await startHolder(t, storageAt(t, url))]
      const keys = keysOf(5)
      const confirmed = each(keys, 0)
      const loop = async (_: unknown, caller: number) => {
        for (let i = 0; i < 25; i++) {
          const key = keys[(caller + i) % keys.length]
          const outcome = await outcomeOf(sides[caller % 2].wallets.get(key).deposit())
          if (typeof outcome === 'number') confirmed[key] += 1
          else assert.equal(outcome, 'stale')
        }
      }
      await Promise.all(Array.from({ length: 16 }, loop))
      assert.deepEqual(await balancesAt(url), confirmed)
    })

  test('run no alarm that another copy has cancelled', async (t) => {
    const url = await newUrl()
    const direct = storageAt(t, url)
    const cancelled = deferred()
    // However slow the machine is, this copy checks its version only after the other has cancelled.
    const one = await startHolder(t, {
      read: async (kind, keys, withStates) => {
        if (!withStates) await cancelled.promise
        return direct.read(kind, keys, withStates)
      },
      write: (...args) => direct.write(...args),
      async *due() {},
    })
    const other = await startHolder(t, direct, WITHOUT_ALARMS)
    await one.wallet.planBonus(0)
    await other.wallet.cancelBonus()
    cancelled.resolve()
    await one.until('conflicts', 1)
    assert.deepEqual([one.rung, await one.wallet.balance()], [[], 0])
  })

  test("never overwrite an operator's UPDATE or DELETE, and outlast a rewrite of the table", async (t) => {
    const { url, wallets } = await withHolder(t)
    const wallet = wallets.get('user:42')
    await wallet.deposit(-5)
    assert.deepEqual(await sql(url, guideSql('SELECT key')), [{ key: 'user:42', balance: '-5' }])
    await sql(url, guideSql('jsonb_set'))
    assert.deepEqual([await outcomeOf(wallet.deposit()), await wallet.deposit()], ['stale', 1])
    await sql(url, 'VACUUM (FULL, FREEZE) folkmoot_objects')
    await sql(url, 'ALTER TABLE folkmoot_objects ADD id bigserial')
    assert.equal(await wallet.deposit(), 2)
    await sql(url, 'DELETE FROM folkmoot_objects')
    assert.equal(await outcomeOf(wallet.deposit()), 'stale')
    assert.deepEqual(await balancesAt(url), {})
    assert.equal(await wallet.deposit(), 1)
  })

  test('fail only the writes of a row that an operator has locked', async (t) => {
    const { url, wallets, wallet, depositAll } = await withHolder(t)
    await depositAll(['a', 'b'])
    const operator = await open(t, url).begin()
    await operator.query(`UPDATE folkmoot_objects SET state = '{"balance":50}' WHERE key = 'a'`)
    await operator.query(
      `INSERT INTO folkmoot_objects (kind, key, state) VALUES ('wallets', 'c', '{"balance":9}')`,
    )
    assert.deepEqual(await depositAll(['a', 'b', 'c']), ['stale', 2])
    await assert.rejects(wallet.deposit(), /locked/)
    await operator.query('COMMIT')
    assert.deepEqual([await wallet.deposit(), await wallets.get('c').deposit()], [51, 10])
  })

  test('run the alarms that an operator brings forward, of open and closed objects', async (t) => {
    const { url, one, other } = await twoCopies(t)
    await other.wallets.get('closed').planBonus(Date.now() + HOUR_MS)
    await other.stop()
    await one.wallets.get('open').planBonus(Date.now() + HOUR_MS)
    await one.wallets.get('without alarm').deposit()
    await sql(url, 'UPDATE folkmoot_objects SET alarm_at = now()')
    const pending = 'SELECT FROM folkmoot_objects WHERE alarm_at IS NOT NULL'
    await eventually('no alarm is left', async () => (await sql(url, pending)).length === 0)
    assert.deepEqual(await balancesAt(url), { closed: BONUS, open: BONUS, 'without alarm': 1 })
  })

  test('store the changes of background work, and send no part before its state is stored', async (t) => {
    const url = await newUrl()
    const { cluster } = await loggedMember(t)
    const steps = new EventEmitter()
    const wallet = { balance: 0 }
    const wallets = objects(cluster, 'wallets', {
      storage: storageAt(t, url),
      open: () => wallet,
      keep: (state) => state,
      methods: {
        work(state) {
          this.waitUntil(once(steps, 'end').then(() => (state.balance = 10)))
        },
        async *count(state) {
          for (let i = 0; i < 3; i++) yield ++state.balance
        },
      },
    })
    await wallets.get('a').work()
    steps.emit('end')
    await eventually('the work is stored', async () => (await balancesAt(url)).a === 10)
    const operator = await open(t, url).begin()
    await operator.query('LOCK folkmoot_objects')
    const parts = wallets.stream('a').count()
    let hasLeft = false
    const first = parts.next().finally(() => (hasLeft = true))
    await eventually('it waits', async () => (await metricOf(cluster, 'storage-waits')) === 1)
    assert.equal(hasLeft, false)
    await operator.query('COMMIT')
    assert.equal((await first).value, 11)
    for await (const part of parts) assert.ok(Number((await balancesAt(url)).a) >= part)

    wallet.balance = 20
    await cluster.drain()
    assert.deepEqual(await balancesAt(url), { a: 20 })
  })

  test('do not call a stream stale whose call has stored a change', async (t) => {
    const url = await newUrl()
    const { cluster } = await loggedMember(t)
    const steps = new EventEmitter()
    const wallets = objects(cluster, 'wallets', {
      storage: storageAt(t, url),
      initial: { balance: 0 },
      methods: {
        subscribe(wallet) {
          const next = once(steps, 'next')
          wallet.balance -= 1
          return (async function* () {
            await next
            yield --wallet.balance
          })()
        },
      },
    })
    const first = outcomeOf(wallets.stream('a').subscribe().next())
    await eventually('the fee is stored', async () => (await metricOf(cluster, 'writes')) === 1)
    await sql(url, 'UPDATE folkmoot_objects SET state = state')
    steps.emit('next')
    assert.equal(await first, 'unconfirmed')
    assert.deepEqual(await balancesAt(url), { a: -1 })
  })

  test('work behind PgBouncer, from holders that all find no table', async (t) => {
    const database = await server.database()
    const pooler = await server.pooler(database)
    const first = await startHolder(t, storageAt(t, pooler))
    const second = await startHolder(t, storageAt(t, pooler), { seed: first.cluster })
    await Promise.all([first.until('holders', 2), second.until('holders', 2)])
    const keys = keysOf(12)
    for (let round = 1; round <= 10; round++)
      assert.deepEqual(await [first, second][round % 2].depositAll(keys), [round])
    await outcomesOf(keys.map((key) => first.wallets.get(key).planBonus(0)))
    await eventually('the alarms have run', () => first.rung.length + second.rung.length === keys.length)
    assert.deepEqual([await first.stop(), await second.stop()], ['done', 'done'])
    assert.deepEqual(await balancesAt(server.url(database)), each(keys, 10 + BONUS))
  })

  test('fail at once without a right, which doctor names, and need none to create the table', async (t) => {
    const database = await server.database()
    const url = server.url(database)
    await sql(url, `${guideSql('CREATE TABLE')}; CREATE ROLE shop LOGIN`)
    const { wallet, doctor } = await startHolder(
      t,
      storageAt(t, server.url(database, 'shop')),
      WITHOUT_ALARMS,
    )
    await assert.rejects(wallet.deposit(), { reason: 'threw', message: /permission denied/ })
    assert.match(await doctor(), /^problem kind "wallets": .*permission denied/)
    await sql(url, guideSql('GRANT USAGE'))
    assert.equal(await wallet.deposit(), 1)
    assert.match(await doctor(), /^ok /)
  })

  test("are not affected by the application's use of the pool", async (t) => {
    const url = await newUrl()
    const { pool, store } = open(t, url, { max: 1 })
    const { wallet } = await startHolder(t, store.storage)
    await wallet.deposit()
    await pool.query('CREATE SCHEMA tenant; SET search_path = tenant')
    assert.equal(await wallet.deposit(), 2)
    await pool.query('BEGIN')
    assert.equal(await wallet.deposit(), 3)
    assert.deepEqual(await balancesAt(url), { a: 3 })
  })

  test('have doctor name a missing trigger at once, also in a process without calls', async (t) => {
    const url = await newUrl()
    const { doctor } = await startHolder(t, storageAt(t, url), WITHOUT_ALARMS)
    assert.match(await doctor(), /^ok /)
    await sql(url, 'DROP TRIGGER new_version ON folkmoot_objects')
    assert.match(await doctor(), /^problem kind "wallets": The trigger new_version .* is missing/)
  })
})

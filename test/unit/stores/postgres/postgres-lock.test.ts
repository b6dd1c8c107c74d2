/** The lock and `postgres()` in virtual time, with a pool that returns the rows that a test chooses. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, type TestContext, test } from 'node:test'
import { InvalidArgument, InvalidOption } from '../../../../src/errors/errors.ts'
import { Database } from '../../../../src/stores/postgres/database.ts'
import { type PostgresTerm, postgres, StoreRefused, TermOver } from '../../../../src/stores/postgres/index.ts'
import { LeaseTable } from '../../../../src/stores/postgres/lease-table.ts'
import { PostgresLock } from '../../../../src/stores/postgres/postgres-lock.ts'
import { TableName } from '../../../../src/stores/postgres/table-name.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { outcomeOf, VirtualTime } from '../virtual-time.ts'

const PATTERNS = {
  schema: /regclass/,
  take: /SET holder = session/,
  write: /SET data/,
  release: /SET holder = NULL/,
  renewal: /SET expires_at/,
  poll: /WITH asked/,
}
const HOLDING = { session: 'one', token: 7n, version: 0n }
const { signal } = new AbortController()

function setUp(t: TestContext) {
  const time = new VirtualTime(t)
  const updated = [{ place: '1', outcome: 'updated' }]
  const rows: Record<string, object[]> = {
    schema: [{ nspname: 'app' }],
    poll: [],
    take: [{ place: '1', token: '7', version: '0' }],
    write: [{}],
    renewal: updated,
    release: updated,
  }
  const delays: Record<string, number> = {}
  const statements: { kind: string; at: number; values: unknown[] | undefined }[] = []
  const client = {
    async query(text: string, values?: unknown[]) {
      const [kind] = Object.entries(PATTERNS).find(([, pattern]) => pattern.test(text)) ?? ['transaction']
      if (kind in delays) await time.sleep(delays[kind])
      if (kind === 'transaction') return [{}, { rows: [{}] }]
      statements.push({ kind, at: time.elapsed, values })
      return { rows: rows[kind] }
    },
    release: t.mock.fn(),
  }
  const connect = async () => {
    if ('connect' in delays) await time.sleep(delays.connect)
    return client
  }
  const pool = { totalCount: 0, waitingCount: 0, ending: false, connect, on: t.mock.fn() }
  const { logger, lines } = keptLog()
  const table = new LeaseTable(new Database(pool, logger), new TableName('app', 'leases', logger))
  const lockOf = (ttl = 2_900, name = 'job') => new PostgresLock(table, name, ttl)
  return { time, rows, delays, statements, client, pool, lines, lockOf, store: postgres(pool, { logger }) }
}

test('takes, renews, writes and releases with its exact ttl, and leaves no timer', async (t) => {
  const { time, statements, pool, lockOf } = setUp(t)
  const lock = lockOf()
  assert.notEqual(await lock.open(), await lock.open())
  assert.deepEqual(await time.settled(lock.take('one')), HOLDING)
  assert.equal(await time.settled(lock.renew('one')), 'renewed')
  assert.deepEqual(await lock.write(HOLDING, { a: null }), { ...HOLDING, version: 1n })
  await time.settled(lock.close('one'))
  assert.deepEqual(
    statements.map(({ kind, at }) => `${kind} ${at}`),
    ['take 5', 'renewal 55', 'write 55', 'release 60'],
  )
  assert.deepEqual(statements[2].values, [['job'], ['one'], [2_900], '1', '{"a":null}'])
  assert.equal(time.timerCount, 0)
  assert.equal(pool.on.mock.callCount(), 1, 'a pool gets one listener for its errors')
})

test('has lost the lock if a statement finds no row', async (t) => {
  const { time, rows, lockOf } = setUp(t)
  Object.assign(rows, { renewal: [], write: [] })
  assert.equal(await time.settled(lockOf().renew('one')), 'ended')
  assert.equal(await lockOf().write(HOLDING, { a: '1' }), 'over')
})

test('polls at each half second, and at once unless the lock was just withheld', async (t) => {
  const { time, rows, statements, lockOf } = setUp(t)
  const lock = lockOf()
  Object.assign(rows, { poll: [{ place: '1' }], take: [] })
  time.start(700, () => rows.poll.pop())
  await time.settled(lock.whenFree(signal))
  assert.equal(await time.settled(lock.take('one')), 'held')
  await time.settled(lock.whenFree(signal))
  assert.deepEqual(
    statements.map(({ at }) => at),
    [5, 505, 1_005, 1_010, 1_505],
  )
})

for (const [silent, ttls, message] of [
  ['connect', [2_900, 60_000], /no connection within 966 ms/],
  ['take', [60_000], /no response within 10000 ms/],
] as const)
  test(`fails with ${message}, and logs the outage and its end`, async (t) => {
    const { time, delays, lines, lockOf } = setUp(t)
    delays[silent] = 100_000
    await assert.rejects(
      time.settled(Promise.any(ttls.map((ttl) => lockOf(ttl).take('one')))),
      AggregateError,
    )
    assert.match(lines.join(), message)
    delete delays[silent]
    await time.settled(lockOf().take('one'))
    assert.equal(lines.at(-1), 'PostgreSQL is available again')
  })

for (const silent of ['connect', 'schema', 'poll'])
  test(`gives up at its signal while ${silent} is silent`, async (t) => {
    const { time, delays, lines, store } = setUp(t)
    delays[silent] = 100_000
    const stop = new AbortController()
    const led = outcomeOf(store.lead('job', () => undefined, { signal: stop.signal }))
    await time.advance(100)
    stop.abort('enough')
    await time.advance(0)
    assert.equal(led.result, 'enough')
    assert.equal(time.timerCount, 1, 'only the pool has a timer')
    assert.deepEqual(lines, [])
  })

test('does not count the wait for a connection against a term', async (t) => {
  const { time, delays, statements, store } = setUp(t)
  Object.assign(delays, { connect: 3_000, transaction: 2_000, take: 2_500 })
  await time.settled(store.lead('job', ({ check }) => check()))
  assert.equal(statements.filter(({ kind }) => kind === 'take').length, 1)
})

test('is refused once the pool has ended', async (t) => {
  const { time, pool, store } = setUp(t)
  Object.assign(pool, { ending: true, connect: () => Promise.reject(new Error('it has ended')) })
  await assert.rejects(time.settled(store.lead('job', () => undefined)), {
    name: StoreRefused.name,
    detail: 'it has ended',
  })
})

for (const kind of ['poll', 'release'])
  test(`warns of a table in another schema that a ${kind} finds`, async (t) => {
    const { time, rows, lines, store } = setUp(t)
    t.mock.method(process, 'emitWarning', () => undefined)
    rows[kind] = [{ namesake: 'other' }]
    await time.settled(store.lead('job', () => undefined))
    assert.match(lines.join(), /uses "app"."folkmoot_leases", but the database also has "other"/)
  })

test('disposal releases the locks, and rejects later calls', async (t) => {
  const { time, statements, store } = setUp(t)
  void store.lead('job', (term) => once(term.signal, 'abort'))
  await time.advance(100)
  await time.settled(store[Symbol.asyncDispose]())
  assert.equal(statements.at(-1)?.kind, 'release')
  await assert.rejects(time.settled(store.lead('job', () => undefined)), /it has been disposed/)
})

test('rejects invalid arguments', (t) => {
  const { pool, lockOf } = setUp(t)
  const call =
    (...given: unknown[]) =>
    () =>
      Reflect.apply(postgres, undefined, given)
  for (const invalid of [
    call(),
    call({ totalCount: 0 }),
    call({ connect: pool.connect }),
    call(pool, { name: 'a' }),
    () => lockOf(2_000, 'a\0'),
  ])
    assert.throws(invalid, InvalidArgument)
  for (const option of ['table', 'schema']) {
    postgres(pool, { [option]: 'x'.repeat(63) })
    for (const name of ['', 'a\0', 'é'.repeat(32), 5])
      assert.throws(call(pool, { [option]: name }), InvalidOption)
  }
})

describe('fence()', () => {
  const failure = (code: string, routine = '') => Object.assign(new Error('it failed'), { code, routine })
  const returning = (result: unknown) => ({ query: async () => result })
  const failingAt = (word: string, error: Error) => ({
    query: async (text: string) => (text.startsWith(word) ? Promise.reject(error) : []),
  })

  async function startTerm(t: TestContext): Promise<{ term: PostgresTerm; time: VirtualTime }> {
    const { time, store } = setUp(t)
    const started = new Promise<PostgresTerm>((resolve) => {
      void store.lead('job', (term) => {
        resolve(term)
        return new Promise(() => undefined)
      })
    })
    return { term: await time.settled(started), time }
  }

  test("passes with the rows of any library, and listens for the client's errors", async (t) => {
    const { term } = await startTerm(t)
    const on = t.mock.fn()
    for (const result of [[{ fence: 'held' }], { rows: [{ fence: 'held' }] }])
      await term.fence({ ...returning(result), on })
    assert.equal(on.mock.callCount(), 2)
  })

  for (const [what, client, error] of [
    ['a changed token', returning([{ fence: 'lost' }]), TermOver],
    [
      'a row that has changed since the snapshot',
      failingAt('SELECT', failure('40001', 'ExecLockRows')),
      TermOver,
    ],
    ['another conflict', failingAt('SELECT', failure('40001')), /it failed/],
    ['another error of the row', failingAt('SELECT', failure('55P03', 'ExecLockRows')), /it failed/],
    ['a missing permission', failingAt('LOCK', failure('42501')), /it failed/],
    ['no transaction', failingAt('LOCK', failure('25P01')), /in a transaction/],
    ['a pool', { ...returning([]), totalCount: 1 }, /in a transaction/],
    ['no client', {}, /in a transaction/],
    ['no rows', returning(1), /array of rows/],
  ] as const)
    test(`rejects with ${what}`, async (t) => {
      const { term } = await startTerm(t)
      await assert.rejects(term.fence(Object(client)), error)
      assert.equal(term.signal.aborted, error === TermOver)
    })

  test('reports the end of the term instead of its consequences, and then sends nothing', async (t) => {
    const { term, time } = await startTerm(t)
    const query = t.mock.fn(async () => {
      time.elapsed += 10_000
      throw new Error('the connection was closed')
    })
    for (let n = 0; n < 2; n++) await assert.rejects(term.fence({ query }), TermOver)
    assert.equal(query.mock.callCount(), 1)
  })
})

test('a statement may take a third of the ttl, and at most 10 s', async () => {
  const timeouts: number[] = []
  const table = { renew: async ({ timeout }: { timeout: number }) => timeouts.push(timeout) }
  for (const ttl of [3_000, 60_000]) await new PostgresLock(Object(table), 'job', ttl).renew('one')
  assert.deepEqual(timeouts, [1_000, 10_000])
})

/** The transaction of a statement, and which errors of PostgreSQL are worth a retry. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StoreRefused, StoreUnavailable } from '../../../../src/errors/stores.ts'
import { Database, isValueRefusal } from '../../../../src/stores/postgres/database.ts'

const STATEMENT = { purpose: 'a test', text: 'SELECT', values: [], timeout: 60_000, create: 'CREATE' }
const SILENT_LOGGER = { debug() {}, info() {}, warn() {}, error() {} }

const failure = (code: string, message = 'it failed', routine = '') =>
  Object.assign(new Error(message), { code, routine })

/** `errors` has, for the first word of a statement, the errors of its first runs. */
function databaseWith(errors: Record<string, Error[]> = {}, { isInTransaction = false } = {}) {
  const calls: string[] = []
  const client = {
    async query(text: string) {
      const [word] = text.split(' ')
      calls.push(word)
      const error = errors[word]?.shift()
      if (error !== undefined) throw error
      return word === 'BEGIN' ? [{}, { rows: isInTransaction ? [] : [{}] }] : { rows: ['a row'] }
    },
    release: (destroy?: boolean) => void calls.push(destroy ? 'destroy' : 'release'),
  }
  const pool = { totalCount: 1, waitingCount: 0, connect: async () => client, on: () => undefined }
  const database = new Database(pool, SILENT_LOGGER)
  return { calls, ask: () => database.ask(STATEMENT) }
}

test('runs a statement in a transaction of its own', async () => {
  const { calls, ask } = databaseWith()
  assert.deepEqual(await ask(), ['a row'])
  assert.deepEqual(calls, ['BEGIN', 'SELECT', 'COMMIT', 'release'])
})

test('closes a connection on which the application has left a transaction open', async () => {
  const { calls, ask } = databaseWith({}, { isInTransaction: true })
  await assert.rejects(ask(), { name: 'StoreUnavailable', message: /open transaction/ })
  assert.deepEqual(calls, ['BEGIN', 'destroy'])
})

test('creates a missing table, also if another process creates it at the same time', async () => {
  for (const CREATE of [[], [failure('23505')], [failure('42P07')], [failure('42710')]]) {
    const { calls, ask } = databaseWith({ SELECT: [failure('42P01')], CREATE })
    assert.deepEqual(await ask(), ['a row'])
    assert.deepEqual(
      calls.filter((call) => call in { SELECT: 1, CREATE: 1 }),
      ['SELECT', 'CREATE', 'SELECT'],
    )
  }
})

test('reports why a missing table cannot be created', async () => {
  const { ask } = databaseWith({
    SELECT: [failure('42P01')],
    CREATE: [failure('42501', 'permission denied')],
  })
  await assert.rejects(ask(), { name: 'StoreRefused', message: /permission denied \(42501\)/ })
})

for (const [what, error, kind] of [
  ['a wrong password', failure('28P01'), 'refusal'],
  ['a missing permission', failure('42501'), 'refusal'],
  ['an unknown database of PgBouncer', failure('08P01', 'no such database: shop'), 'refusal'],
  ['a server without TLS', new Error('The server does not support SSL connections'), 'refusal'],
  ['a violated constraint', failure('23514'), 'refusal of a value'],
  ['a row that a policy forbids', failure('42501', 'new row', 'ExecWithCheckOptions'), 'refusal of a value'],
  ['a shutdown of the server', failure('57P01'), 'outage'],
  ['a timeout of PgBouncer', failure('08P01', 'query_wait_timeout'), 'outage'],
  ['the protection against wraparound', failure('54000', 'to avoid wraparound data loss'), 'outage'],
] as const)
  test(`treats ${what} as ${kind === 'outage' ? 'an' : 'a'} ${kind}`, async () => {
    const { calls, ask } = databaseWith({ SELECT: [error] })
    const rejection = await ask().catch((reason: unknown) => reason)
    assert.ok(rejection instanceof (kind === 'outage' ? StoreUnavailable : StoreRefused), String(rejection))
    assert.equal(isValueRefusal(rejection), kind === 'refusal of a value')
    assert.deepEqual(calls, ['BEGIN', 'SELECT', 'destroy'])
  })

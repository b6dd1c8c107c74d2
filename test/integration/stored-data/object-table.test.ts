/** `objects.sql` is a dump of the table that commit d3605aa1 has written. Never edit it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { decode } from '../../../src/objects/values/decoding.ts'
import { checkout } from '../../support/checkout.ts'
import { change, dueKeys, statesOf, store } from '../../support/objects/storage-contract.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'

const DUMP = join(checkout, 'test/integration/stored-data/d3605aa1/objects.sql')
const PLAYER = { name: '민수' }
const GAME = {
  startedAt: new Date('2026-01-01'),
  scores: new Map([['민수', 10n]]),
  tags: new Set(['a']),
  'a.b': undefined,
  limit: Number.POSITIVE_INFINITY,
  buffer: Buffer.from([1, 2]),
  bytes: new Uint8Array([3]),
  players: [PLAYER],
  current: PLAYER,
}
const ROWS: [kind: string, key: string, state: unknown, alarm?: number][] = [
  ['wallets', 'user:42', { balance: 5, note: 'a "quote", a \\ and a \0', history: [1.5, null, true] }],
  ['경매', '서울 😀', { top: 700, bidder: '수요일' }, Date.parse('2026-01-01T12:00:00.123Z')],
  ['games', 'typed', GAME],
  ['games', 'map', new Map([[1, new Date(0)]])],
  ['documents', '문서', Buffer.from([0, 30, 255])],
]

test('opens and changes each row of a stored table of objects', { skip: WITHOUT_POSTGRES }, async (t) => {
  const url = (await PostgresServer.start(t)).url()
  // The lines with a backslash are commands of psql.
  await sql(url, readFileSync(DUMP, 'utf8').replace(/^\\.*/gm, ''))
  assert.equal((await sql(url, 'SELECT FROM folkmoot_objects')).length, ROWS.length)

  const pool = new pg.Pool({ connectionString: url })
  const { storage } = postgres(pool)
  try {
    const kinds = [...new Set(ROWS.map(([kind]) => kind))]
    assert.deepEqual(await dueKeys(storage, kinds), [{ kind: '경매', key: '서울 😀' }])
    for (const [kind, key, state, alarm] of ROWS) {
      const [row] = await storage.read(kind, [key], true)
      assert.ok(row !== undefined && !(row instanceof Error))
      const stored = typeof row.state === 'string' ? decode(row.state) : row.state
      assert.deepEqual([stored, row.alarm], [state, alarm])
      if (state === GAME) assert.equal(Object(stored).current, Object(stored).players[0])
      await store(storage, kind, change(key, row.version, '"changed"'))
      assert.deepEqual(await statesOf(storage, kind, key), ['"changed"'])
    }
    assert.equal(storage.problem, undefined)
  } finally {
    await pool.end()
  }
})

/** States with NUL or half of an emoji, as objects and SQL see them. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { before, describe, type TestContext, test } from 'node:test'
import { type ObjectStorage, objects } from 'folkmoot/objects'
import { tolerantMember } from '../../../support/members.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { guideSql, openStorage } from './storages.ts'

const NOTES = [
  'Happy birthday, Ada🎉'.slice(0, 20),
  '🎉'.slice(1),
  'a\0\0b \\\0 \\u0000 \\\\\ud800',
  'a literal [folkmoot:u0000]',
]
/** The key of a property is also in the column `types`. */
const notesOf = (note: string) => ({ text: note, [note]: new Date(5) })

async function walletsOn(t: TestContext, storage: ObjectStorage) {
  const initial: { balance: number; notes: unknown } = { balance: -5, notes: null }
  return objects(await tolerantMember(t, { nodeName: randomUUID(), leavePropagateDelay: 10 }), 'wallets', {
    storage,
    initial,
    methods: {
      annotate: (wallet, notes: unknown) => void Object.assign(wallet, { notes }),
      read: (wallet) => wallet,
    },
  })
}

describe('a text that PostgreSQL cannot hold', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  for (const encoding of ['UTF8', 'LATIN1'])
    test(`breaks no query, index or correction, and stays exact, in ${encoding}`, async (t) => {
      const url = server.url(await server.database(`ENCODING ${encoding} TEMPLATE template0`))
      const { storage } = openStorage(t, url, {}, { schema: 'folkmoot' })
      const first = await walletsOn(t, storage)
      await first.get('plain').annotate('é')
      await sql(url, `CREATE INDEX ON folkmoot.folkmoot_objects ((state ->> 'balance'))`)
      for (const [i, note] of NOTES.entries()) await first.get(`user:${42 + i}`).annotate(notesOf(note))
      assert.equal((await sql(url, guideSql('SELECT key', 'folkmoot'))).length, NOTES.length + 1)
      await sql(url, guideSql('jsonb_set', 'folkmoot'))
      await sql(url, 'UPDATE folkmoot.folkmoot_objects SET state = state::jsonb, types = types::jsonb')

      const second = await walletsOn(t, storage)
      for (const [i, note] of NOTES.entries())
        assert.deepEqual(await second.get(`user:${42 + i}`).read(), {
          balance: i === 0 ? 0 : -5,
          notes: notesOf(note),
        })
    })

  test('opens unchanged from a row of 3.0.0, also after the repair of the guide', async (t) => {
    const url = server.url(await server.database())
    const { pool, storage } = openStorage(t, url, {}, { schema: 'folkmoot' })
    await storage.read('wallets', ['민수'], false)
    const state = { balance: -1, notes: [...NOTES.slice(0, 3), '한 \ufdd00000 \ufdd0fdd0 \ufffd [folkmoot]'] }
    const insert = `INSERT INTO folkmoot.folkmoot_objects (kind, key, state) VALUES ('wallets', '민수', $1)`
    await pool.query(insert, [JSON.stringify(state)])
    await assert.rejects(sql(url, guideSql('SELECT key', 'folkmoot')), { code: /^22P0[25]$/ })
    const [row] = await storage.read('wallets', ['민수'], true)
    assert.equal(Object(row).state, JSON.stringify(state))

    await sql(url, guideSql('regexp_replace', 'folkmoot'))
    assert.deepEqual(await sql(url, guideSql('SELECT key', 'folkmoot')), [{ key: '민수', balance: '-1' }])
    assert.deepEqual(await (await walletsOn(t, storage)).get('민수').read(), state)
  })
})

/** The list and the trigger of docs/guide/object-recipes.md on PostgreSQL. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { programFolder } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { blockWith } from './pages.ts'
import { writeRecipes } from './programs.ts'

const PAGE = 'docs/guide/object-recipes.md'
const folder = programFolder()
writeRecipes('object-recipes.md', folder)
const { accountsOf, listAccounts } = await import(pathToFileURL(join(folder, 'accounts.mjs')).href)

test('the accounts', { skip: WITHOUT_POSTGRES }, async (t) => {
  const cluster = await tolerantMember(t, { threads: 'none' })
  const url = (await PostgresServer.start(t)).url()
  const [storagePool, pool] = [url, url].map((connectionString) => new pg.Pool({ connectionString }))
  pool.on('error', () => undefined)
  t.after(() => Promise.all([storagePool.end(), pool.end()]))
  const { storage } = postgres(storagePool, { schema: 'folkmoot' })
  const accounts = accountsOf(cluster, storage)
  const others = objects(cluster, 'others', {
    storage,
    initial: {},
    methods: { update: (state, changes: object) => Object.assign(state, changes) },
  })
  const emails = async () =>
    (await sql(url, 'SELECT account, email FROM emails ORDER BY account')).map((row) => Object.values(row))

  await accounts.get('nobody').update({})
  for (const text of ['CREATE INDEX accounts_by_plan', 'CREATE TRIGGER copy_email'])
    await sql(url, blockWith(PAGE, text))

  await t.test('are listed in pages, without other kinds and unchanged keys', async () => {
    await others.get('ada').update({ plan: 'paid', email: 'ada@example.org' })
    for (const key of ['민지', 'bob', 'ada'])
      await accounts.get(key).update({ plan: 'paid', email: `${key}@example.org` })
    await accounts.get('eve').update({ plan: 'trial' })

    assert.deepEqual(await listAccounts(pool, 'paid', { limit: 2 }), [
      { key: 'ada', email: 'ada@example.org' },
      { key: 'bob', email: 'bob@example.org' },
    ])
    assert.deepEqual(await listAccounts(pool, 'paid', { after: 'bob' }), [
      { key: '민지', email: '민지@example.org' },
    ])
    assert.deepEqual(await listAccounts(pool, 'trial'), [{ key: 'eve', email: null }])
    assert.deepEqual(await listAccounts(pool, 'free'), [])
  })

  await t.test('have a row that follows each change and deletion', async () => {
    await accounts.get('ada').update({ email: 'new@example.org' })
    await accounts.get('bob').remove()
    await others.get('ada').update({ email: 'other@example.org' })
    assert.deepEqual(await emails(), [
      ['ada', 'new@example.org'],
      ['민지', '민지@example.org'],
    ])
  })

  await t.test('cannot take the address of another, while other calls of the batch succeed', async () => {
    const [refused, ...accepted] = [
      accounts.get('ada').update({ plan: 'gold', email: '민지@example.org' }),
      accounts.get('bob').update({ email: 'bob@example.org' }),
      accounts.get('eve').update({ email: 'ada@example.org' }),
    ]
    await Promise.all([
      assert.rejects(refused, (error) => Object(error).cause.data.sqlState === '23505'),
      ...accepted,
    ])
    assert.deepEqual(await accounts.get('ada').update({}), { plan: 'paid', email: 'new@example.org' })
    assert.deepEqual(await emails(), [
      ['ada', 'new@example.org'],
      ['bob', 'bob@example.org'],
      ['eve', 'ada@example.org'],
      ['민지', '민지@example.org'],
    ])
  })
})

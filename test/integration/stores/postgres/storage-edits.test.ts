/** What objects see after an operator's statements, and what a caller sees of a constraint. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { before, describe, type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { tolerantMember } from '../../../support/members.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { guideSql, openStorage } from './storages.ts'

interface Wallet {
  cents: number
  coupon?: number
  todo?: { card?: boolean; invite: boolean }
  note?: string
  at?: Date
}

const INITIAL: Wallet = {
  cents: 0,
  coupon: 10,
  todo: { card: true, invite: true },
  note: '',
  at: new Date(0),
}
const NOTE = '민수 \0 \ud83c'
/** A second run would show in the amount. */
const MIGRATION = {
  id: 'cents',
  from: INITIAL,
  to: (old: Wallet): Wallet => ({ ...old, cents: old.cents * 100 }),
}
const METHODS = {
  spend(wallet: Wallet): void {
    Object.assign(wallet, { cents: 5, note: NOTE })
    delete wallet.coupon
  },
  read: (wallet: Wallet) => wallet,
}
const REPLACEMENT = guideSql("- 'values' - 'types'", 'folkmoot')
const TIME = '1970-01-01T00:00:00.005Z'

const update = (change: string) => `UPDATE folkmoot.folkmoot_objects SET ${change} WHERE key = 'ada'`

/** By key: a statement for the key `ada`, and the state that results from it. */
function editsOf(spent: Wallet): Record<string, [statement: string, state: unknown]> {
  return {
    corrected: [update(`state = jsonb_set(state::jsonb, '{cents}', '7')::json`), { ...spent, cents: 7 }],
    reordered: [update('state = state::jsonb, types = types::jsonb'), spent],
    reduced: [update(`state = state::jsonb #- '{todo,card}'`), { ...spent, todo: { invite: true } }],
    replaced: [REPLACEMENT, { cents: 700 }],
    'replaced, without its types': [REPLACEMENT.replace('700', `7, "at": "${TIME}"`), { cents: 7, at: TIME }],
    'replaced, with its types': [
      update(`state = '{"cents": 7, "at": "${TIME}"}'`),
      { cents: 7, at: new Date(5) },
    ],
  }
}

const memberOf = (t: TestContext) => tolerantMember(t, { nodeName: randomUUID(), leavePropagateDelay: 10 })

describe('an operator', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  async function emptyDatabase(t: TestContext) {
    const url = server.url(await server.database())
    const { storage } = openStorage(t, url, {}, { schema: 'folkmoot' })
    /** Each release is a cluster of its own, and so loads each state. */
    const release = async (isMigrated: boolean) => {
      const [cluster, options] = [await memberOf(t), { storage, initial: INITIAL, methods: METHODS }]
      return isMigrated
        ? objects(cluster, 'wallets', { ...options, migrations: [MIGRATION] })
        : objects(cluster, 'wallets', options)
    }
    return { url, storage, release }
  }

  for (const isMigrated of [false, true])
    test(`edits states ${isMigrated ? 'after a migration, which does not run again' : 'without migrations'}, and nothing deleted returns`, async (t) => {
      const { url, release } = await emptyDatabase(t)
      const { coupon: _, ...spent } = { ...INITIAL, cents: isMigrated ? 500 : 5, note: NOTE }
      const edits = Object.entries(editsOf(spent))
      const [first, second] = [await release(false), await release(isMigrated)]
      for (const [key, [statement]] of edits) {
        await first.get(key).spend()
        assert.deepEqual(await second.get(key).read(), spent)
        await sql(url, statement.replace("'ada'", `'${key}'`))
      }
      const third = await release(isMigrated)
      for (const [key, [, state]] of edits) assert.deepEqual(await third.get(key).read(), state, key)
    })

  test('inserts a row, which counts as the oldest shape', async (t) => {
    const { url, release } = await emptyDatabase(t)
    await sql(url, guideSql('CREATE TABLE', 'folkmoot'))
    await sql(
      url,
      `INSERT INTO folkmoot.folkmoot_objects (kind, key, state) VALUES ('wallets', '민수', '{"cents":7}')`,
    )
    assert.deepEqual(await (await release(true)).get('민수').read(), { ...INITIAL, cents: 700 })
  })

  test('adds a constraint, whose SQLSTATE the caller sees', async (t) => {
    const { url, storage } = await emptyDatabase(t)
    await sql(url, guideSql('CREATE TABLE', 'folkmoot') + guideSql('CREATE UNIQUE INDEX', 'folkmoot'))
    const users = objects(await memberOf(t), 'users', {
      storage,
      initial: { email: '' },
      methods: { register: (user, email: string) => (user.email = email), email: (user) => user.email },
    })
    await users.get('민수').register('a@example.com')
    await assert.rejects(users.get('ada').register('a@example.com'), (error) => {
      assert.equal(Object(error).cause?.data?.sqlState, '23505')
      return true
    })
    assert.equal(await users.get('ada').email(), '')
  })
})

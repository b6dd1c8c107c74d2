/** What the guides teach an operator about the stored states of former releases, on PostgreSQL. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { before, describe, type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { addressOf, programFolder } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { guideSql } from '../stores/postgres/storages.ts'
import { open } from '../stores/postgres/stores.ts'
import { Program, writeRecipes } from './programs.ts'

type Data = ReturnType<typeof JSON.parse>

const TABLE = 'folkmoot.folkmoot_objects'
const folder = programFolder()
writeRecipes('object-recipes.md', folder)
const { visitKeys } = await import(pathToFileURL(join(folder, 'visit.mjs')).href)

const methods = {
  read: (wallet: Data): unknown => wallet,
  set: (wallet: Data, values: object): unknown => Object.assign(wallet, values),
}
const rename = (from: string, to: string, factor = 1) => ({
  id: to,
  from: { [from]: 0 },
  to: ({ [from]: amount, ...rest }: Data) => ({ ...rest, [to]: amount * factor }),
})
const CENTS = rename('euros', 'cents', 100)
const BALANCE = rename('cents', 'balance')

describe('on PostgreSQL', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  /** `deploy()` replaces the only holder. */
  async function start(t: TestContext) {
    const database = await server.database()
    const url = server.url(database)
    let holder: Cluster | undefined
    t.after(() => holder?.shutdown())
    const { pool, store } = open(t, url, {}, { schema: 'folkmoot' })
    async function deploy(initial: object, migrations: Data[] = [], more = {}) {
      await holder?.shutdown()
      holder = await tolerantMember(t)
      const wallets = objects(holder, 'wallets', {
        storage: store.storage,
        initial,
        migrations,
        methods,
        ...more,
      })
      return { wallets, address: addressOf(holder) }
    }
    return { database, url, pool, deploy }
  }

  test('a visit of every key migrates each row, and sets its new alarm without running it', async (t) => {
    const { url, pool, deploy } = await start(t)
    const expiresAt = Date.now() + 365 * 86_400_000
    const keys = Array.from({ length: 250 }, (_, i) => `지갑 ${i}`)
    const first = await deploy({ euros: 0 })
    await Promise.all(keys.map((key) => first.wallets.get(key).set({ euros: 7, expiresAt })))
    await sql(
      url,
      `INSERT INTO ${TABLE} (kind, key, state) VALUES ('wallets', '지갑 1!', '{"cents": 5}'), ('others', 'a', '{}')`,
    )
    async function visit({ wallets }: typeof first): Promise<void> {
      const visited: string[] = []
      const errors = await visitKeys(
        pool,
        'wallets',
        (key: string) => visited.push(key) && wallets.get(key).read(),
      )
      assert.deepEqual([...errors.keys()], ['지갑 1!'])
      assert.deepEqual(visited, [...keys, '지갑 1!'].sort())
    }
    const count = async (where: string) =>
      (await sql(url, `SELECT count(*)::int FROM ${TABLE} WHERE ${where}`))[0].count

    await visit(await deploy({ cents: 0 }, [CENTS]))
    assert.equal(await count("state ->> 'cents' = '700'"), keys.length)

    const alarms = {
      alarmAt: (wallet: Data) => (wallet.cents > 0 ? wallet.expiresAt : undefined),
      alarm: (wallet: Data) => Object.assign(wallet, { cents: 0 }),
    }
    await visit(await deploy({ cents: 0 }, [CENTS], alarms))
    assert.equal(
      await count("state ->> 'cents' = '700' AND alarm_at > now() + interval '364 days'"),
      keys.length,
    )
  })

  test('the script calls a key in its present shape, and fails with the error of a call', async (t) => {
    const { deploy } = await start(t)
    await (await deploy({ euros: 0 })).wallets.get('민지').set({ euros: 7 })
    const { address } = await deploy({ cents: 0 }, [CENTS])
    async function call(...args: string[]) {
      const program = new Program(t, join(folder, 'call.mjs'), address, 'wallets', '민지', ...args)
      const [status] = await once(program.child, 'close')
      return { status, output: program.output }
    }
    assert.deepEqual(await call('set', '{"plan": "유료"}'), {
      status: 0,
      output: "{ cents: 700, plan: '유료' }\n",
    })
    const { status, output } = await call('raed')
    assert.equal(status, 1)
    assert.match(output, /raed/)
  })

  test('one key returns from an older backup, also after its deletion, and the others stay', async (t) => {
    const { database, url, deploy } = await start(t)
    const others = { note: "민지's \\ \0", at: new Date(5) }
    const first = await deploy({ cents: 0 }, [CENTS])
    for (const key of ['ada', 'bob']) await first.wallets.get(key).set({ cents: 700, ...others })
    const backup = await server.database()
    await server.run('pg_dump', database, '--format', 'custom', '--file', 'backup.dump')
    await server.run('pg_restore', backup, 'backup.dump')
    const [{ statement }] = await sql(server.url(backup), guideSql('SELECT format(', 'folkmoot'))

    const { wallets } = await deploy({ balance: 0 }, [CENTS, BALANCE], { idempotent: ['read'] })
    for (const key of ['ada', 'bob']) await wallets.get(key).set({ balance: 1 })
    for (const before of ['', `DELETE FROM ${TABLE} WHERE key = 'ada';`]) {
      await sql(url, `${before} ${statement}`)
      assert.deepEqual(await wallets.get('ada').read(), { balance: 700, ...others })
    }
    assert.deepEqual(await wallets.get('bob').read(), { balance: 1, ...others })
  })

  test('rows that have passed a wrong list work again when their place is recorded', async (t) => {
    const { url, deploy } = await start(t)
    await (await deploy({ cents: 0 }, [CENTS])).wallets.get('old').set({ cents: 700 })
    await (await deploy({ balance: 0 }, [BALANCE])).wallets.get('new').set({ balance: 5, at: new Date(5) })
    const { wallets } = await deploy({ balance: 0 }, [CENTS, BALANCE])
    await assert.rejects(wallets.get('new').read(), /passed "balance" as migrations\[0\]/)
    await sql(url, guideSql("- 'ids'", 'folkmoot'))
    assert.deepEqual(await wallets.get('new').read(), { balance: 5, at: new Date(5) })
    assert.deepEqual(await wallets.get('old').read(), { balance: 700 })
  })

  test('the rows of two branches and the dormant ones all end with both migrations', async (t) => {
    const { url, deploy } = await start(t)
    const change = (id: string, next: (n: number) => number) => ({
      id,
      from: { n: 0 },
      to: (old: Data) => ({ n: next(old.n) }),
    })
    const [times, bonus] = [change('times', (n) => n * 100), change('bonus', (n) => n + 1)]
    const keys = ['main', 'hotfix', 'dormant']
    const first = await deploy({ n: 0 })
    for (const key of keys) await first.wallets.get(key).set({ n: 7 })
    await (await deploy({ n: 0 }, [times])).wallets.get('main').read()
    await (await deploy({ n: 0 }, [bonus])).wallets.get('hotfix').read()
    const { wallets } = await deploy({ n: 0 }, [
      times,
      change('inverse', (n) => n / 100),
      bonus,
      { ...times, id: 'again' },
    ])
    await sql(url, guideSql("- 'ids'", 'folkmoot').replace('balance', 'bonus').replace('2', '3'))
    for (const key of keys) assert.deepEqual(await wallets.get(key).read(), { n: 800 }, key)
  })

  test('a row in the present shape opens if it is inserted with the number of migrations', async (t) => {
    const { url, deploy } = await start(t)
    const { wallets } = await deploy({ balance: 0 }, [CENTS, BALANCE])
    await wallets.get('other').set({ balance: 1 })
    await sql(
      url,
      `INSERT INTO ${TABLE} (kind, key, state, types) VALUES ('wallets', 'ada', '{"balance": 700}', '{"migrations": 2}')`,
    )
    assert.deepEqual(await wallets.get('ada').read(), { balance: 700 })
  })
})

/** What a call reports if PostgreSQL refuses its load or its write. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { PATIENT } from '../instance.ts'
import { loggedMember, startHolder, storageAt, WITHOUT_ALARMS } from './wallets.ts'

describe('stored objects', { skip: WITHOUT_POSTGRES, concurrency: 2 }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
    await sql(server.url(), 'CREATE ROLE shop LOGIN')
  })

  /** `set` is declared as idempotent. The storage has the role `shop`, and `url` that of an operator. */
  async function startWallets(t: TestContext) {
    const database = await server.database('OWNER shop')
    const runs: string[] = []
    const { cluster } = await loggedMember(t)
    const wallets = objects(cluster, 'wallets', {
      storage: storageAt(t, server.url(database, 'shop')),
      initial: { balance: 0 },
      methods: {
        set(wallet, balance: number) {
          runs.push(this.key)
          wallet.balance = balance
        },
        balance: ({ balance }) => balance,
      },
      idempotent: ['set'],
    })
    await wallets.get('first', PATIENT).set(1)
    runs.length = 0
    return { wallets, runs, url: server.url(database) }
  }

  test('report a call whose key cannot be loaded as one that has not run', async (t) => {
    const { wallets, runs } = await startWallets(t)
    const refused = { code: 'ERR_REQUEST_FAILED', mayHaveRun: false, message: /wallets.*set|set.*wallets/ }
    await Promise.all([
      assert.rejects(wallets.get('지갑\0', PATIENT).set(5), refused),
      wallets.get('지갑', PATIENT).set(5),
    ])
    assert.deepEqual(runs, ['지갑'])
  })

  test('report a call whose table cannot be read as one that has not run', async (t) => {
    const { wallets, runs, url } = await startWallets(t)
    await sql(url, 'REVOKE SELECT ON folkmoot_objects FROM shop')
    await assert.rejects(wallets.get('지갑').set(5), { mayHaveRun: false, message: /permission denied/ })
    assert.deepEqual(runs, [])
  })

  test('do not blame the key for a refused login', async (t) => {
    const { wallet } = await startHolder(t, storageAt(t, server.url('postgres', 'unknown')), WITHOUT_ALARMS)
    await assert.rejects(wallet.deposit(), ({ mayHaveRun, message }) => {
      assert.equal(mayHaveRun, false)
      assert.match(message, /role "unknown" does not exist/)
      assert.doesNotMatch(message, /this key/)
      return true
    })
  })

  test('repeat no declared call that a constraint refuses, and report its SQLSTATE', async (t) => {
    const { wallets, runs, url } = await startWallets(t)
    await sql(url, "ALTER TABLE folkmoot_objects ADD CHECK ((state ->> 'balance')::int >= 0)")
    const wallet = wallets.get('지갑', PATIENT)
    await wallet.set(5)
    await assert.rejects(wallet.set(-1), ({ cause }) => {
      assert.equal(cause.data.sqlState, '23514')
      return true
    })
    assert.equal(await wallet.balance(), 5)
    assert.deepEqual(runs, ['지갑', '지갑'])
  })
})

/** `82ce40d4/objects.sql` is a dump of the table of 4.0.0. Never edit it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { LARGE_STATES, WALLET_IDS } from './identified-states.ts'
import { inNewMember, PATIENT, restoreDump } from './object-dump.ts'
import { ODD_TEXTS, WALLET_STEPS } from './outlined-states.ts'
import { testShapes, testTypes } from './table-checks.ts'
import { STATES } from './typed-states.ts'

test('the table of objects that 4.0.0 has written', { skip: WITHOUT_POSTGRES }, async (t) => {
  const url = await restoreDump(t, '82ce40d4')

  await t.test('has the IDs of its migrations, which refuse another list', (t) =>
    inNewMember(t, url, async (cluster, storage) => {
      const migrations = [
        { id: WALLET_IDS[0], ...WALLET_STEPS[0] },
        { id: 'of another branch', ...WALLET_STEPS[1] },
      ] as const
      const methods = { read: (wallet: object) => wallet }
      for (const name of ['wallets', 'wide-wallets', 'kept-wallets']) {
        const wallets = objects(cluster, name, { storage, migrations, methods, initial: { cents: 0 } })
        await assert.rejects(wallets.get('passed 2', PATIENT).read(), {
          mayHaveRun: false,
          message: /has passed "덤 \\"😀\\"" as migrations\[1\]/,
        })
      }
    }),
  )

  await testTypes(t, url, { ...STATES, ...ODD_TEXTS, ...LARGE_STATES })
  await testShapes(t, url)

  await t.test('has columns with LZ4, which the writes of this release keep', async () => {
    const columns = `state ->> 'visits' AS visits, pg_column_compression(state) AS state,
      pg_column_compression(types) AS types`
    assert.deepEqual(await sql(url, `SELECT ${columns} FROM folkmoot_objects WHERE key = 'large'`), [
      { visits: '2', state: 'lz4', types: 'lz4' },
    ])
  })
})

/** `48d11888/objects.sql` and `7dbdd487/objects.sql` are dumps of the tables of 3.0.0 and 3.1.0. Never edit them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { eventually } from '../../support/eventually.ts'
import { sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { inNewMember, PATIENT, restoreDump } from './object-dump.ts'
import { ODD_TEXTS } from './outlined-states.ts'
import { testShapes, testTypes } from './table-checks.ts'
import { AUCTIONS, STATES } from './typed-states.ts'

test('the table of objects that 3.0.0 has written', { skip: WITHOUT_POSTGRES }, async (t) => {
  const url = await restoreDump(t, '48d11888')
  await testTypes(t, url, STATES)

  await t.test('has an overdue alarm that runs without a call, and a later one that waits', async (t) => {
    const alarms = () =>
      sql(url, "SELECT key, alarm_at FROM folkmoot_objects WHERE kind = 'auctions' AND alarm_at IS NOT NULL")
    assert.equal((await alarms()).length, 2)
    await inNewMember(t, url, async (cluster, storage) => {
      const initial: { top: number; endsAt?: Date; endedAt?: Date | undefined } = { top: 0 }
      const auctions = objects(cluster, 'auctions', {
        storage,
        initial,
        methods: { read: (auction) => auction },
        alarmAt: (auction) => auction.endsAt,
        alarm(auction) {
          auction.endedAt = auction.endsAt
          delete auction.endsAt
        },
      })
      await eventually('the overdue alarm has run', async () => (await alarms()).length === 1)
      const { top, endsAt } = AUCTIONS.overdue
      assert.deepEqual(await auctions.get('overdue', PATIENT).read(), { top, endedAt: endsAt })
      assert.deepEqual(await auctions.get('future', PATIENT).read(), AUCTIONS.future)
    })
    assert.deepEqual(await alarms(), [{ key: 'future', alarm_at: AUCTIONS.future.endsAt }])
  })
})

test('the table of objects that 3.1.0 has written', { skip: WITHOUT_POSTGRES }, async (t) => {
  const url = await restoreDump(t, '7dbdd487')
  await testTypes(t, url, { ...STATES, ...ODD_TEXTS })
  await testShapes(t, url)
})

/** `48d11888/objects.sql` is a dump of the table that 3.0.0 has written. Never edit it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { checkout } from '../../support/checkout.ts'
import { eventually } from '../../support/eventually.ts'
import { tolerantMember } from '../../support/members.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { AUCTIONS, KEPT, STATES } from './typed-states.ts'

const DUMP = join(checkout, 'test/integration/stored-data/48d11888/objects.sql')
const PATIENT = { timeout: 60_000 }

type Storage = ReturnType<typeof postgres>['storage']

/** Runs `work` in a new member, which knows the states only from the table. */
async function inNewMember(
  t: TestContext,
  url: string,
  work: (cluster: Cluster, storage: Storage) => Promise<void>,
): Promise<void> {
  const cluster = await tolerantMember(t, { threads: 'none' })
  const pool = new pg.Pool({ connectionString: url })
  try {
    await work(cluster, postgres(pool).storage)
  } finally {
    await cluster.shutdown()
    await pool.end()
  }
}

function statesIn(cluster: Cluster, storage: Storage) {
  const initial: Record<string, unknown> = { visits: 0 }
  return objects(cluster, 'states', {
    storage,
    initial,
    methods: {
      visit(state) {
        state.visits = Number(state.visits) + 1
        return state
      },
      countIdentities(state) {
        const { players, current, byName, online, from, to } = Object(state)
        return [new Set([...players, current, ...byName.values(), ...online]).size, new Set([from, to]).size]
      },
    },
  })
}

test('the table of objects that 3.0.0 has written', { skip: WITHOUT_POSTGRES }, async (t) => {
  const url = (await PostgresServer.start(t)).url()
  // The lines with a backslash are commands of psql.
  await sql(url, readFileSync(DUMP, 'utf8').replace(/^\\.*/gm, ''))

  await t.test(
    'has states that open with their types, also after this release has written them',
    async (t) => {
      for (const visits of [1, 2])
        await inNewMember(t, url, async (cluster, storage) => {
          const states = statesIn(cluster, storage)
          assert.deepEqual(await states.get('shared', PATIENT).countIdentities(), [1, 1])
          for (const [key, state] of Object.entries(STATES))
            assert.deepEqual(await states.get(key, PATIENT).visit(), { ...state, visits })
        })
    },
  )

  await t.test('has results of keep that open with their types', (t) =>
    inNewMember(t, url, async (cluster, storage) => {
      const opened = new Map<string, unknown>()
      const kept = objects<{ state: unknown }, unknown>(cluster, 'kept', {
        storage,
        open({ key, state }) {
          opened.set(key, state)
          return { state }
        },
        handle: () => 'opened',
        keep: ({ state }) => state,
      })
      for (const key of Object.keys(KEPT)) await kept.request(key, '', PATIENT)
      assert.deepEqual(Object.fromEntries(opened), KEPT)
      assert.equal(new Set(Object(opened.get('list'))).size, 1)
    }),
  )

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

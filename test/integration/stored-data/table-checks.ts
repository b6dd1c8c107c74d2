/** The checks that the dumps of several releases share. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { sql } from '../../support/servers/postgres-server.ts'
import { WALLET_IDS } from './identified-states.ts'
import { inNewMember, PATIENT, type Storage } from './object-dump.ts'
import { ACCOUNTS, type Account, EUROS, redeem, WALLET_STEPS } from './outlined-states.ts'
import { AUCTIONS, KEPT } from './typed-states.ts'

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

export async function testTypes(
  t: TestContext,
  url: string,
  expected: Record<string, object>,
): Promise<void> {
  await t.test(
    'has states that open with their types, also after this release has written them',
    async (t) => {
      for (const visits of [1, 2])
        await inNewMember(t, url, async (cluster, storage) => {
          const states = statesIn(cluster, storage)
          assert.deepEqual(await states.get('shared', PATIENT).countIdentities(), [1, 1])
          for (const [key, state] of Object.entries(expected))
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
}

export async function testShapes(t: TestContext, url: string): Promise<void> {
  const methods = {
    visit(state: Record<string, unknown>) {
      state.visits = Number(state.visits ?? 0) + 1
      return state
    },
  }

  await t.test(
    'has plain and compressed outlines, which tell a deleted property from a new one',
    async (t) => {
      for (const visits of [1, 2])
        await inNewMember(t, url, async (cluster, storage) => {
          for (const [name, former] of Object.entries(ACCOUNTS)) {
            const initial: Account = { ...former, perks: { ...former.perks, points: 10 } }
            const expected = { ...structuredClone(initial), visits }
            redeem(expected)
            const accounts = objects(cluster, name, { storage, initial, methods })
            assert.deepEqual(await accounts.get('민수', PATIENT).visit(), expected)
          }
        })
    },
  )

  await t.test('has states that have passed some migrations, and pass each further one once', async (t) => {
    const migrations = [
      { id: WALLET_IDS[0], ...WALLET_STEPS[0] },
      { id: WALLET_IDS[1], ...WALLET_STEPS[1] },
    ] as const
    const { euros, ...rest } = EUROS
    for (const visits of [1, 2])
      await inNewMember(t, url, async (cluster, storage) => {
        const common = { storage, migrations, methods }
        const withInitial = (name: string, more: object) =>
          objects(cluster, name, { ...common, initial: { ...more, cents: 0 } })
        const kept = objects<Record<string, unknown>, unknown, typeof methods>(cluster, 'kept-wallets', {
          ...common,
          open: ({ state }) => Object(state),
          keep: (wallet) => wallet,
        })
        for (const [wallets, more] of [
          [withInitial('wallets', {}), {}],
          [withInitial('wide-wallets', ACCOUNTS.wide), ACCOUNTS.wide],
          [kept, {}],
        ] as const)
          for (const key of ['passed 0', 'passed 1', 'passed 2']) {
            const wallet = Object(await wallets.get(key, PATIENT).visit())
            assert.deepEqual(wallet, { ...more, ...rest, cents: 100 * euros + 1, visits })
            assert.equal(wallet.entries.get('첫째'), wallet.openedAt)
          }
      })
  })

  await t.test('has an alarm, which a write of a release without alarms keeps', async (t) => {
    await inNewMember(t, url, async (cluster, storage) => {
      const auctions = objects(cluster, 'auctions', { storage, initial: { top: 0 }, methods })
      assert.deepEqual(await auctions.get('future', PATIENT).visit(), { ...AUCTIONS.future, visits: 1 })
    })
    const alarms = await sql(url, "SELECT alarm_at FROM folkmoot_objects WHERE kind = 'auctions'")
    assert.deepEqual(alarms, [{ alarm_at: AUCTIONS.future.endsAt }])
  })
}

/** The result of `keep` outlives its code too. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { INVALID, KEYS, KIND, type Setup, type StartService } from './service.ts'

class Visit {
  readonly at = new Date(5)
  readonly pages = new Set(['첫 페이지'])
}

class Price {
  readonly #cents = 250n

  toJSON(): object {
    return { cents: this.#cents, validUntil: new Date(6) }
  }
}

/** Each form has an amount of euros in one release, and of cents in the next. */
const FORMS: Record<string, { write(amount: number): unknown; read(state: unknown): number }> = {
  'an object': { write: (amount) => ({ amount }), read: (state) => Object(state).amount },
  'a number': { write: (amount) => amount, read: Number },
  'a text': { write: (amount) => `금액 ${amount}`, read: (state) => Number(Object(state).split(' ')[1]) },
  bytes: {
    write: (amount) => Uint8Array.of(amount / 256, amount),
    read: (state) => Object(state)[0] * 256 + Object(state)[1],
  },
}

export function testKeepInMemory(start: StartService): void {
  test('keeps the types in the parts of instances of classes', async (t) => {
    class Session {
      readonly expiresAt = new Date(4)
      readonly visits = new Map([['가', new Visit()]])
      readonly price = new Price()
    }
    const release = (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        open: ({ state }) => ({ state }),
        methods: { opened: ({ state }) => state },
        keep: () => new Session(),
      })
    const kept = {
      expiresAt: new Date(4),
      visits: new Map([['가', { at: new Date(5), pages: new Set(['첫 페이지']) }]]),
      price: { cents: 250n, validUntil: new Date(6) },
    }
    const service = await start(t)
    const first = await service.deploy(release)
    await service.expect((key) => first.get(key).opened(), undefined)
    await service.idle()
    await service.expect((key) => first.get(key).opened(), kept)
    const second = await service.deploy(release)
    await service.expect((key) => second.get(key).opened(), kept)
    assert.deepEqual(service.log, [])
  })
}

export function testStoredKeep(start: StartService): void {
  test('refuses an instance of a class at its first call, and stores nothing', async (t) => {
    const service = await start(t)
    const visits = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        open: () => new Visit(),
        methods: { at: ({ at }) => at },
        keep: (visit) => visit,
      }),
    )
    await assert.rejects(service.run(visits.get('a').at()), { ...INVALID, message: /an instance of Visit/ })
    assert.deepEqual(await service.rows(['a']), [undefined])
  })
}

export function testKeep(start: StartService): void {
  for (const [form, { write, read }] of Object.entries(FORMS))
    test(`migrates ${form} once before open, and opens no newer one`, async (t) => {
      const opened: string[] = []
      const optionsOf = (unit: number) => ({
        open({ key, state }: { key: string; state: unknown }) {
          opened.push(key)
          return { amount: state === undefined ? 0 : read(state) }
        },
        keep: ({ amount }: { amount: number }) => write(amount),
        methods: {
          add(wallet: { amount: number }, euros: number) {
            wallet.amount += euros * unit
            return wallet.amount / unit
          },
        },
      })
      const inEuros = (cluster: Cluster, setup: Setup) =>
        objects(cluster, KIND, { ...setup, ...optionsOf(1) })
      const inCents = (cluster: Cluster, setup: Setup) =>
        objects(cluster, KIND, {
          ...setup,
          ...optionsOf(100),
          migrations: [{ id: 'cents', from: write(0), to: (old) => write(read(old) * 100) }],
        })
      const service = await start(t)
      const first = await service.deploy(inEuros)
      await service.expect((key) => first.get(key).add(5), 5)
      const second = await service.deploy(inCents)
      await service.expect((key) => second.get(key).add(1), 6)
      await service.idle()
      await service.expect((key) => second.get(key).add(1), 7)
      await service.run(second.get('created').add(7))
      assert.deepEqual(service.log, [])

      opened.length = 0
      const keys = [...KEYS, 'created']
      const rolledBack = await service.deploy(inEuros)
      await service.expectNewer((key) => rolledBack.get(key).add(1), keys)
      assert.deepEqual(opened, [])
      assert.equal(service.log.length, 1, service.log.join('\n'))
      const last = await service.deploy(inCents)
      await service.expect((key) => last.get(key).add(1), 8, keys)
    })

  test('counts the same migrations after initial has replaced open and keep', async (t) => {
    const migrations = [
      { id: 'cents', from: { amount: 0 }, to: (old: { amount: number }) => ({ amount: old.amount * 100 }) },
    ]
    const methods = { add: (wallet: { amount: number }, cents: number) => (wallet.amount += cents) }
    const withOpen = (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        migrations,
        methods,
        open: ({ state }: { state: { amount: number } | undefined }) => state ?? { amount: 0 },
        keep: (wallet) => wallet,
      })
    const service = await start(t)
    const first = await service.deploy(withOpen)
    await service.expect((key) => first.get(key).add(5), 5)
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, { ...setup, migrations, methods, initial: { amount: 0 } }),
    )
    await service.expect((key) => second.get(key).add(1), 6)
    const rolledBack = await service.deploy(withOpen)
    await service.expect((key) => rolledBack.get(key).add(1), 7)
  })
}

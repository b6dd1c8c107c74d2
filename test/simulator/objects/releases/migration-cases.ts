/** `migrations` converts each state once, and a holder that lacks a migration leaves its states alone. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { editable } from './initial-cases.ts'
import { assertNewer, collect, KEYS, KIND, type Setup, type StartService } from './service.ts'

const [OPENED, UNOPENED] = [KEYS.slice(0, 10), KEYS.slice(10)]

export const inEuros = (cluster: Cluster, setup: Setup) =>
  objects(cluster, KIND, {
    ...setup,
    initial: { balance: 0 },
    methods: {
      add: (wallet, euros: number) => (wallet.balance += euros),
      read: (wallet) => wallet.balance,
      async *export(wallet) {
        yield wallet.balance
      },
      reset() {
        this.forget()
      },
    },
    handle: (wallet) => wallet.balance,
  })

export const inCents = (cluster: Cluster, setup: Setup) =>
  objects(cluster, KIND, {
    ...setup,
    initial: { cents: 0 },
    migrations: [{ id: 'cents', from: { balance: 0 }, to: (old) => ({ cents: old.balance * 100 }) }],
    methods: {
      add(wallet, euros: number) {
        wallet.cents += euros * 100
        return wallet.cents / 100
      },
      read: (wallet) => wallet.cents / 100,
    },
  })

export function testMigrations(start: StartService): void {
  test('fails the converted keys in the rollback of a rename, and loses nothing', async (t) => {
    const service = await start(t)
    const first = await service.deploy(inEuros)
    await service.expect((key) => first.get(key).add(10), 10)
    const second = await service.deploy(inCents)
    await service.expect((key) => second.get(key).add(10), 20, OPENED)
    await service.run(second.get('created').add(5))
    await service.run(second.get('only read').read())
    assert.deepEqual(service.log, [])

    const rolledBack = await service.deploy(inEuros)
    await service.expectNewer((key) => rolledBack.get(key).add(10), [...OPENED, 'created'])
    await service.expectNewer((key) => rolledBack.get(key).reset(), OPENED)
    await service.expect((key) => rolledBack.get(key).add(1), 11, UNOPENED)
    assert.equal(await service.run(rolledBack.get('only read').add(1)), 1)

    const last = await service.deploy(inCents)
    await service.expect((key) => last.get(key).read(), 20, OPENED)
    await service.expect((key) => last.get(key).read(), 11, UNOPENED)
    assert.deepEqual(await service.all((key) => last.get(key).read(), ['created', 'only read']), [5, 1])
  })

  test('reports newer states in one line of the log, and to doctor', async (t) => {
    const service = await start(t)
    const first = await service.deploy(inCents)
    await service.all((key) => first.get(key).add(10))
    const rolledBack = await service.deploy(inEuros)
    for (const _ of [1, 2]) await service.expectNewer((key) => rolledBack.get(key).read())
    assert.equal(service.log.length, 1, service.log.join('\n'))
    assert.match(service.log[0], /"accounts".*migration/)
    const findings = await service.doctor()
    assert.equal(findings.length, 1, findings.join('\n'))
    assert.match(findings[0], /migration/)
    const last = await service.deploy(inCents)
    await service.expect((key) => last.get(key).read(), 10)
    assert.deepEqual(await service.doctor(), [])
  })

  test('refuses a newer state in each form of a call, at the holder and at a gateway', async (t) => {
    const service = await start(t)
    await service.run((await service.deploy(inCents)).get('a').add(10))
    const holder = await service.deploy(inEuros)
    const gateway = await service.gateway((cluster) =>
      objects<typeof holder>(cluster, KIND, { idempotent: ['read'] }),
    )
    for (const wallets of [holder, gateway]) {
      await assert.rejects(service.run(wallets.get('a').add(1)), assertNewer)
      await assert.rejects(service.run(wallets.get('a').read()), assertNewer)
      await assert.rejects(service.run(wallets.stream('a').export().next()), assertNewer)
      await assert.rejects(service.run(wallets.watch('a').read().next()), assertNewer)
      await assert.rejects(service.run(wallets.request('a')), assertNewer)
    }
  })

  test('continues a watch through a migration, and ends it in the rollback', async (t) => {
    const service = await start(t)
    await service.deploy(inEuros)
    const wallets = await service.gateway<ReturnType<typeof inEuros>>()
    await service.run(wallets.get('a').add(5))
    const seen = collect(wallets.watch('a').read())
    await service.until('the first result', () => seen.length > 0)
    await service.deploy(inCents)
    await service.run(wallets.get('a').add(1))
    await service.until('the second result', () => seen.length > 1)
    await service.deploy(inEuros)
    await service.until('the end of the watch', () => seen.length > 2)
    assert.deepEqual(seen.slice(0, 2), [5, 6])
    assertNewer(seen[2])
  })

  test('keeps the ID that a migration has made up, although calls only read', async (t) => {
    let lastId = 0
    const withId = (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { balance: 0, id: 0 },
        migrations: [{ id: 'id', from: { balance: 0 }, to: (old) => ({ ...old, id: ++lastId }) }],
        methods: { id: (wallet) => wallet.id },
      })
    const service = await start(t)
    const first = await service.deploy(inEuros)
    await service.all((key) => first.get(key).add(1))
    const second = await service.deploy(withId)
    const ids = await service.all((key) => second.get(key).id())
    assert.equal(new Set(ids).size, KEYS.length)
    await service.idle()
    const third = await service.deploy(withId)
    assert.deepEqual(await service.all((key) => third.get(key).id()), ids)
    assert.equal(await service.run(third.get('unknown').id()), 0)
  })

  test('records a migration that leaves a state as it was', async (t) => {
    const service = await start(t)
    await service.run((await service.deploy(editable({ amount: 0, note: '' }))).get('a').set(['note'], '빈'))
    const accounts = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { amount: 0, note: '' },
        migrations: [
          { id: 'cents', from: { amount: 0, note: '' }, to: (old) => ({ ...old, amount: old.amount * 100 }) },
        ],
        methods: { add: (wallet, cents: number) => (wallet.amount += cents) },
      }),
    )
    assert.equal(await service.run(accounts.get('a').add(0)), 0)
    assert.equal(await service.run(accounts.get('a').add(7)), 7)
    await service.idle()
    assert.equal(await service.run(accounts.get('a').add(0)), 7)
  })

  test('takes states of three ages through their remaining migrations, in order', async (t) => {
    interface Euros {
      balance: number
      coupon?: number
      fees: { open: number }
    }
    interface Cents {
      cents: number
      voucher?: number
      fees: { open: number }
      visits: Date[]
    }
    const euros: Euros = { balance: 0, coupon: 10, fees: { open: 2 } }
    const cents: Cents = { cents: 0, voucher: 1_000, fees: { open: 200 }, visits: [new Date(1)] }
    const toCents = {
      id: 'cents',
      from: euros,
      to: ({ balance, coupon, fees }: Euros) => ({
        cents: balance * 100,
        fees: { open: fees.open * 100 },
        ...(coupon !== undefined && { voucher: coupon * 100 }),
      }),
    }
    const service = await start(t)
    const first = await service.deploy(editable({ balance: 0, coupon: 10, fees: {} }))
    await service.all((key) => first.get(key).set(['balance'], 5), ['oldest', 'redeemed', 'middle'])
    await service.run(first.get('redeemed').remove('coupon'))
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: cents,
        migrations: [toCents],
        methods: { visit: (wallet) => wallet.visits.push(new Date(2)) },
      }),
    )
    await service.all((key) => second.get(key).visit(), ['middle', 'newest'])
    const third = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { ...cents, visits: [] as { at: number }[], level: 1 },
        migrations: [
          toCents,
          {
            id: 'visits',
            from: cents,
            to: (old) => ({ ...old, visits: old.visits.map((at) => ({ at: at.getTime() })) }),
          },
        ],
        methods: { read: (wallet) => wallet },
      }),
    )
    const common = { cents: 500, fees: { open: 200 }, visits: [{ at: 1 }], level: 1 }
    const visits = [{ at: 1 }, { at: 2 }]
    const keys = ['oldest', 'redeemed', 'middle', 'newest']
    assert.deepEqual(await service.all((key) => third.get(key).read(), keys), [
      { ...common, voucher: 1_000 },
      common,
      { ...common, voucher: 1_000, visits },
      { ...common, voucher: 1_000, visits, cents: 0 },
    ])
    assert.deepEqual(service.log, [])
  })

  test('fails only the key whose migration throws, and keeps its state for the next release', async (t) => {
    const service = await start(t)
    const first = await service.deploy(inEuros)
    await service.run(Promise.all([first.get('debtor').add(-3), first.get('saver').add(3)]))
    const broken = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { cents: 0 },
        migrations: [
          {
            id: 'cents',
            from: { balance: 0 },
            to(old) {
              old.balance *= 100
              if (old.balance < 0) throw new Error('빚이 있습니다')
              return { cents: old.balance }
            },
          },
        ],
        methods: { read: (wallet) => wallet.cents / 100 },
      }),
    )
    for (const _ of [1, 2]) await assert.rejects(service.run(broken.get('debtor').read()), /빚이 있습니다/)
    assert.equal(await service.run(broken.get('saver').read()), 3)
    const mended = await service.deploy(inCents)
    assert.deepEqual(await service.all((key) => mended.get(key).read(), ['debtor', 'saver']), [-3, 3])
  })

  test('gives each state its own copy of a constant that a migration returns', async (t) => {
    const defaults = { tags: [] as string[] }
    const service = await start(t)
    const first = await service.deploy(inEuros)
    await service.all((key) => first.get(key).add(1))
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { ...defaults, cents: 0 },
        migrations: [
          { id: 'cents', from: { balance: 0 }, to: (old) => ({ ...defaults, cents: old.balance * 100 }) },
        ],
        methods: { tag: (wallet, tag: string) => wallet.tags.push(tag) },
      }),
    )
    await service.expect((key) => second.get(key).tag(key), 1)
    assert.deepEqual(defaults, { tags: [] })
  })

  test('keeps what a migration does not name, also a deletion, and lets it convert what it reads', async (t) => {
    interface Former {
      balance: number
      discount?: number
    }
    const service = await start(t)
    const first = (await service.deploy(editable({ balance: 0, coupon: 10, dropped: 1 }))).get('a')
    await service.run(
      Promise.all([first.set(['discount'], 2), first.set(['note'], '빈'), first.remove('coupon')]),
    )
    const to = (old: Former) => ({ cents: old.balance * 100, discount: (old.discount ?? 0) * 100 })
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { cents: 0, discount: 0, coupon: 10 },
        migrations: [{ id: 'cents', from: { balance: 0 }, to }],
        methods: { read: (wallet) => wallet },
      }),
    )
    const wanted = { cents: 0, discount: 200, dropped: 1, note: '빈' }
    assert.deepEqual(await service.run(second.get('a').read()), wanted)
  })

  test('converts a state to another type', async (t) => {
    const service = await start(t)
    await service.run((await service.deploy(editable([]))).get('a').set(['0'], '차'))
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { items: new Set<string>(), note: '' },
        migrations: [{ id: 'set', from: [] as string[], to: (old) => ({ items: new Set(old) }) }],
        methods: { read: (cart) => cart },
      }),
    )
    assert.deepEqual(await service.run(second.get('a').read()), { items: new Set(['차']), note: '' })
  })
}

export function testStoredMigrations(start: StartService): void {
  test('counts a row without annotations as the oldest shape', async (t) => {
    const service = await start(t)
    await service.store('a', '{"balance":7}')
    await service.store('b', '{}')
    const wallets = await service.deploy(inCents)
    assert.deepEqual(await service.all((key) => wallets.get(key).read(), ['a', 'b']), [7, 0])
  })

  test('stores a converted state before it responds, and never writes a newer row', async (t) => {
    const service = await start(t)
    const first = await service.deploy(inEuros)
    await service.all((key) => first.get(key).add(7))
    const second = await service.deploy(inCents)
    await service.all((key) => second.get(key).read())
    const converted = await service.rows()
    for (const row of converted) assert.match(Object(row).state, /^\{"cents": ?700\}/)
    const rolledBack = await service.deploy(inEuros)
    await service.expectNewer((key) => rolledBack.get(key).add(1))
    await service.deploy(inEuros)
    assert.deepEqual(await service.rows(), converted)
  })
}

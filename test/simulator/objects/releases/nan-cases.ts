/** A new NaN warns once. It is refused where a release computes with a property that the state has lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { editable } from './initial-cases.ts'
import { inEuros } from './migration-cases.ts'
import { INVALID, KIND, type Service, type Setup, type StartService } from './service.ts'

function assertOneWarning({ log }: Service, path: RegExp): void {
  assert.equal(log.length, 1, log.join('\n'))
  for (const part of [/"accounts"/, /NaN/, /migrations/, path]) assert.match(log[0], part)
}

export function testNaN(start: StartService): void {
  test('refuses and undoes a rolled-back call that computes with a removed property', async (t) => {
    const older = (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { balance: 0, deposits: 0 },
        methods: {
          add(wallet, euros: number) {
            wallet.deposits += 1
            wallet.balance += euros
          },
          deposits: (wallet) => wallet.deposits,
        },
      })
    const convertingInMethod = (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { cents: 0, deposits: 0 } as { cents: number; deposits: number; balance?: number },
        methods: {
          read(wallet) {
            if (wallet.balance !== undefined) wallet.cents = wallet.balance * 100
            delete wallet.balance
            return wallet
          },
        },
      })
    const service = await start(t)
    const first = await service.deploy(older)
    await service.all((key) => first.get(key).add(10))
    const second = await service.deploy(convertingInMethod)
    await service.all((key) => second.get(key).read())
    const rolledBack = await service.deploy(older)
    const refusal = { ...INVALID, message: /balance.*NaN|NaN.*balance/ }
    for (const _ of [1, 2]) await service.all((key) => assert.rejects(rolledBack.get(key).add(10), refusal))
    await service.expect((key) => rolledBack.get(key).deposits(), 1)
    const last = await service.deploy(convertingInMethod)
    await service.expect((key) => last.get(key).read(), { cents: 1_000, deposits: 1 })
  })

  test('refuses it at any depth, after the warning, and while another NaN goes', async (t) => {
    const service = await start(t)
    const accounts = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { mean: 0, stats: { 승리: 0 } },
        methods: {
          prepare(state) {
            state.mean = 0 / 0
            Reflect.deleteProperty(state.stats, '승리')
          },
          win: (state) => ++state.stats.승리,
          async winAndMend(state) {
            await Promise.resolve()
            state.mean = 1
            state.stats.승리 += 1
          },
          restart: (state) => (state.stats.승리 = 0),
          read: (state) => state,
        },
      }),
    )
    const account = accounts.get('a')
    await service.run(account.prepare())
    assertOneWarning(service, /mean/)
    await assert.rejects(service.run(account.win()), { ...INVALID, message: /stats\.승리/ })
    await assert.rejects(service.run(account.winAndMend()), { ...INVALID, message: /stats\.승리/ })
    assert.deepEqual(await service.run(account.read()), { mean: Number.NaN, stats: {} })
    await service.run(account.restart())
    assert.equal(await service.run(account.win()), 1)
  })

  test('accepts NaN in an object that replaces null, and where initial has it', async (t) => {
    const service = await start(t)
    const game = (await service.deploy(editable({ round: { mean: 0 }, best: Number.NaN }))).get('a')
    await service.run(game.set(['round'], null))
    await service.run(game.remove('best'))
    await service.run(game.set(['round'], { mean: Number.NaN }))
    await service.run(game.set(['best'], Number.NaN))
    assert.deepEqual(await service.run(game.read()), { round: { mean: Number.NaN }, best: Number.NaN })
  })

  for (const [where, path, value, named] of [
    ['a property that the state has', ['stats', 'mean'], Number.NaN, /stats\.mean/],
    ['a property that initial lacks', ['stats', '평균'], Number.NaN, /stats\.평균/],
    ['an element of an array', ['items'], [{ count: 1 }, { count: Number.NaN }], /items\[1\]\.count/],
    ['a value of a Map', ['items'], new Map([['a', { count: Number.NaN }]]), /items.*count/],
  ] as const)
    test(`accepts NaN in ${where}, and warns once for the kind`, async (t) => {
      const service = await start(t)
      const accounts = await service.deploy(editable({ stats: { mean: 0 }, items: [] }))
      await service.all((key) => accounts.get(key).set([...path], value))
      await service.run(accounts.get('other').set(['other'], Number.NaN))
      await service.idle()
      const valueAt = (state: object): unknown => path.reduce((part, name) => Reflect.get(part, name), state)
      await service.expect((key) => accounts.get(key).read().then(valueAt), value)
      assertOneWarning(service, named)
    })

  test('does not warn of a NaN that initial or an opening state has', async (t) => {
    const release = editable({ best: Number.NaN, mean: 0, visits: 0 })
    const service = await start(t)
    const first = await service.deploy(release)
    await service.run(first.get('a').set(['visits'], 1))
    await service.run(first.get('a').set(['text'], 'NaN'))
    await service.run(first.get('a').set(['limit'], Number.POSITIVE_INFINITY))
    assert.deepEqual(service.log, [])
    await service.run(first.get('a').set(['mean'], Number.NaN))
    const second = await service.deploy(release)
    await service.run(second.get('a').set(['visits'], 2))
    assertOneWarning(service, /mean/)
  })

  test('warns once of a migration that returns NaN, and does not fail', async (t) => {
    const service = await start(t)
    const first = await service.deploy(inEuros)
    await service.all((key) => first.get(key).add(-4))
    const second = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { root: 0 },
        migrations: [{ id: 'root', from: { balance: 0 }, to: (old) => ({ root: Math.sqrt(old.balance) }) }],
        methods: { read: (state) => state.root },
      }),
    )
    await service.expect((key) => second.get(key).read(), Number.NaN)
    assertOneWarning(service, /root/)
  })
}

export function testStoredNaN(start: StartService): void {
  test('warns once of a new NaN in the result of keep', async (t) => {
    const service = await start(t)
    await service.store('a', '{"cents":700}')
    await service.store('b', '{"cents":800}')
    const wallets = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        open: ({ state }: { state: { balance: number } | undefined }) => state ?? { balance: 0 },
        keep: (wallet) => wallet,
        methods: { add: (wallet) => ++wallet.balance },
      }),
    )
    await service.expect((key) => wallets.get(key).add(), Number.NaN, ['a', 'b'])
    assertOneWarning(service, /balance/)
  })
}

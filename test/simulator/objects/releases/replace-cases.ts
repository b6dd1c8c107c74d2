/** A framework evaluates the module of a kind again, in the same process. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { assertNewer, collect, INVALID, KIND, type Setup, type StartService } from './service.ts'

interface Wallet {
  amount: number
}

const WITH_OPEN = {
  open: ({ state }: { state: Wallet | undefined }) => state ?? { amount: 0 },
  keep: (wallet: Wallet) => wallet,
}
const TO_CENTS = { id: 'cents', from: { amount: 0 }, to: (old: Wallet) => ({ amount: old.amount * 100 }) }

const methodsOf = (unit: number) => ({
  add(wallet: Wallet, euros: number) {
    wallet.amount += euros * unit
    return wallet.amount / unit
  },
  read: (wallet: Wallet) => wallet.amount / unit,
  async *tail() {
    yield 'open'
    await new Promise(() => undefined)
  },
})

/** The same wallets in euros, or in cents after a migration. */
function walletsOf(sort: 'initial' | 'keep', unit: 1 | 100) {
  return (cluster: Cluster, setup: Setup) => {
    const migrations = unit === 1 ? undefined : [TO_CENTS]
    const options = { ...setup, replace: true, methods: methodsOf(unit), migrations }
    return sort === 'keep'
      ? objects(cluster, KIND, { ...options, ...WITH_OPEN })
      : objects(cluster, KIND, { ...options, initial: { amount: 0 } })
  }
}

export function testReplace(start: StartService): void {
  test('throws for a second kind of one name, names the option, and keeps the first', async (t) => {
    const limiter = (max: number) => (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        initial: { count: 0 },
        methods: { take: (limit) => ++limit.count <= max },
      })
    const service = await start(t)
    const logins = await service.deploy(limiter(1))
    assert.throws(() => service.evaluate(limiter(1_000)), { ...INVALID, message: /replace: true/ })
    assert.deepEqual(await service.all(() => logins.get('a').take(), ['first', 'second']), [true, false])
  })

  test('runs the edited methods on the same states, through both results', async (t) => {
    const edition = (text: string) => (cluster: Cluster, setup: Setup) =>
      objects(cluster, KIND, {
        ...setup,
        replace: true,
        initial: { count: 0 },
        methods: { add: (cart) => `${text} ${++cart.count}` },
      })
    const service = await start(t)
    const first = await service.deploy(edition('처음'))
    await service.expect((key) => first.get(key).add(), '처음 1')
    const second = service.evaluate(edition('다음'))
    await service.expect((key) => second.get(key).add(), '다음 2')
    await service.expect((key) => first.get(key).add(), '다음 3')
    assert.deepEqual(service.log, [])
  })

  test('gives open objects the properties and methods that an edit adds', async (t) => {
    const service = await start(t)
    const first = await service.deploy(walletsOf('initial', 1))
    await service.all((key) => first.get(key).add(5))
    await service.run(first.get('only read').read())
    const second = service.evaluate((cluster, setup) =>
      objects(cluster, KIND, {
        ...setup,
        replace: true,
        initial: { amount: 1, stats: { views: 0 } },
        methods: { view: (wallet) => [wallet.amount, ++wallet.stats.views] },
      }),
    )
    await service.expect((key) => second.get(key).view(), [5, 1])
    assert.deepEqual(await service.run(second.get('only read').view()), [1, 1])
    await assert.rejects(service.run(first.get('a').add(1)), { reason: 'no-subscriber' })
    assert.deepEqual(service.log, [])
  })

  for (const sort of ['initial', 'keep'] as const) {
    test(`runs the migration that an edit adds beside ${sort}, on watched and streaming objects`, async (t) => {
      const keys = ['plain', 'watched', 'streaming']
      const service = await start(t)
      const first = await service.deploy(walletsOf(sort, 1))
      await service.all((key) => first.get(key).add(5), keys)
      const [seen, parts] = [
        collect(first.watch('watched').read()),
        collect(first.stream('streaming').tail()),
      ]
      await service.until('the first results', () => seen.length > 0 && parts.length > 0)
      const second = service.evaluate(walletsOf(sort, 100))
      await service.expect((key) => second.get(key).add(1), 6, keys)
      await service.until(
        'the next result, and the end of the stream',
        () => seen.length > 1 && parts.length > 1,
      )
      assert.deepEqual(seen, [5, 6])
      const third = await service.deploy(walletsOf(sort, 100))
      await service.expect((key) => third.get(key).read(), 6, keys)
    })

    test(`refuses converted states while an edit has removed their migration beside ${sort}`, async (t) => {
      const service = await start(t)
      const wallet = (await service.deploy(walletsOf(sort, 100))).get('a')
      await service.run(wallet.add(5))
      service.evaluate(walletsOf(sort, 1))
      await assert.rejects(service.run(wallet.add(1)), assertNewer)
      service.evaluate(walletsOf(sort, 100))
      assert.equal(await service.run(wallet.add(1)), 6)
    })
  }
}

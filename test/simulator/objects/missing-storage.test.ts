/** A holder that lacks the storage of the others, as after a start without DATABASE_URL. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { memoryStorage, type SimulatedProcess } from 'folkmoot/simulator'
import { startApplication } from './application.ts'
import { keysOf, sleep } from './scene.ts'

const WALLETS = keysOf(60, '지갑')

/** The second kind, `carts`, has no storage in any process. */
async function startWallets(t: TestContext, holders: number, hasStorage: boolean, storage = memoryStorage()) {
  const next = { hasStorage }
  const app = await startApplication(t, holders, (cluster, name) => {
    const methods = {
      deposit: (wallet: { balance: number }, sum: number) => (wallet.balance += sum),
      holder: () => name,
    }
    const options = { initial: { balance: 0 }, methods }
    return {
      wallets: objects(cluster, 'wallets', { ...options, storage: next.hasStorage ? storage : undefined }),
      carts: objects(cluster, 'carts', options),
    }
  })
  const { sim, of, all } = app
  return {
    ...app,
    storage,
    async start(withStorage: boolean): Promise<SimulatedProcess> {
      next.hasStorage = withStorage
      const [node] = await sim.start(1)
      await sim.advance('5s')
      return node
    },
    /** Returns the different balances. */
    deposit: async (node: SimulatedProcess, sum: number) => [
      ...new Set(await all(WALLETS, (key) => of(node).wallets.get(key).deposit(sum))),
    ],
    holdersOf: async (node: SimulatedProcess, kind: 'wallets' | 'carts' = 'wallets') =>
      [...new Set(await all(WALLETS, (key) => of(node)[kind].get(key).holder()))].sort(),
  }
}

test('takes no keys of that kind, says why, and still calls them', async (t) => {
  const { scene, sim, start, deposit, holdersOf } = await startWallets(t, 2, true)
  const [right] = sim.nodes
  await deposit(right, 100)
  const wrong = await start(false)
  assert.deepEqual(await deposit(wrong, 1), [101])
  assert.deepEqual(await holdersOf(wrong), ['n1', 'n2'])
  assert.deepEqual(await holdersOf(wrong, 'carts'), ['n1', 'n2', 'n3'])
  scene.assertWarned(/"wallets".*no keys.*storage/)
  assert.doesNotMatch(scene.warnings.join('\n'), /"carts"/)
  await scene.stop(wrong)
  assert.deepEqual(await deposit(right, 0), [101])
})

test('empties no wallet while it starts under load', async (t) => {
  const { sim, of, start, deposit } = await startWallets(t, 1, true)
  const [right] = sim.nodes
  await deposit(right, 100)
  let isStarting = true
  const loops = WALLETS.slice(0, 12).map(async (key) => {
    for (let balance = 101; isStarting; await sleep(20))
      assert.equal(await of(right).wallets.get(key).deposit(1), balance++)
  })
  const ended = Promise.all(loops)
  ended.catch(() => undefined)
  sim.weather = { delay: [5, 20] }
  await start(false)
  isStarting = false
  await sim.settled(ended)
})

for (const how of ['drain', 'crash'])
  test(`gives the keys back when the only holder with the storage returns from a ${how}`, async (t) => {
    const { scene, sim, start, deposit, holdersOf } = await startWallets(t, 1, true)
    const [first] = sim.nodes
    await deposit(first, 100)
    const wrong = await start(false)
    if (how === 'drain') await scene.stop(first)
    else first.kill()
    await sim.advance('10s')
    const second = await start(true)
    assert.deepEqual(await deposit(wrong, 0), [100])
    assert.deepEqual(await holdersOf(wrong), [second.name])
  })

test('keeps its keys in the deploy that adds the storage, which stores them all', async (t) => {
  const { scene, sim, storage, start, deposit, holdersOf } = await startWallets(t, 2, false)
  const old = [...sim.nodes]
  await deposit(old[0], 100)
  const canary = await start(true)
  assert.deepEqual(await holdersOf(canary), ['n1', 'n2', 'n3'])
  // The old release scales out in the middle of the deploy.
  old.push(await start(false))
  assert.deepEqual(await deposit(canary, 1), [101])
  assert.deepEqual(await holdersOf(canary), ['n1', 'n2', 'n3'])
  for (const node of old) await scene.stop(node)
  const rows = await sim.settled(storage.read('wallets', WALLETS, true))
  assert.deepEqual(
    [...new Set(rows.map((row) => JSON.parse(Object(row).state.split('\x1e')[0]).balance))],
    [101],
  )
})

for (const blockedMs of [0, 6_000])
  test(`gets back the states that a canary could not store, if it is ready ${blockedMs} ms late`, async (t) => {
    const refuse = () => Promise.reject(new Error('wrong DATABASE_URL'))
    const broken = { ...memoryStorage(), read: refuse, write: refuse }
    const { scene, sim, start, deposit } = await startWallets(t, 1, false, broken)
    const [first] = sim.nodes
    await deposit(first, 100)
    const canary = await start(true)
    const second = await start(false)
    await scene.stop(first)
    second.block()
    void sleep(blockedMs).then(() => second.unblock())
    await scene.stop(canary)
    assert.deepEqual(await deposit(second, 0), [100])
  })

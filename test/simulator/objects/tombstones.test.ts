/** While a failed holder may return, only the closed keys whose stale copies could do harm are remembered. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { startApplication } from './application.ts'
import { KEYS, keysOf } from './scene.ts'

const MAX_OBJECTS = 100

/** The second of two holders has added to its carts, and is then frozen until the first goes on without it. */
async function startBesideFrozenHolder(t: TestContext, isStored: boolean, idleTimeout: number) {
  const storage = isStored ? memoryStorage() : undefined
  const { scene, sim, of, all } = await startApplication(t, 2, (cluster, name) =>
    objects(cluster, 'carts', {
      storage,
      idleTimeout,
      maxObjects: MAX_OBJECTS,
      initial: { items: 0 },
      methods: {
        add: (cart) => ++cart.items,
        read: (cart) => cart.items,
        holder: () => name,
        checkOut() {
          this.forget()
        },
      },
    }),
  )
  const [staying, frozen] = sim.nodes
  const call = async (method: 'add' | 'read' | 'holder' | 'checkOut', keys = KEYS) => [
    ...new Set(await all(keys, async (key) => of(staying).get(key)[method]())),
  ]
  assert.deepEqual((await call('holder')).sort(), ['n1', 'n2'])
  await call('add')
  frozen.pause()
  await scene.untilFailed(frozen, staying)
  async function thaw(): Promise<void> {
    frozen.resume()
    await sim.until(() => sim.isOneView)
    await sim.advance('5s')
  }
  return { scene, sim, call, thaw }
}

test('keys that were only read do not count toward the limit', async (t) => {
  const { scene, sim, call, thaw } = await startBesideFrozenHolder(t, false, 1_000)
  for (const group of ['가', '나', '다', '라']) {
    await call('read', keysOf(MAX_OBJECTS / 2, group))
    await sim.advance('4s')
  }
  await thaw()
  assert.doesNotMatch(scene.warnings.join('\n'), /unnoticed/)
  assert.deepEqual(await call('read'), [1])
})

test('keys in memory that were changed and forgotten do count', async (t) => {
  const { scene, sim, call, thaw } = await startBesideFrozenHolder(t, false, 1_000)
  for (const group of ['가', '나', '다', '라']) {
    for (const method of ['add', 'checkOut'] as const) await call(method, keysOf(MAX_OBJECTS / 2, group))
    await sim.advance('4s')
  }
  await thaw()
  scene.assertWarned(/unnoticed/)
})

test('a stored key that was forgotten meanwhile fails no call after the return of its holder', async (t) => {
  const { sim, call, thaw } = await startBesideFrozenHolder(t, true, 60_000)
  await call('checkOut')
  await sim.advance('1s')
  await thaw()
  assert.deepEqual(await call('add'), [1])
})

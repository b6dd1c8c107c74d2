/** A simulated service in which each process holds several kinds of counters. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Objects, objects } from 'folkmoot/objects'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { type CounterOptions, IN_MEMORY, keysOf, Scene } from './scene.ts'

export class ManyKinds {
  declare scene: Scene
  readonly #kinds = new Map<string, Objects[]>()

  static async start(t: TestContext, holders: number, kinds: readonly CounterOptions[]): Promise<ManyKinds> {
    const service = new ManyKinds()
    service.scene = await Scene.start(t, holders, (name, cluster) => {
      const held = kinds.map((options, i) => objects(cluster, `kind-${i}`, options))
      service.#kinds.set(name, held)
      return undefined
    })
    return service
  }

  /** Calls these many keys of each kind from `firstKind` on, and asserts that all respond with `count`. */
  async expect({ name }: SimulatedProcess, count: number, keys: number, firstKind = 0): Promise<void> {
    const kinds = this.#kinds.get(name)?.slice(firstKind) ?? []
    const calls = kinds.flatMap((kind) => keysOf(keys).map(async (key) => (await kind.request(key)).json()))
    assert.deepEqual(new Set(await this.scene.sim.settled(Promise.all(calls))), new Set([count]))
  }
}

/** The requests of all holders without any call: when they start together, when one joins, and when one drains. */
async function requestsOfChanges(t: TestContext, holders: number, kinds: number): Promise<number[]> {
  const service = await ManyKinds.start(t, holders, Array(kinds).fill(IN_MEMORY))
  const { scene } = service
  const totalAtRest = () => scene.sim.advance('3s').then(() => scene.metric('links.requests.received'))
  const started = await totalAtRest()
  await scene.sim.start(1)
  const joined = await totalAtRest()
  const [leaving, staying] = scene.nodes
  assert.equal((await scene.sim.settled(leaving.cluster.drain())).how, 'done')
  const drained = await totalAtRest()
  await service.expect(staying, 1, 3)
  await scene.sim.end()
  return [started, joined - started, drained - joined]
}

export async function assertCostOfKinds(t: TestContext, holders: number, kinds: number): Promise<void> {
  const ofOne = await requestsOfChanges(t, holders, 1)
  const ofMany = await requestsOfChanges(t, holders, kinds)
  for (const [i, change] of ['start of all', 'start of one', 'drain'].entries()) {
    const text = `the ${change} takes ${ofOne[i]} requests with one kind, and ${ofMany[i]} with ${kinds}`
    t.diagnostic(text)
    assert.ok(ofOne[i] >= holders && ofMany[i] <= 3 * ofOne[i], text)
  }
}

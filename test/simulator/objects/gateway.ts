/** A simulated service whose holders get their calls from a process that holds nothing, and never fails. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { type CounterOptions, IN_MEMORY, KEYS, keysOf, Scene } from './scene.ts'

export const MANY_KEYS = keysOf(60)
/** For calls that fail. Each repeat costs CPU time. */
export const BRIEF = { timeout: 1_000 }

export class Gateway {
  readonly scene: Scene
  readonly node: SimulatedProcess

  private constructor(scene: Scene) {
    this.scene = scene
    this.node = scene.nodes[0]
  }

  static async start(t: TestContext, holders: number, kind: CounterOptions = IN_MEMORY, seed = 1) {
    return new Gateway(await Scene.start(t, holders + 1, (name) => (name === 'n1' ? {} : kind), { seed }))
  }

  /** In the order of their start. */
  get holders(): SimulatedProcess[] {
    return this.scene.nodes.slice(1)
  }

  /** Calls each key once. Returns the keys that this holder has, and the others. */
  async split({ name }: SimulatedProcess, keys = KEYS): Promise<[own: string[], others: string[]]> {
    const names = await this.scene.holdersOf(this.node, keys)
    const own = keys.filter((_, i) => names[i] === name)
    assert.ok(own.length > 0, `${name} holds no key`)
    return [own, keys.filter((key) => !own.includes(key))]
  }

  expect(count: number, keys = KEYS): Promise<void> {
    return this.scene.expect(this.node, count, keys)
  }

  /** Calls each key once for each of these counts. */
  async count(first: number, last: number, keys = KEYS): Promise<void> {
    for (let count = first; count <= last; count++) await this.expect(count, keys)
  }

  /** Resolves when the others have gone on without it. */
  async freeze(holder: SimulatedProcess): Promise<void> {
    holder.pause()
    await this.scene.untilFailed(holder, this.node)
  }

  /** Resolves when the conflicts are settled. */
  async thaw(holder: SimulatedProcess): Promise<void> {
    const { sim } = this.scene
    holder.resume()
    await sim.until(() => sim.isOneView)
    await sim.advance('5s')
  }
}

/** A simulated cluster, the things that can happen to it, and what its member lists should then contain. */
import type { Cluster } from 'folkmoot'
import type { SimulatedProcess, Simulation, simulate } from 'folkmoot/simulator'
import { SILENT_LOGGER } from '../builds.ts'
import { Draws, type Range } from '../draws.ts'

const MAX_CONVERGENCE_MS = 150_000
/** A report of a failure can be on its way for this long after the member has become reachable again. */
const GRACE_MS = 3_000

type Nodes = readonly SimulatedProcess[]

export class Fleet {
  readonly sim: Simulation
  readonly draws: Draws
  /** Reports that a member has failed, although it ran and the reporter could reach it. */
  falseReports = 0
  readonly #versions = new Map<string, string>()
  readonly #downUntil = new Map<string, number>()
  readonly #pauses = new Map<SimulatedProcess, number>()
  #unplugged: Nodes = []
  #partition = { side: new Set<string>(), until: 0 }

  private constructor(sim: Simulation, draws: Draws) {
    this.sim = sim
    this.draws = draws
  }

  static async start(simulator: typeof simulate, draws: Draws, size: number): Promise<Fleet> {
    const sim = await simulator({
      seed: draws.below(2 ** 31),
      nodes: 1,
      pool: 'apart',
      isLight: true,
      options: { logger: SILENT_LOGGER },
      program: (cluster, reporter) =>
        cluster.on('member-failed', ({ members }) => {
          for (const { name } of members) fleet.#onReport(reporter.name, name)
        }),
    })
    const fleet: Fleet = new Fleet(sim, draws)
    await fleet.add(size - 1)
    await fleet.converge()
    return fleet
  }

  get running(): Nodes {
    return this.sim.nodes.filter(({ isUp }) => isUp)
  }

  /** Draws members other than the seed. */
  pick(count: number): Nodes {
    const others = this.running.slice(1)
    const length = Math.min(others.length, count)
    return Array.from({ length }, () => others.splice(this.draws.below(others.length), 1)[0])
  }

  pickShare(share: number): Nodes {
    return this.pick(Math.max(1, Math.floor(share * this.running.length)))
  }

  wait(rangeMs: Range): Promise<void> {
    return this.sim.advance(this.draws.between(rangeMs))
  }

  /** Pauses can overlap. The returned function ends this one. */
  pause(nodes: Nodes): () => void {
    const change = (by: number): void => {
      for (const node of nodes) {
        const count = (this.#pauses.get(node) ?? 0) + by
        this.#pauses.set(node, count)
        if (node.isUp && count === 0) node.resume()
        if (node.isUp && count === by) node.pause()
      }
    }
    change(1)
    return () => change(-1)
  }

  /** From now on, each of these members stops and runs in turn. */
  stall(nodes: Nodes, stoppedMs: Range, runningMs: Range): void {
    for (const node of nodes) {
      const draws = new Draws(this.sim.seed, node.name)
      const stop = (): void => {
        const durationMs = draws.between(stoppedMs)
        setTimeout(this.pause([node]), durationMs)
        setTimeout(stop, durationMs + draws.between(runningMs))
      }
      setTimeout(stop, draws.between([0, stoppedMs[1] + runningMs[1]]))
    }
  }

  kill(nodes: Nodes): void {
    for (const node of nodes) {
      this.#downUntil.set(node.name, Number.POSITIVE_INFINITY)
      if (node.isUp && this.#pauses.get(node)) node.resume()
      node.kill()
    }
  }

  /** Their hosts lose power, so no connection is closed or refused. */
  unplug(nodes: Nodes): void {
    this.#unplugged = [...this.#unplugged, ...nodes]
    this.sim.partition(this.#unplugged)
    this.kill(nodes)
  }

  async add(count: number): Promise<void> {
    const started = this.sim.start(count, { seeds: [this.sim.nodes[0].address] })
    if (this.#unplugged.length > 0) this.sim.partition(this.#unplugged)
    await started
  }

  async restart(node: SimulatedProcess): Promise<void> {
    await node.restart({ seeds: [this.sim.nodes[0].address], tags: this.#nextTags(node) })
    this.#downUntil.set(node.name, this.sim.now + GRACE_MS)
  }

  changeTags(node: SimulatedProcess): void {
    // The call can time out on a starved member. The lists show whether the tags have arrived.
    node.cluster.setTags(this.#nextTags(node)).catch(() => undefined)
  }

  async leave(nodes: Nodes): Promise<void> {
    await this.sim.settled(Promise.allSettled(nodes.map(({ cluster }) => cluster.leave())))
    this.kill(nodes)
  }

  async split(nodes: Nodes, rangeMs: Range): Promise<void> {
    this.#partition = { side: new Set(nodes.map(({ name }) => name)), until: Number.POSITIVE_INFINITY }
    this.sim.partition(nodes)
    await this.wait(rangeMs)
    this.sim.heal()
  }

  /** Returns the milliseconds until each member lists exactly the running members, with their tags. */
  async converge(): Promise<number> {
    let elapsedMs = 0
    while (elapsedMs < MAX_CONVERGENCE_MS && !this.running.every(({ cluster }) => this.#isRight(cluster))) {
      const stepMs = elapsedMs < 2_000 ? 20 : 100
      await this.sim.advance(stepMs)
      elapsedMs += stepMs
    }
    this.#partition.until = Math.min(this.#partition.until, this.sim.now + GRACE_MS)
    return elapsedMs
  }

  #isRight(cluster: Cluster): boolean {
    const expected = new Set(this.running.map(({ name }) => name))
    const listed = cluster.members({ status: 'alive' })
    return (
      listed.length === expected.size &&
      listed.every(({ name, tags }) => expected.has(name) && tags.version === this.#versions.get(name))
    )
  }

  #nextTags({ name }: SimulatedProcess): { version: string } {
    const version = String(this.draws.below(2 ** 31))
    this.#versions.set(name, version)
    return { version }
  }

  #onReport(reporter: string, name: string): void {
    const { side, until } = this.#partition
    const isCutOff = this.sim.now < until && side.has(reporter) !== side.has(name)
    if (!isCutOff && this.sim.now >= (this.#downUntil.get(name) ?? 0)) this.falseReports++
  }
}

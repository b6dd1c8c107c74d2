/** A fleet that uses only the public API, so that it also runs on a previous release. */
import type { Cluster } from 'folkmoot'
import type { SimulatedProcess, Simulation, simulate, Weather } from 'folkmoot/simulator'
import type { Draws } from '../../draws.ts'
import { Fleet, type Tags } from './fleet.ts'

const MAX_CONVERGENCE_MS = 150_000

export class PublicFleet extends Fleet<SimulatedProcess> {
  readonly sim: Simulation

  private constructor(sim: Simulation, draws: Draws) {
    super(sim.seed, draws)
    this.sim = sim
  }

  static async start(simulator: typeof simulate, draws: Draws, size: number): Promise<PublicFleet> {
    const sim = await simulator({
      seed: draws.below(2 ** 31),
      nodes: 1,
      pool: 'apart',
      isLight: true,
      options: { logger: { debug() {}, info() {}, warn() {}, error() {} } },
      program: (cluster, reporter) =>
        cluster.on('member-failed', ({ members }) => {
          for (const { name } of members) fleet.onFailureReport(reporter.name, name)
        }),
    })
    const fleet: PublicFleet = new PublicFleet(sim, draws)
    await fleet.add(size - 1)
    await fleet.converge()
    return fleet
  }

  get nodes(): readonly SimulatedProcess[] {
    return this.sim.nodes
  }

  get now(): number {
    return this.sim.now
  }

  advance(ms: number): Promise<void> {
    return this.sim.advance(ms)
  }

  after(ms: number, task: () => void): void {
    setTimeout(task, ms)
  }

  setWeather(faults: Partial<Weather>): void {
    this.sim.weather = faults
  }

  proxy(node: SimulatedProcess): void {
    this.sim.proxy(node)
  }

  heal(): void {
    this.sim.heal()
  }

  protected cutOff(nodes: readonly SimulatedProcess[]): void {
    this.sim.partition(nodes)
  }

  protected setPaused(node: SimulatedProcess, isPaused: boolean): void {
    if (isPaused) node.pause()
    else node.resume()
  }

  protected endProcess(node: SimulatedProcess): void {
    node.kill()
  }

  protected startMembers(count: number): Promise<unknown> {
    return this.sim.start(count, { seeds: [this.nodes[0].address] })
  }

  protected startAgain(node: SimulatedProcess, tags: Tags): Promise<unknown> {
    return node.restart({ seeds: [this.nodes[0].address], tags })
  }

  protected setTags({ cluster }: SimulatedProcess, tags: Tags): void {
    // The call can time out on a starved member. The lists show whether the tags have arrived.
    cluster.setTags(tags).catch(() => undefined)
  }

  protected announceLeaves(nodes: readonly SimulatedProcess[]): Promise<unknown> {
    return this.sim.settled(Promise.allSettled(nodes.map(({ cluster }) => cluster.leave())))
  }

  protected async untilRight(): Promise<number> {
    let elapsedMs = 0
    while (elapsedMs < MAX_CONVERGENCE_MS && !this.running.every(({ cluster }) => this.#isRight(cluster))) {
      const stepMs = elapsedMs < 2_000 ? 20 : 100
      await this.advance(stepMs)
      elapsedMs += stepMs
    }
    return elapsedMs
  }

  #isRight(cluster: Cluster): boolean {
    const expected = new Set(this.running.map(({ name }) => name))
    const listed = cluster.members({ status: 'alive' })
    return (
      listed.length === expected.size &&
      listed.every(({ name, tags }) => expected.has(name) && tags.version === this.versions.get(name))
    )
  }
}

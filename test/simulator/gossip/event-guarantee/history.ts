/** Plays restarts, newcomers and network faults on a `JudgedCluster` whose members send events. */
import type { TestContext } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { JudgedCluster } from './judged-cluster.ts'

export type Exit = 'kill' | 'leave' | 'restart'

export interface HistorySetup {
  seed: number
  members: number
  /** Whether members have a snapshot, and so replay what they have missed. */
  hasSnapshots?: boolean
  /** Whether each new process sends an event as soon as it has started. */
  greets?: boolean
  /** How many of the first members are seeds. Default: 1. */
  seedCount?: number
}

const STEP_MS = 250

export class History {
  readonly cluster: JudgedCluster
  readonly #options: ClusterOptions
  /** Events per second, by member. */
  readonly #rates = new Map<SimulatedProcess, number>()
  /** Members that have begun to exit, and when they have. */
  readonly #exits = new Map<SimulatedProcess, Promise<void>>()
  #steps = 0

  private constructor(cluster: JudgedCluster, options: ClusterOptions) {
    this.cluster = cluster
    this.#options = options
  }

  static async start(t: TestContext, setup: HistorySetup): Promise<History> {
    const { seed, members, hasSnapshots = false, greets = false, seedCount = 1 } = setup
    const options = hasSnapshots ? { snapshotPath: '/data/snapshot' } : {}
    const cluster = await JudgedCluster.start(t, members, { seed, options })
    cluster.areJoinsCurrent = false
    if (greets) cluster.program = (recorder) => recorder.send('hello')
    return new History(cluster, {
      seeds: cluster.sim.nodes.slice(0, seedCount).map(({ address }) => address),
    })
  }

  get members(): readonly SimulatedProcess[] {
    return this.cluster.sim.nodes
  }

  /** Holds for the member's later processes too. */
  setRate(member: SimulatedProcess, perSecond: number): void {
    this.#rates.set(member, perSecond)
  }

  /** Lets time pass while the members send. */
  async wait(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= STEP_MS) {
      await this.cluster.sim.advance(Math.min(left, STEP_MS))
      if (left < STEP_MS) return
      this.#steps += 1
      for (const [member, rate] of this.#rates) {
        const sentBy = (steps: number) => Math.floor((steps * STEP_MS * rate) / 1_000)
        if (!this.#exits.has(member))
          this.cluster.send(member, 'tick', sentBy(this.#steps) - sentBy(this.#steps - 1))
      }
    }
  }

  exit(member: SimulatedProcess, how: Exit): void {
    const kill = () => this.cluster.kill(member)
    const { cluster } = member
    if (how === 'kill') this.#exits.set(member, Promise.resolve(kill()))
    else
      this.#exits.set(
        member,
        (how === 'leave' ? cluster.leave() : cluster.shutdown({ restart: true })).then(kill, kill),
      )
  }

  async boot(member: SimulatedProcess): Promise<void> {
    const { sim } = this.cluster
    await sim.settled(this.#exits.get(member) ?? Promise.resolve())
    await sim.settled(member.boot(this.#options))
    this.#exits.delete(member)
  }

  async add(): Promise<void> {
    await this.cluster.sim.start(1, this.#options)
  }

  /** Ends all faults, and fails on a silent loss. A seed that has left can split the cluster for good. */
  async judge(): Promise<void> {
    const { sim } = this.cluster
    sim.heal()
    sim.weather = {}
    if (!sim.isOneView) await sim.advance('35s')
    if (!sim.isOneView) await sim.start(1, { seeds: this.members.map(({ address }) => address) })
    await this.cluster.judge()
  }
}

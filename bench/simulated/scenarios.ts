/**
 * Plays scenarios in a simulated cluster of one size: `node --expose-gc scenarios.js ORDER` prints
 * their outcomes. Each cluster has its own process, so that its memory and CPU time can be measured.
 */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { heldBytes, ownCpuMs } from '../../test/support/processes/process-cost.ts'
import { median } from '../../test/support/report/statistics.ts'
import { Meter, type Pool, restingPool } from '../../test/support/simulated/pool.ts'
import type { SimulatedNode, Transition } from '../../test/support/simulated/simulator.ts'

export interface ScaleOrder {
  members: number
  /** `Serf`: broadcasts wait for gossip intervals. */
  timing: 'Folkmoot' | 'Serf'
  /** Played in this order, in one cluster. */
  scenarios: readonly Scenario[]
  tries: number
}

export interface Outcome {
  scenario: Scenario
  /** Virtual milliseconds until every member has the result; the median of all tries. */
  durationMs: number
  /** For each member and virtual second of the scenario. */
  datagrams: number
  bytes: number
  falsePositives: number
  /** Of the simulation. */
  cpuSeconds: number
}

export interface Scale {
  outcomes: Outcome[]
  /** What one simulated member keeps for each other member. */
  bytesPerEntry: number
  /** Of the whole process, including the start. */
  cpuSeconds: number
  peakBytes: number
}

export const SEED = 7
const TIMEOUT_MS = 600_000
const REST_MS = 5_000
/** Traffic is counted for at least this time, so that it includes the late sends of a broadcast. */
const MIN_WINDOW_MS = 1_000
const RACK_SHARE = 0.1
const ROLLING = { batches: 3, share: 0.02 }

class Trial {
  readonly pool: Pool
  falsePositives = 0
  /** Whether it is right that one member declares another failed. */
  isUnreachable: (observer: string, name: string) => boolean = () => false
  #wanted: (transition: Transition) => boolean = () => false
  #seen = 0
  #lastAt = 0

  constructor({ members, timing }: ScaleOrder) {
    const options = timing === 'Serf' ? { extraGossipRounds: 0 } : {}
    this.pool = restingPool(members, { seed: SEED, options, keep: (transition) => this.#note(transition) })
  }

  get running(): SimulatedNode[] {
    return this.pool.world.nodes.filter(({ isUp }) => isUp)
  }

  anyMember(): SimulatedNode {
    const { running } = this
    return running[this.pool.world.faults.below(running.length)]
  }

  /** The time until so many matching transitions have happened. */
  timeOf(count: number, wanted: (transition: Transition) => boolean): number {
    const { world } = this.pool
    const startedAt = world.now
    this.#wanted = wanted
    this.#seen = 0
    const took = world.runUntilEvery(50, () => this.#seen >= count, TIMEOUT_MS)
    return Number.isFinite(took) ? this.#lastAt - startedAt : took
  }

  /** The time until each running member lists exactly the running members as alive. */
  convergence(): number {
    const { running } = this
    const agrees = ({ inside }: SimulatedNode) => inside?.gossip.context.members.aliveCount === running.length
    return this.pool.world.runUntilEvery(50, () => running.every(agrees), TIMEOUT_MS)
  }

  /** Kills members, and returns the time until all others have declared them failed. */
  kill(victims: readonly SimulatedNode[]): number {
    const names = new Set(victims.map(({ name }) => name))
    const before = this.isUnreachable
    this.isUnreachable = (observer, name) => names.has(name) || before(observer, name)
    for (const victim of victims) victim.kill()
    const count = victims.length * this.running.length
    return this.timeOf(count, ({ kind, name }) => kind === 'failed' && names.has(name))
  }

  #note(transition: Transition): false {
    const { kind, observer, name, at } = transition
    if (kind === 'failed' && !this.isUnreachable(observer, name)) this.falsePositives += 1
    if (this.#wanted(transition)) {
      this.#seen += 1
      this.#lastAt = at
    }
    return false
  }
}

const rackOf = ({ running }: Trial) => running.slice(0, Math.ceil(running.length * RACK_SHARE))

/** Each returns its duration. */
const SCENARIOS = {
  rest({ pool }: Trial) {
    pool.world.run(REST_MS)
    return REST_MS
  },

  event(trial: Trial) {
    const name = `deploy-${trial.pool.world.now}`
    trial.pool.world.event(trial.anyMember(), name, 'x'.repeat(32))
    return trial.timeOf(trial.running.length, (seen) => seen.kind === 'user' && seen.name === name)
  },

  query(trial: Trial) {
    const { running, pool } = trial
    for (const node of running) node.queries.answer = () => Uint8Array.of(1)
    const { answers } = trial.anyMember().queries.ask({ name: 'load' })
    return pool.world.runUntilEvery(1, () => answers.length >= running.length, 60_000)
  },

  join(trial: Trial) {
    const { world } = trial.pool
    const [seed, others] = [trial.anyMember(), trial.running.length]
    const newcomer = world.startOne()
    world.join(newcomer, seed)
    return trial.timeOf(
      others,
      ({ kind, name, observer }) => kind === 'join' && name === newcomer.name && observer !== name,
    )
  },

  kill: (trial: Trial) => trial.kill([trial.anyMember()]),

  'rack killed': (trial: Trial) => trial.kill(rackOf(trial)),

  'rack unreachable'(trial: Trial) {
    const rack = rackOf(trial)
    trial.pool.world.split(rack, trial.running.slice(rack.length))
    return trial.kill(rack)
  },

  /** The median time for a batch to leave, restart and be listed by all. */
  'rolling restart'(trial: Trial) {
    const { world, nodes } = trial.pool
    const size = Math.ceil(nodes.length * ROLLING.share)
    const times = Array.from({ length: ROLLING.batches }, (_, i) => {
      const startedAt = world.now
      const batch = nodes.slice(i * size, (i + 1) * size)
      const leaves = batch.map((node) => node.command({ type: 'leave' }))
      world.runUntilEvery(50, () => leaves.every(({ outcome }) => outcome !== undefined), TIMEOUT_MS)
      for (const node of batch) node.kill()
      for (const node of batch) {
        world.boot(node)
        world.join(node, nodes[nodes.length - 1 - world.faults.below(nodes.length >> 1)])
      }
      return world.now - startedAt + trial.convergence()
    })
    return median(times)
  },

  partition(trial: Trial) {
    const { running, pool } = trial
    const [left, right] = [running.slice(0, running.length >> 1), running.slice(running.length >> 1)]
    const names = new Set(left.map(({ name }) => name))
    const isAcross = (observer: string, name: string) => names.has(observer) !== names.has(name)
    trial.isUnreachable = isAcross
    pool.world.split(left, right)
    const count = 2 * left.length * right.length
    return trial.timeOf(count, ({ kind, observer, name }) => kind === 'failed' && isAcross(observer, name))
  },

  healing(trial: Trial) {
    trial.pool.world.network.heal()
    return trial.convergence()
  },
} satisfies Record<string, (trial: Trial) => number>

export type Scenario = keyof typeof SCENARIOS

function play(trial: Trial, scenario: Scenario, tries: number): Outcome {
  const { world } = trial.pool
  const [cpuBefore, meter] = [ownCpuMs(), new Meter(trial.pool)]
  trial.falsePositives = 0
  const times = Array.from({ length: scenario === 'rest' ? 1 : tries }, () => {
    const startedAt = world.now
    const duration = SCENARIOS[scenario](trial)
    world.run(Math.max(0, startedAt + MIN_WINDOW_MS - world.now))
    return duration
  })
  const { falsePositives } = trial
  const cost = { ...meter.read(), cpuSeconds: (ownCpuMs() - cpuBefore) / 1_000 }
  return { scenario, durationMs: median(times), falsePositives, ...cost }
}

function scale(order: ScaleOrder): Scale {
  const used = () => heldBytes(() => globalThis.gc?.())
  const before = used()
  const trial = new Trial(order)
  const bytesPerEntry = (used() - before) / order.members ** 2
  const outcomes = order.scenarios.map((scenario) => play(trial, scenario, order.tries))
  return {
    outcomes,
    bytesPerEntry,
    cpuSeconds: ownCpuMs() / 1_000,
    peakBytes: process.resourceUsage().maxRSS * 1_024,
  }
}

export async function simulate(order: ScaleOrder): Promise<Scale> {
  const args = ['--expose-gc', '--max-old-space-size=8192', import.meta.filename, JSON.stringify(order)]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  // JSON has no Infinity, so null stands for what never finished.
  return JSON.parse(stdout, (_key, value) => value ?? Number.POSITIVE_INFINITY)
}

if (process.argv[1] === import.meta.filename) console.log(JSON.stringify(scale(JSON.parse(process.argv[2]))))

/** The traffic, CPU time and memory of a large cluster, read from the kernel. */
import { setTimeout as sleep } from 'node:timers/promises'
import { LAN } from '../../../src/options/defaults.ts'
import { type Traffic, trafficSoFar } from '../processes/own-network.ts'
import { cpuOf, memoryOf } from '../processes/process-cost.ts'
import { type Kind, membersOf, type Pack } from './pack.ts'

/** Totals of all members, over `ms` milliseconds. */
export interface Usage extends Traffic {
  ms: number
  cpuMs: number
  /** The mean CPU time of the members that have their own process; NaN if none is measured. */
  ownProcessCpuMs: number
}

/** The means of the idle members of one kind that share their processes, or that do not. */
export interface IdleCost {
  kind: Kind
  isPacked: boolean
  cpuMsPerSecond: number
  mebibytes: number
  /** Per member and second. The kernel counts these only for the whole cluster. */
  datagrams: number
  bytes: number
}

/** A ping and an ack, with a margin. */
const DATAGRAMS_PER_PROBE = 2.2
/** In a small cluster, that margin is less than one indirect probe. */
const STRAY_DATAGRAMS_PER_SECOND = 10
/** Gossip has ended when the cluster has sent no more than an idle one for this time. */
const QUIET_MS = 2_000
const MIB = 2 ** 20

/** Counts from its construction until the goal of a scenario is reached and gossip has ended. */
export class GossipMeter {
  readonly #read: () => Usage
  readonly #idleDatagramsPerMs: number
  readonly #start: Usage
  /** The readings since the cluster became quiet. */
  #readings: Usage[]
  /** The first reading since the goal was reached. */
  #atGoal: Usage | undefined

  constructor(members: number, read: () => Usage, probeIntervalMs = LAN.probeInterval) {
    this.#read = read
    this.#idleDatagramsPerMs =
      (members * DATAGRAMS_PER_PROBE) / probeIntervalMs + STRAY_DATAGRAMS_PER_SECOND / 1_000
    this.#start = this.#read()
    this.#readings = [this.#start]
  }

  /** Takes a reading, and returns whether gossip has ended. */
  sample(isGoalReached: boolean): boolean {
    const now = this.#read()
    this.#atGoal = isGoalReached ? (this.#atGoal ?? now) : undefined
    const isQuietSince = ({ ms, datagrams }: Usage) =>
      now.datagrams - datagrams <= this.#idleDatagramsPerMs * Math.max(QUIET_MS, now.ms - ms)
    this.#readings.push(now)
    this.#readings = this.#readings.slice(this.#readings.findIndex(isQuietSince))
    return now.ms - this.#readings[0].ms >= QUIET_MS
  }

  /**
   * Until the goal was reached and gossip ended, or else until the last reading. Few datagrams alone
   * prove nothing: push/pulls need none, and a starved cluster sends fewer than an idle one.
   */
  usage(): Usage {
    const [first, last] = [this.#readings[0], this.#readings[this.#readings.length - 1]]
    const quiet = last.ms - first.ms >= QUIET_MS ? first : last
    const atGoal = this.#atGoal ?? last
    const end = atGoal.ms > quiet.ms ? atGoal : quiet
    const since = (what: keyof Usage) => end[what] - this.#start[what]
    return {
      ms: since('ms'),
      cpuMs: since('cpuMs'),
      ownProcessCpuMs: since('ownProcessCpuMs'),
      datagrams: since('datagrams'),
      connections: since('connections'),
      bytes: since('bytes'),
    }
  }
}

export function usageSoFar(packs: readonly Pack[], singles: readonly Pack[]): Usage {
  const cpuMsByPack = new Map(packs.map((pack) => [pack, cpuOf(pack.pid) / 1_000]))
  const cpuMsOf = (group: readonly Pack[]) =>
    group.reduce((sum, pack) => sum + (cpuMsByPack.get(pack) ?? 0), 0)
  const running = singles.filter((pack) => cpuMsByPack.has(pack))
  const ownProcessCpuMs = cpuMsOf(running) / running.length
  return { ms: performance.now(), cpuMs: cpuMsOf(packs), ownProcessCpuMs, ...trafficSoFar() }
}

export async function measureIdle(packs: readonly Pack[], ms: number): Promise<IdleCost[]> {
  const [from, before] = [performance.now(), trafficSoFar()]
  const cpuBefore = new Map(packs.map(({ pid }) => [pid, cpuOf(pid)]))
  await sleep(ms)
  const [seconds, after] = [(performance.now() - from) / 1_000, trafficSoFar()]
  const rate = (what: keyof Traffic) => (after[what] - before[what]) / membersOf(packs).length / seconds
  const costs: IdleCost[] = []
  for (const kind of new Set(packs.map((pack) => pack.kind))) {
    for (const isPacked of [true, false]) {
      const group = packs.filter((pack) => pack.kind === kind && pack.members.length > 1 === isPacked)
      if (group.length === 0) continue
      const mean = (of: (pid: number) => number) =>
        group.reduce((sum, { pid }) => sum + of(pid), 0) / membersOf(group).length
      costs.push({
        kind,
        isPacked,
        cpuMsPerSecond: mean((pid) => cpuOf(pid) - (cpuBefore.get(pid) ?? 0)) / 1_000 / seconds,
        mebibytes: mean((pid) => memoryOf(pid).resident) / MIB,
        datagrams: rate('datagrams'),
        bytes: rate('bytes'),
      })
    }
  }
  return costs
}

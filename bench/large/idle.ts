/** What the members of a large cluster cost at rest. */
import { setTimeout as sleep } from 'node:timers/promises'
import { trafficSoFar } from '../../test/harness/processes/own-network.ts'
import { cpuOf, memoryOf } from '../../test/harness/processes/process-cost.ts'
import { type Kind, membersOf, type Pack } from './pack.ts'

/** The means of the members of one kind that share their processes, or that do not. */
export interface Cost {
  kind: Kind
  isPacked: boolean
  cpuMsPerSecond: number
  mebibytes: number
}

export interface Idle {
  ms: number
  /** Per member and second. */
  datagrams: number
  bytes: number
  costs: Cost[]
}

/** A ping and an ack, with a margin. */
const IDLE_DATAGRAMS_PER_SECOND = 2.2
/** What an isolated member of an earlier cluster can send. */
const STRAY_DATAGRAMS_PER_SECOND = 20
const SAMPLE_MS = 2_000
const MIB = 2 ** 20

/** Waits until the members have nothing left to gossip. Returns whether they did within the limit. */
export async function settle(packs: readonly Pack[], limitMs: number): Promise<boolean> {
  const idleRate = membersOf(packs).length * IDLE_DATAGRAMS_PER_SECOND + STRAY_DATAGRAMS_PER_SECOND
  const endsAt = Date.now() + limitMs
  do {
    const before = trafficSoFar().datagrams
    await sleep(SAMPLE_MS)
    if (trafficSoFar().datagrams - before <= (idleRate * SAMPLE_MS) / 1_000) return true
  } while (Date.now() < endsAt)
  return false
}

export async function measureIdle(packs: readonly Pack[], ms: number): Promise<Idle> {
  const [from, before] = [performance.now(), trafficSoFar()]
  const cpuBefore = new Map(packs.map(({ pid }) => [pid, cpuOf(pid)]))
  await sleep(ms)
  const [seconds, after] = [(performance.now() - from) / 1_000, trafficSoFar()]
  const costs: Cost[] = []
  for (const kind of ['Folkmoot', 'Serf'] as const) {
    for (const isPacked of [true, false]) {
      const group = packs.filter((pack) => pack.kind === kind && pack.members.length > 1 === isPacked)
      if (group.length === 0) continue
      const mean = (of: (pid: number) => number) =>
        group.reduce((sum, { pid }) => sum + of(pid), 0) / membersOf(group).length
      const cpuMsPerSecond = mean((pid) => cpuOf(pid) - (cpuBefore.get(pid) ?? 0)) / 1_000 / seconds
      costs.push({ kind, isPacked, cpuMsPerSecond, mebibytes: mean((pid) => memoryOf(pid).resident) / MIB })
    }
  }
  const rate = (what: 'datagrams' | 'bytes') =>
    (after[what] - before[what]) / membersOf(packs).length / seconds
  return { ms, datagrams: rate('datagrams'), bytes: rate('bytes'), costs }
}

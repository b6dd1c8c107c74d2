/**
 * One large cluster, from its first join through the chosen scenarios, in a process and network
 * namespace of its own: `node trial.js own|shared ORDER` prints the result.
 */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { LAN } from '../../../src/options/defaults.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'
import { messageOf } from '../../../src/util/error-text.ts'
import { hasSerfLibrary } from '../measured/serf-library-process.ts'
import { hasOwnNetwork, runInOwnNetwork, trafficSoFar } from '../processes/own-network.ts'
import { releasedFolder } from '../released.ts'
import type { Context } from '../report/report.ts'
import { packSizes, SINGLE_PROCESSES } from './capacity.ts'
import { hasFirewall } from './firewall.ts'
import { podIdentity, shortIdentity } from './identities.ts'
import { type Churn, type Flow, type Formation, LargeCluster, type Measurement } from './large-cluster.ts'
import { type IdleCost, measureIdle } from './meter.ts'
import { type Kind, MachineLimit, type Pack } from './pack.ts'
import { MIN_SETTLE_MS, waitForRest } from './rest.ts'

/** The kinds of members in each system, in equal shares. The seed is of the first kind. */
export const SYSTEMS = {
  Folkmoot: ['Folkmoot'],
  Serf: ['Serf'],
  mixed: ['Folkmoot', 'Serf'],
  previous: ['previous'],
  upgrade: ['Folkmoot', 'previous'],
} as const satisfies Record<string, readonly Kind[]>
export type System = keyof typeof SYSTEMS

/** The longest wait in each scenario, in the order in which a cluster goes through them. */
export const LIMITS_MS = {
  join: 30_000,
  burst: 40_000,
  idle: 0,
  event: 6_000,
  flow: 30_000,
  crash: 30_000,
  newcomer: 10_000,
  deploy: 60_000,
  unreachable: 30_000,
  isolated: 90_000,
  partition: 60_000,
  heal: 40_000,
  replace: 60_000,
}
export type Scenario = keyof typeof LIMITS_MS

export interface TrialOrder {
  system: System
  members: number
  /**
   * The cluster forms in a burst if `burst` is among them, and otherwise at `joinsPerSecond`. With
   * `replace`, its members have the names and tags of pods.
   */
  scenarios: readonly Scenario[]
  joinsPerSecond: number
  /** The tries of `event`, and up to `SINGLE_PROCESSES` tries of `crash` and `newcomer`. */
  repeats: number
  idleMs: number
  /** Replaces the wait for rest before `idle`. */
  settleMs?: number | undefined
  /** Of Folkmoot's members. All members get one random key, unless `encryptionKeys` is empty. */
  options?: ClusterOptions
  /** Undefined: the partition heals as soon as all members have detected it. */
  partitionMs: number | undefined
  /** Replaces `DEPLOY`. */
  churn?: Churn
  /**
   * For a run that only judges, with Folkmoot alone. The members' transport makes the partition, and
   * a scenario ends when its result has stood for this time, although gossip may go on.
   */
  holdMs?: number
  /** Replaces all of `LIMITS_MS`. */
  limitMs: number | undefined
}

export interface Trial {
  formation: Formation
  /** Whether scenarios were left out because the cluster did not come to rest. */
  isAbandoned: boolean
  idle: IdleCost[]
  /** `subject` is the kind of the one member that the scenario is about. */
  measurements: (Measurement & { scenario: Scenario; subject?: Kind | undefined })[]
}

interface Failure {
  reason: string
  isMachineLimit: boolean
}

export const DEPLOY: Churn = { replacements: 10, intervalMs: 1_000 }
export const FLOW: Flow = { events: 50, intervalMs: 100 }
const KEY_BYTES = 32
const REPAIR_LIMIT_MS = 20_000
/** Folkmoot would take closer crashes for a mass failure. */
const CRASH_INTERVAL_MS = 6_000
/** A random pause of up to this length spreads the tries over the probe and gossip intervals. */
const MAX_PAUSE_MS = 1_000

/** Every member works for each join, so a larger cluster gets a lower rate: 8 a second for 1,000. */
export function defaultJoinRate(members: number): number {
  return Math.max(1, Math.min(15, Math.floor(8_000 / members)))
}

/** A replacement is a join and a leave, so its rate is lower: 5 a second by default. */
export function replacementRate(joinsPerSecond: number): number {
  return joinsPerSecond / 3
}

/** The systems that were asked for, or else `defaults`, without those that are not installed. */
export function chooseSystems({ systems, withRelease }: Context, defaults: readonly System[]): System[] {
  const isSystem = (name: string): name is System => Object.hasOwn(SYSTEMS, name)
  const has = (system: System, kind: Kind) => SYSTEMS[system].some((one) => one === kind)
  const names = [...new Set([...(systems ?? defaults), ...(withRelease ? ['previous'] : [])])]
  const chosen = names.filter(isSystem).filter((system) => hasSerfLibrary || !has(system, 'Serf'))
  // Its build needs the registry, which a trial's namespace cannot reach.
  if (chosen.some((system) => has(system, 'previous'))) releasedFolder()
  return chosen
}

/** A shorter measurement only shows that the scenario works, so it does not wait for rest. */
function isFullIdle(idleMs: number): boolean {
  return idleMs >= MIN_SETTLE_MS
}

/** A rough estimate for the progress line. */
export function expectedSeconds(orders: readonly TrialOrder[]): number {
  const secondsOf = ({ system, members, scenarios, joinsPerSecond, repeats, ...order }: TrialOrder) => {
    const singles = Math.min(repeats, SINGLE_PROCESSES)
    const seconds: Record<Scenario, number> = {
      join: 0,
      burst: 0,
      idle: (order.idleMs + (order.settleMs ?? (isFullIdle(order.idleMs) ? MIN_SETTLE_MS : 0))) / 1_000,
      event: 3 * repeats,
      flow: (FLOW.events * FLOW.intervalMs) / 1_000 + 4,
      crash: singles * (system === 'Serf' ? 14 : 6),
      newcomer: 4 * singles,
      deploy: ((order.churn ?? DEPLOY).replacements * DEPLOY.intervalMs) / 1_000 + 10,
      unreachable: 15,
      isolated: 60,
      partition: scenarios.includes('heal') ? 0 : 35,
      heal: (order.partitionMs ?? 30_000) / 1_000 + 15,
      replace: members / replacementRate(joinsPerSecond) + 15,
    }
    const formation = 8 + members / (scenarios.includes('burst') ? 20 : joinsPerSecond)
    return scenarios.reduce((sum, scenario) => sum + seconds[scenario], formation)
  }
  return orders.reduce((sum, order) => sum + secondsOf(order), 0)
}

export async function runTrial(order: TrialOrder): Promise<Trial> {
  const output = await runInOwnNetwork(import.meta.filename, [JSON.stringify(order), String(hasFirewall())])
  // On a shared loopback, the kernel's counters include other programs.
  const isUnknown = (key: string) => !hasOwnNetwork() && ['datagrams', 'connections', 'bytes'].includes(key)
  const result: Trial | Failure = JSON.parse(output, (key, value) =>
    isUnknown(key) ? Number.NaN : (value ?? Number.NaN),
  )
  if ('reason' in result) throw new (result.isMachineLimit ? MachineLimit : Error)(result.reason)
  return result
}

/** The scenario that the progress lines are about. */
let current: Scenario = 'join'

async function play(cluster: LargeCluster, order: TrialOrder, isOwnNetwork: boolean): Promise<Trial> {
  const { scenarios, repeats } = order
  const kinds: readonly Kind[] = SYSTEMS[order.system]
  const start = (sizes: number[]) => cluster.start(sizes.map((size, i) => [kinds[i % kinds.length], size]))
  const limit = (scenario: Scenario) => order.limitMs ?? LIMITS_MS[scenario]
  const [seed, ...singles] = await start(Array(1 + SINGLE_PROCESSES).fill(1))
  const packs = await start(packSizes(order.members))
  // The seed is left out, since it serves every join.
  if (kinds.length === 1) cluster.singles = singles

  const first = scenarios.includes('burst') ? 'burst' : 'join'
  current = first
  const intervalMs = first === 'burst' ? 0 : 1_000 / order.joinsPerSecond
  const formation = await cluster.join([...singles, ...packs], seed, intervalMs, limit(first))
  const trial: Trial = { formation, isAbandoned: formation.hasCollapsed, idle: [], measurements: [] }
  let last: Measurement = formation
  const record = (scenario: Scenario, measurement: Measurement, subject?: Pack) => {
    last = measurement
    trial.measurements.push({ ...measurement, scenario, subject: subject?.kind })
  }
  record(first, formation)

  // On a shared loopback, the datagrams of other programs can hide the end of gossip.
  const isAtRest = ({ missing, hasGossipEnded }: Measurement) =>
    missing === 0 && (hasGossipEnded || !isOwnNetwork)
  /** Runs `measure` if the scenario was chosen, and if the cluster comes to rest. */
  const atRest = async (scenario: Scenario, measure: () => Promise<void>) => {
    if (!scenarios.includes(scenario) || trial.isAbandoned) return
    current = scenario
    if (!isAtRest(last)) last = await cluster.repair(Math.max(REPAIR_LIMIT_MS, order.limitMs ?? 0))
    trial.isAbandoned = !isAtRest(last)
    if (trial.isAbandoned) {
      // The verdict on the last scenario also covers the wait for rest.
      trial.measurements[trial.measurements.length - 1].saturatedMs += last.saturatedMs
      return
    }
    await sleep(MAX_PAUSE_MS * Math.random())
    await measure()
  }

  await atRest('idle', async () => {
    const read = isOwnNetwork ? trafficSoFar : undefined
    if (order.settleMs !== undefined) await sleep(order.settleMs)
    else if (isFullIdle(order.idleMs) && !(await waitForRest(order.members, read))) return
    trial.idle = await measureIdle(cluster.packs, order.idleMs)
  })
  for (let i = 0; i < repeats; i++)
    await atRest('event', async () =>
      record(
        'event',
        await cluster.events([packs[i % packs.length]], { events: 1, intervalMs: 0 }, limit('event')),
      ),
    )
  await atRest('flow', async () => record('flow', await cluster.events(packs, FLOW, limit('flow'))))
  let nextCrashAt = 0
  for (const victim of singles.slice(0, repeats))
    await atRest('crash', async () => {
      await sleep(Math.max(0, nextCrashAt - Date.now()))
      nextCrashAt = Date.now() + CRASH_INTERVAL_MS
      record('crash', await cluster.crash(victim, limit('crash')), victim)
    })
  for (const { kind } of singles.slice(0, repeats))
    await atRest('newcomer', async () => {
      const [newcomer] = await cluster.start([[kind, 1]])
      record('newcomer', await cluster.join([newcomer], seed, 0, limit('newcomer')), newcomer)
    })
  await atRest('deploy', async () =>
    record('deploy', await cluster.churn(packs, seed, order.churn ?? DEPLOY, limit('deploy'))),
  )
  await atRest('unreachable', async () =>
    record('unreachable', await cluster.isolate(seed, 'others', limit('unreachable')), seed),
  )
  await atRest('isolated', async () => {
    const [loner] = await cluster.start([[kinds[0], 1]])
    await cluster.join([loner], packs[0], 0, limit('newcomer'))
    record('isolated', await cluster.isolate(loner, 'itself', limit('isolated')), loner)
  })

  const isHealed = scenarios.includes('heal')
  await atRest(isHealed ? 'heal' : 'partition', async () => {
    const side = [...packs.slice(packs.length / 2), ...singles.slice(1)]
    const healsAt = Date.now() + (order.partitionMs ?? 0)
    current = 'partition'
    const { detection, heal } = await cluster.partition(
      side.filter((pack) => cluster.packs.includes(pack)),
      (isHealed ? order.partitionMs : undefined) ?? limit('partition'),
    )
    record('partition', detection)
    if (!isHealed) return
    await sleep(Math.max(0, healsAt - Date.now()))
    current = 'heal'
    record('heal', await heal(limit('heal')))
  })
  await atRest('replace', async () =>
    record(
      'replace',
      await cluster.replace(seed, 1_000 / replacementRate(order.joinsPerSecond), limit('replace')),
    ),
  )
  return trial
}

const [, script, loopback, orderJson, canUseFirewall] = process.argv
if (script === import.meta.filename) {
  const order: TrialOrder = JSON.parse(orderJson)
  const identityOf = order.scenarios.includes('replace') ? podIdentity : shortIdentity
  const firewall = loopback === 'own' && canUseFirewall === 'true' ? 'firewall' : 'none'
  const options = { encryptionKeys: [randomBytes(KEY_BYTES).toString('base64')], ...order.options }
  const cluster = new LargeCluster({
    options,
    probeIntervalMs: Math.min(LAN.probeInterval, validateOptions(options, 'member').probeInterval),
    identityOf,
    cutter: order.holdMs === undefined ? firewall : 'transport',
    holdMs: order.holdMs,
    onProgress: (line) => console.error(`  ${current}: ${line}`),
  })
  const trial = await play(cluster, order, loopback === 'own').catch(
    (error: unknown): Failure => ({
      reason: messageOf(error),
      isMachineLimit: error instanceof MachineLimit,
    }),
  )
  await cluster.end()
  process.stdout.write(JSON.stringify(trial), () => process.exit(0))
}

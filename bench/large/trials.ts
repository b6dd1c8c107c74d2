/**
 * The trials of large clusters, in a network namespace of their own:
 * `node trials.js own ORDER` prints the result, and its progress to standard error.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { runInOwnNetwork } from '../../test/harness/processes/own-network.ts'
import { type Idle, measureIdle, settle } from './idle.ts'
import { LargeCluster, type Outcome } from './large-cluster.ts'
import { type Kind, membersOf, type Pack } from './pack.ts'

export type System = Kind | 'mixed'

type Step = 'form' | 'repair' | 'settle' | 'event' | 'failure' | 'partition' | 'heal' | 'alone' | 'all'

export interface ComparisonOrder {
  systems: readonly System[]
  members: number
  /** Besides the processes with one member. A multiple of four, so that each side has both kinds. */
  packs: number
  events: number
  idleMs: Record<System, number>
  /** From the end of the gossip about a partition until it heals. */
  partitionMs: number
  /** No wait lasts beyond the limit `all`, which counts from the start. */
  limitsMs: Record<Step, number>
}

export interface Trials {
  system: System
  formed: Outcome
  /** Whether all lists were complete and gossip had ended when `idle` was measured. */
  isSettled: boolean
  idle: Idle
  events: Outcome[]
  unreachable: Outcome
  crashes: (Outcome & { kind: Kind })[]
  /** For each side. */
  partition: Outcome[]
  healed: Outcome
  alone: Outcome
  falseFailures: number
  falseFailuresInHealing: number
}

export interface GrowthOrder {
  kind: Kind
  sizes: readonly number[]
  /** The processes that each size adds. */
  packs: number
  idleMs: number
  /** For all sizes together. */
  limitMs: number
}

export interface Growth extends Pick<Trials, 'formed' | 'isSettled' | 'idle' | 'falseFailures'> {
  members: number
}

/** One member is isolated, and the others are killed. */
const SINGLE_PROCESSES = 4
/** Folkmoot would take closer crashes for a mass failure. */
const CRASH_INTERVAL_MS = 6_000
/** The pause before an event. Its random part spreads the events over Serf's gossip interval. */
const EVENT_PAUSE_MS = 1_500
const GOSSIP_INTERVAL_MS = 200

/** The share of the remaining time after which a growing cluster's lists are repaired. */
const FORM_SHARE = 0.6

const PROGRAM = fileURLToPath(import.meta.url)

export async function compare(order: ComparisonOrder): Promise<Trials[]> {
  return JSON.parse(await runInOwnNetwork(PROGRAM, [JSON.stringify(order)]))
}

export async function grow(order: GrowthOrder): Promise<Growth[]> {
  return JSON.parse(await runInOwnNetwork(PROGRAM, [JSON.stringify(order)]))
}

const seconds = () => Math.round(performance.now() / 1_000)

function logged<Result>(what: string, result: Result): Result {
  console.error(`${seconds()} s: ${what}: ${JSON.stringify(result)}`)
  return result
}

/** Divides the members evenly among the packs. */
function sizesOf(members: number, packs: number): number[] {
  return Array.from({ length: packs }, (_, i) => Math.ceil((members - i) / packs))
}

/**
 * Measures one cluster after the other. Only the isolated member of each outlives its cluster,
 * because Serf's needs many minutes.
 */
class Comparison {
  readonly #order: ComparisonOrder
  /** The isolated members that are still measured, and how long each was suspended. */
  readonly #suspendedMs = new Map<Pack, number>()

  constructor(order: ComparisonOrder) {
    this.#order = order
  }

  async run(): Promise<Trials[]> {
    const all = []
    for (const system of this.#order.systems) all.push(await this.#trials(system))
    return Promise.all(all.map(async (trials) => ({ ...trials, alone: await trials.alone })))
  }

  #limit(step: Step): number {
    const { limitsMs } = this.#order
    return Math.max(0, Math.min(limitsMs[step], limitsMs.all - performance.now()))
  }

  async #trials(system: System): Promise<Omit<Trials, 'alone'> & { alone: Promise<Outcome> }> {
    const { members, idleMs } = this.#order
    const log = <Result>(what: string, result: Result) => logged(`${system}, ${what}`, result)
    const kindOf = (i: number): Kind => (system !== 'mixed' ? system : i % 2 === 0 ? 'Folkmoot' : 'Serf')
    const cluster = new LargeCluster()
    const sizes = sizesOf(members - SINGLE_PROCESSES, this.#order.packs)
    const packs = await cluster.start(sizes.map((size, i) => [kindOf(i), size]))
    const [last, ...victims] = await cluster.start(
      Array.from({ length: SINGLE_PROCESSES }, (_, i) => [kindOf(i), 1]),
    )

    const formed = log('formed', await cluster.form(cluster.packs, this.#limit('form')))
    const isComplete = await cluster.repair(this.#limit('repair'))
    const isSettled = log('settled', (await settle(cluster.packs, this.#limit('settle'))) && isComplete)
    const idle = log('idle', await this.#undisturbed(() => measureIdle(cluster.packs, idleMs[system])))

    const isolation = cluster.isolate(last)
    this.#suspendedMs.set(last, 0)
    const alone = isolation.itself(this.#limit('alone')).then(async ({ ms, share }) => {
      const runningMs = ms - (this.#suspendedMs.get(last) ?? 0)
      this.#suspendedMs.delete(last)
      await last.kill()
      return log('alone', { ms: runningMs, share })
    })
    const unreachable = log('unreachable', await isolation.others(this.#limit('failure')))
    const events = log('events', await this.#events(cluster, packs))
    const crashing = victims.map(async (victim, i) => {
      await sleep(i * CRASH_INTERVAL_MS)
      return { kind: victim.kind, ...(await cluster.crash(victim, packs, this.#limit('failure'))) }
    })
    const crashes = log('crashes', await Promise.all(crashing))

    const { detected, heal } = await cluster.partition(
      packs.slice(packs.length / 2),
      this.#limit('partition'),
    )
    const partition = log('partition', detected)
    await sleep(this.#order.partitionMs)
    const falseFailures = log('false failures', cluster.takeFalseFailures().length)
    const healed = log('healed', await heal(this.#limit('heal')))
    const falseFailuresInHealing = log('false failures in healing', cluster.takeFalseFailures().length)
    await cluster.end()
    const failures = { unreachable, crashes, partition, healed, alone, falseFailures, falseFailuresInHealing }
    return { system, formed, isSettled, idle, events, ...failures }
  }

  async #events(cluster: LargeCluster, senders: readonly Pack[]): Promise<Outcome[]> {
    const outcomes: Outcome[] = []
    for (let i = 0; i < this.#order.events; i++) {
      await sleep(EVENT_PAUSE_MS + GOSSIP_INTERVAL_MS * Math.random())
      outcomes.push(await cluster.event(senders[i % senders.length], `e${i}`, this.#limit('event')))
    }
    return outcomes
  }

  /** Suspends the isolated members of earlier clusters during a measurement. That time does not count. */
  async #undisturbed(measure: () => Promise<Idle>): Promise<Idle> {
    for (const pack of this.#suspendedMs.keys()) pack.signal('SIGSTOP')
    const idle = await measure()
    for (const [pack, ms] of this.#suspendedMs) {
      this.#suspendedMs.set(pack, ms + idle.ms)
      pack.signal('SIGCONT')
    }
    return idle
  }
}

/** Each size takes the time that it needs, so the last ones may not be tried. */
async function runGrowth({ kind, sizes, packs, idleMs, limitMs }: GrowthOrder): Promise<Growth[]> {
  const cluster = new LargeCluster()
  const steps: Growth[] = []
  const left = () => Math.max(0, limitMs - idleMs - performance.now())
  for (const members of sizes) {
    if (left() === 0) break
    const added = sizesOf(members - membersOf(cluster.packs).length, packs)
    const formed = await cluster.form(
      await cluster.start(added.map((size) => [kind, size])),
      left() * FORM_SHARE,
    )
    const isSettled = (await cluster.repair(left())) && (await settle(cluster.packs, left()))
    const idle = await measureIdle(cluster.packs, idleMs)
    steps.push(
      logged(kind, { members, formed, isSettled, idle, falseFailures: cluster.takeFalseFailures().length }),
    )
  }
  await cluster.end()
  return steps
}

const [, script, loopback, text] = process.argv
if (script === PROGRAM) {
  if (loopback !== 'own')
    throw new Error('these trials change the firewall, so they need their own namespace')
  const order: ComparisonOrder | GrowthOrder = JSON.parse(text)
  console.log(JSON.stringify('sizes' in order ? await runGrowth(order) : await new Comparison(order).run()))
  process.exit(0)
}

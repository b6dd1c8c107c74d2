/**
 * Several members of a large cluster send user events. Each system has a cluster of its own, and
 * they take turns: `node event-cost.js own|shared ORDER` prints the result.
 */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../test/support/eventually.ts'
import { shortIdentity } from '../../test/support/large/identities.ts'
import { usageSoFar } from '../../test/support/large/meter.ts'
import { type Kind, membersOf, type OnLine, Pack, type PackSetup } from '../../test/support/large/pack.ts'
import { runInOwnNetwork } from '../../test/support/processes/own-network.ts'
import { quantile } from '../../test/support/report/statistics.ts'
import { Schedule } from '../schedule.ts'

export interface CostOrder {
  kinds: readonly Kind[]
  members: number
  /** Events a second, of all senders together. */
  rates: readonly number[]
  rounds: number
  turnMs: number
}

export interface Turn {
  /** Of all members, until the last event has spread. */
  cpuMsPerSecond: number
  medianMs: number
  p99Ms: number
  deliveredShare: number
}

export interface Cost {
  kind: Kind
  rate: number
  turns: Turn[]
}

/** The members that have a process of their own. The others share two. */
export const SINGLES = 4
export const SENDERS = 5
const SETUP: PackSetup = { cutter: 'none', options: { encryptionKeys: [randomBytes(32).toString('base64')] } }
const JOIN_INTERVAL_MS = 70
const FORMATION_LIMIT_MS = 120_000
/** Serf's gossip about an event ends within this time. */
const SPREAD_MS = 1_000

export async function eventCosts(order: CostOrder): Promise<Cost[]> {
  return JSON.parse(await runInOwnNetwork(import.meta.filename, [JSON.stringify(order)]))
}

class SendingCluster {
  readonly kind: Kind
  #packs: Pack[] = []
  readonly #pairs = new Set<string>()
  readonly #sentAt = new Map<string, number>()
  #events = 0
  #delays: number[] = []

  constructor(kind: Kind) {
    this.kind = kind
  }

  async form(size: number, subnet: number): Promise<void> {
    const members = Array.from({ length: size }, (_, number) => ({
      ...shortIdentity(number),
      ...{ number, ip: `127.${100 + (process.pid % 100)}.${subnet}.${number + 1}`, kind: this.kind },
    }))
    const half = Math.round((SINGLES + size) / 2)
    const singles = members.slice(0, SINGLES).map((member) => [member])
    const groups = [members.slice(SINGLES, half), members.slice(half), ...singles]
    this.#packs = await Promise.all(groups.map((group) => Pack.start(group, SETUP, this.#onLine)))
    const [seed] = members
    for (const pack of this.#packs) {
      for (const member of pack.members.filter((one) => one !== seed)) {
        if (!(await pack.join(member, seed))) throw new Error(`a member of ${this.kind} could not join`)
        await sleep(JOIN_INTERVAL_MS)
      }
    }
    await eventually(`the cluster of ${this.kind} forms`, () => this.#pairs.size === size * (size - 1), {
      within: FORMATION_LIMIT_MS,
    })
  }

  async send(rate: number, durationMs: number): Promise<Turn> {
    const count = Math.ceil((rate * durationMs) / 1_000)
    const before = usageSoFar(this.#packs, [])
    this.#sentAt.clear()
    this.#delays = []
    for (let i = 1; i <= count; i++) {
      const name = `e${this.#events++}`
      this.#sentAt.set(name, Date.now())
      this.#packs[this.#events % SENDERS].userEvent(name)
      if (i < count) await sleep(Math.max(0, before.ms + (i * 1_000) / rate - performance.now()))
    }
    await sleep(SPREAD_MS)
    const after = usageSoFar(this.#packs, [])
    return {
      cpuMsPerSecond: (1_000 * (after.cpuMs - before.cpuMs)) / (after.ms - before.ms),
      medianMs: quantile(this.#delays, 0.5),
      p99Ms: quantile(this.#delays, 0.99),
      deliveredShare: this.#delays.length / (count * membersOf(this.#packs).length),
    }
  }

  readonly #onLine: OnLine = (type, observer, subject, at) => {
    if (type === 'alive' && observer !== subject) this.#pairs.add(`${observer} ${subject}`)
    const sentAt = type === 'event' ? this.#sentAt.get(subject) : undefined
    if (sentAt !== undefined) this.#delays.push(at - sentAt)
  }
}

async function run({ kinds, members, rates, rounds, turnMs }: CostOrder): Promise<Cost[]> {
  const clusters = kinds.map((kind) => ({ cluster: new SendingCluster(kind) }))
  for (const [subnet, { cluster }] of clusters.entries()) await cluster.form(members, subnet)
  const schedule = new Schedule(clusters)
  await schedule.run(1, ({ cluster }) => cluster.send(Math.max(...rates), turnMs))
  const costs: Cost[] = []
  for (const rate of rates)
    for (const { cluster, samples } of await schedule.run(rounds, (one) => one.cluster.send(rate, turnMs)))
      costs.push({ kind: cluster.kind, rate, turns: samples })
  return costs
}

const [, script, , order] = process.argv
if (script === import.meta.filename) {
  console.log(JSON.stringify(await run(JSON.parse(order))))
  process.exit(0)
}

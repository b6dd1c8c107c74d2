/**
 * One cluster of processes, and how soon all of them know what happens:
 * `node dissemination.js own|shared ORDER` prints the result.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { runInOwnNetwork, trafficSoFar } from '../../test/harness/processes/own-network.ts'
import { cpuOf } from '../../test/harness/processes/process-cost.ts'
import { median } from '../../test/harness/report/statistics.ts'
import { type AskingMember, type MemberKind, ProcessPool, starterOf, type Times } from './pool.ts'

export interface DisseminationOrder {
  trial: keyof typeof TRIALS
  kind: MemberKind
  count: number
  /** So many of them, the last ones, are a `serf agent`. If there are any, only they are killed. */
  agents: number
  tries: number
  /** The milliseconds between the forming of the cluster and the trial. */
  settle: number
  /** The milliseconds of each measured load. */
  load: number
}

/** Per member and second at a number of events a second. */
export interface Load {
  rate: number
  datagrams: number
  bytes: number
  /** Milliseconds. */
  cpu: number
}

/** Shares of all deliveries at a number of events a second. */
export interface Deliveries {
  rate: number
  /** Heard after a later event of the same sender. */
  inverted: number
  missed: number
}

export type Known =
  | 'firstEvent'
  | 'event'
  | 'query'
  | 'tags'
  | 'join'
  | 'death'
  | 'agentDeath'
  | 'mostKilled'
  | 'silence'

/** What a trial has measured. Times are the milliseconds until all knew, one for each try. */
export interface Dissemination extends Partial<Record<Known, number[]>> {
  loads?: Load[]
  deliveries?: Deliveries[]
}

type Pool = ProcessPool<AskingMember>

const BETWEEN_QUERIES = 600
/** Milliseconds between a start and its join, and between that and the next death. */
const CALM = 2_000
/** The first events of new processes run code that V8 has not compiled yet. */
const COLD_EVENTS = 7
const RATES = [0, 1, 10]
/** The rest lasts so many times as long as a load, since its push/pulls are half a minute apart. */
const REST = 3
const ORDER_RATES = [10, 100, 1_000]
/** A burst ends after so many events. */
const MAX_EVENTS = 2_000

export async function measureDissemination(order: DisseminationOrder): Promise<Dissemination> {
  const output = await runInOwnNetwork(fileURLToPath(import.meta.url), [JSON.stringify(order)])
  // JSON has no Infinity, so null stands for what never came.
  return JSON.parse(output, (_key, value) => value ?? Number.POSITIVE_INFINITY)
}

const last = (times: Times, of: number) => times[of - 1] ?? Number.POSITIVE_INFINITY

async function load(pool: ProcessPool, rate: number, milliseconds: number): Promise<Load> {
  const { members } = pool
  const [from, cpu] = [trafficSoFar(), members.map(({ pid }) => cpuOf(pid))]
  const begun = performance.now()
  for (let sent = 0; performance.now() - begun < milliseconds; sent++) {
    await sleep(rate === 0 ? milliseconds : Math.max(0, begun + (sent * 1_000) / rate - performance.now()))
    if (rate > 0) await members[sent % members.length].userEvent(`load-${rate}-${sent}`)
  }
  const seconds = (performance.now() - begun) / 1_000
  const until = trafficSoFar()
  const each = (total: number) => total / members.length / seconds
  return {
    rate,
    datagrams: each(until.datagrams - from.datagrams),
    bytes: each(until.bytes - from.bytes),
    cpu: median(members.map(({ pid }, i) => (cpuOf(pid) - cpu[i]) / 1_000 / seconds)),
  }
}

async function messages(
  pool: Pool,
  { count, tries, load: milliseconds }: DisseminationOrder,
): Promise<Dissemination> {
  const loads: Load[] = []
  const [firstEvent, event, tags, query]: number[][] = [[], [], [], []]
  for (let i = 0; i < COLD_EVENTS; i++) firstEvent.push(last(await pool.event(tries + i), count))
  for (const rate of RATES)
    loads.push(await load(pool, rate, rate === 0 ? REST * milliseconds : milliseconds))
  await sleep(CALM)
  for (let i = 0; i < tries; i++) event.push(last(await pool.event(i), count))
  for (let i = 0; i < tries; i++)
    tags.push(last(await pool.update(i, (member) => member.setTags(`${i}`)), count))
  for (let i = 0; i < tries; i++) {
    await sleep(BETWEEN_QUERIES * (0.5 + Math.random()))
    query.push(await pool.members[i % count].query(`q${i}`))
  }
  return { loads, firstEvent, event, tags, query }
}

/** One member after the other is killed, and joins again. */
async function deaths(pool: Pool, { count, agents, tries }: DisseminationOrder): Promise<Dissemination> {
  const [death, join]: number[][] = [[], []]
  for (let i = 0; i < tries; i++) {
    const victims = [count - 1 - (i % (agents || count - 1))]
    for (const times of await pool.fail(victims)) death.push(last(times, count - 1))
    const [times] = await pool.revive(victims, CALM)
    // Now and then another member finds it before it joins.
    if (times[0] >= 0) join.push(last(times, count - 1))
    await sleep(CALM)
  }
  return agents > 0 ? { agentDeath: death } : { death, join }
}

/** Four of five members fail at once. The cluster serves for one try. */
async function mostFail(pool: Pool, how: 'killed' | 'silent'): Promise<number[]> {
  const survivors = Math.ceil(pool.members.length / 5)
  const all = await pool.fail([...pool.members.keys()].slice(survivors), how)
  return [Math.max(...all.map((times) => last(times, survivors)))]
}

/** The first and the last member send bursts of events. */
async function bursts(pool: Pool, { count, load: milliseconds }: DisseminationOrder): Promise<Dissemination> {
  const senders = [pool.members[0], pool.members[count - 1]]
  const deliveries: Deliveries[] = []
  for (const rate of ORDER_RATES) {
    const events = Math.min(MAX_EVENTS, (rate * milliseconds) / 1_000)
    const begun = performance.now()
    const send = async (sender: AskingMember, first: number) => {
      for (let number = first; number < events; number += senders.length) {
        const wait = begun + (number * 1_000) / rate - performance.now()
        if (wait > 0) await sleep(wait)
        // An agent sends longer messages first, so all have one length.
        await sender.userEvent(`${rate}-${String(number).padStart(4, '0')}`)
      }
    }
    await Promise.all(senders.map(send))
    await sleep(milliseconds / 2)
    let [heard, inverted] = [0, 0]
    for (const names of pool.takeEvents()) {
      const newest = senders.map(() => 0)
      for (const name of new Set(names)) {
        const [itsRate, number] = name.split('-').map(Number)
        if (itsRate !== rate) continue
        heard += 1
        if (number < newest[number % senders.length]) inverted += 1
        else newest[number % senders.length] = number
      }
    }
    deliveries.push({ rate, inverted: inverted / heard, missed: 1 - heard / (events * count) })
  }
  return { deliveries }
}

const TRIALS = {
  messages,
  deaths,
  bursts,
  mostKilled: async (pool: Pool): Promise<Dissemination> => ({ mostKilled: await mostFail(pool, 'killed') }),
  silence: async (pool: Pool): Promise<Dissemination> => ({ silence: await mostFail(pool, 'silent') }),
}

async function run(order: DisseminationOrder): Promise<Dissemination> {
  const { trial, kind, count, agents, settle } = order
  const [start, startAgent] = [starterOf(kind), starterOf('serf agent')]
  const pool = new ProcessPool((number) => (number < count - agents ? start : startAgent)(number))
  try {
    await pool.form(count)
    await sleep(settle)
    return await TRIALS[trial](pool, order)
  } finally {
    await pool.end()
  }
}

const [, script, , order] = process.argv
if (script === fileURLToPath(import.meta.url)) {
  console.log(JSON.stringify(await run(JSON.parse(order))))
  process.exit(0)
}

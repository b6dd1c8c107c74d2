/**
 * One cluster of processes, and how soon all of them have the result of an operation:
 * `node propagation.js own|shared ORDER` prints the times.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { runInOwnNetwork } from '../../test/support/processes/own-network.ts'
import {
  type AskingMember,
  type MemberKind,
  ProcessCluster,
  starterOf,
  type Times,
} from './process-cluster.ts'

export type Operation = 'event' | 'query' | 'tags' | 'crash' | 'rejoin' | 'agent-crash'

export interface PropagationOrder {
  kind: MemberKind
  members: number
  /** With `agent-crash`, the last members are Serf agents, and only they are killed. */
  operations: readonly Operation[]
  /** The tries of an event, a query and a tag change, and those of a crash. */
  messages: number
  crashes: number
  /** From the formation until the first try. The warm-up takes the start of this time. */
  settleMs: number
}

/** The milliseconds of each try. */
export type Propagation = Record<Operation, number[]>

const SERF_AGENTS = 3
const WARM_UP = { intervalMs: 100, maxMs: 10_000 }
const QUERY_INTERVAL_MS = 600

export async function measurePropagation(order: PropagationOrder): Promise<Propagation> {
  const output = await runInOwnNetwork(import.meta.filename, [JSON.stringify(order)])
  // JSON has no Infinity, so null stands for what never came.
  return JSON.parse(output, (_key, value) => value ?? Number.POSITIVE_INFINITY)
}

const lastOf = (times: Times, count: number) => times[count - 1] ?? Number.POSITIVE_INFINITY

/** The first events of a new process run code that V8 has not compiled yet. */
async function settle({ members }: ProcessCluster, settleMs: number): Promise<void> {
  const settled = sleep(settleMs)
  for (let i = 0; i * WARM_UP.intervalMs < Math.min(WARM_UP.maxMs, settleMs / 2); i++)
    await Promise.all([members[i % members.length].userEvent(`warm-up-${i}`), sleep(WARM_UP.intervalMs)])
  await settled
}

async function measure(pool: ProcessCluster<AskingMember>, order: PropagationOrder): Promise<Propagation> {
  const { members, operations } = order
  const times: Propagation = { event: [], query: [], tags: [], crash: [], rejoin: [], 'agent-crash': [] }
  const tries = (count: number, ...wanted: Operation[]) =>
    Array(wanted.some((one) => operations.includes(one)) ? count : 0).keys()
  for (const i of tries(order.messages, 'event')) times.event.push(lastOf(await pool.event(i), members))
  for (const i of tries(order.messages, 'tags'))
    times.tags.push(lastOf(await pool.update(i, (member) => member.setTags(`${i}`)), members))
  for (const i of tries(order.messages, 'query')) {
    await sleep(QUERY_INTERVAL_MS * (0.5 + Math.random()))
    times.query.push(await pool.members[i % members].query(`q${i}`))
  }
  const killsAgents = operations.includes('agent-crash')
  for (const i of tries(order.crashes, 'crash', 'rejoin', 'agent-crash')) {
    const victim = members - 1 - (i % (killsAgents ? SERF_AGENTS : members - 1))
    times[killsAgents ? 'agent-crash' : 'crash'].push(lastOf(await pool.crash(victim), members - 1))
    const listed = await pool.restart(victim)
    // Now and then another member reconnects to it before it joins.
    if (listed[0] >= 0) times.rejoin.push(lastOf(listed, members - 1))
  }
  return times
}

async function run(order: PropagationOrder): Promise<Propagation> {
  const firstAgent = order.members - (order.operations.includes('agent-crash') ? SERF_AGENTS : 0)
  const pool = new ProcessCluster((number) =>
    starterOf(number < firstAgent ? order.kind : 'serf agent')(number),
  )
  try {
    await pool.form(order.members)
    await settle(pool, order.settleMs)
    return await measure(pool, order)
  } finally {
    await pool.end()
  }
}

const [, script, , order] = process.argv
if (script === import.meta.filename) {
  console.log(JSON.stringify(await run(JSON.parse(order))))
  process.exit(0)
}

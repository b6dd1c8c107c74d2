/**
 * Agents of one kind in a network namespace. Measures how long events and deaths take to become
 * known, and prints the medians.
 */
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { type PoolMember, ProcessPool } from '../../../bench/pools/pool.ts'
import { quantile } from '../../../harness/report/statistics.ts'
import { SerfAgent } from '../processes/serf-agent.ts'

/** The order for this program, as JSON in its last argument. */
export interface Order {
  program: 'folkmoot' | 'serf'
  members: number
  events: number
  deaths: number
  /** The share of packets that are lost. */
  loss: number
}

/** Medians in milliseconds. */
export interface Times {
  eventHalf: number
  eventAll: number
  firstFailed: number
  allFailed: number
}

async function measure({ program, members, events: count, deaths: rounds, loss }: Order): Promise<Times> {
  const pool = new ProcessPool((number) => agentOf(program, number))
  try {
    await pool.form(members)
    await sleep(15_000)
    if (loss > 0) lose(loss)
    const events: number[][] = []
    for (let i = 0; i < count; i++) events.push(await pool.event(i))
    const deaths: number[][] = []
    for (let i = 0; i < rounds; i++) deaths.push(...(await pool.deaths([1 + (i % (members - 1))])))
    const median = (of: number[][], pick: (times: number[]) => number) =>
      Math.round(quantile(of.map(pick), 0.5))
    return {
      eventHalf: median(events, (times) => times[members / 2 - 1]),
      eventAll: median(events, (times) => times[times.length - 1]),
      firstFailed: median(deaths, (times) => times[0]),
      allFailed: median(deaths, (times) => times[times.length - 1]),
    }
  } finally {
    await pool.end()
  }
}

async function agentOf(program: Order['program'], number: number): Promise<PoolMember> {
  const scope = { after: () => undefined }
  const agent = await SerfAgent.run(scope, { program, name: `m${number}`, ip: `127.0.1.${number + 1}` })
  const { name, ip, child } = agent
  if (child.stdout === null) throw new Error(`${name} has no output`)
  return {
    name,
    ip,
    port: 7946,
    pid: child.pid ?? 0,
    output: child.stdout,
    // One command line is used for both kinds, so that its start takes the same time.
    join: (address) => agent.command('serf', 'join', address),
    // Without coalescing, which would delay the events.
    userEvent: (event) => agent.command('serf', 'event', '-coalesce=false', event),
    kill: () => agent.kill(),
  }
}

/** Drops this share of all packets to the members. */
function lose(share: number): void {
  const add = (...words: string[]) => execFileSync('nft', ['add', ...words])
  add('table', 'inet', 'f')
  add('chain', 'inet', 'f', 'in', '{ type filter hook input priority 0 ; }')
  const chance = ['numgen', 'random', 'mod', '100', '<', String(share * 100)]
  add('rule', 'inet', 'f', 'in', 'udp', 'dport', '7946', ...chance, 'drop')
}

const order: Order = JSON.parse(process.argv.at(-1) ?? '')
console.log(JSON.stringify(await measure(order)))
process.exit(0)

/** Measures with real processes what the simulator predicts. It runs in its own network namespace. */
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../test/support/report/statistics.ts'
import { type MemberKind, ProcessCluster, starterOf } from '../members/process-cluster.ts'

export interface LossyOrder {
  kind: MemberKind
  members: number
  events: number
  deaths: number
  /** The share of datagrams that are dropped. */
  loss: number
}

/** Medians in milliseconds. */
export type LossyTimes = Record<
  'event to half' | 'event to all' | 'first detection' | 'detected by all',
  number
>

/** The broadcasts about the joins have ended after this time. */
const SETTLE_MS = 15_000
const BETWEEN_CRASHES_MS = 8_000

function dropDatagrams(share: number): void {
  const add = (...words: string[]) => execFileSync('nft', ['add', ...words])
  add('table', 'inet', 'f')
  add('chain', 'inet', 'f', 'in', '{ type filter hook input priority 0 ; }')
  add('rule', 'inet', 'f', 'in', `meta l4proto udp numgen random mod 100 < ${share * 100} drop`)
}

async function measure(order: LossyOrder): Promise<LossyTimes> {
  const { kind, members, loss } = order
  const pool = new ProcessCluster(starterOf(kind))
  try {
    await pool.form(members)
    await sleep(SETTLE_MS)
    if (loss > 0) dropDatagrams(loss)
    const events: number[][] = []
    for (let i = 0; i < order.events; i++) events.push(await pool.event(i))
    const deaths: number[][] = []
    for (let i = 0; i < order.deaths; i++) {
      const victim = 1 + (i % (members - 1))
      deaths.push(await pool.crash(victim))
      await pool.restart(victim)
      await sleep(BETWEEN_CRASHES_MS)
    }
    const medianAt = (runs: number[][], index: number) =>
      median(runs.map((times) => times.at(index) ?? Number.POSITIVE_INFINITY))
    return {
      'event to half': medianAt(events, members / 2 - 1),
      'event to all': medianAt(events, -1),
      'first detection': medianAt(deaths, 0),
      'detected by all': medianAt(deaths, -1),
    }
  } finally {
    await pool.end()
  }
}

const [network, order] = process.argv.slice(2)
if (network !== 'own') throw new Error('this program changes the firewall, so it needs its own namespace')
console.log(JSON.stringify(await measure(JSON.parse(order))))

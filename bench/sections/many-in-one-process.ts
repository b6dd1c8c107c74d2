/** Many members in one process and thread, as in a test with hundreds of members. */

import { hasNamespaces } from '../../test/harness/processes/own-network.ts'
import type { Context, Result, Section } from '../../test/harness/report/report.ts'
import { type ManyMembers, measureMany } from '../pools/many-in-one-process.ts'

const SIZES = [100, 200]
const QUICK_SIZES = [20]
const REST = 20_000
const QUICK_REST = 2_000
const SECONDS = 60

function row({ count, formed, memory, cpu, datagrams, eventHalf, eventAll }: ManyMembers) {
  return {
    members: count,
    'all see all, ms': formed,
    'KiB a member': memory,
    'CPU s a member-minute': cpu,
    'share of one processor, %': (cpu * count * 100) / SECONDS,
    'datagrams sent a second': datagrams / SECONDS,
    'event to half, ms': eventHalf,
    'to all, ms': eventAll,
  }
}

async function run(context: Context): Promise<Result> {
  const [sizes, rest] = context.size === 'quick' ? [QUICK_SIZES, QUICK_REST] : [SIZES, REST]
  const found: ManyMembers[] = []
  for (const count of sizes) {
    context.log(`many: ${count} members in one process`)
    found.push(await measureMany(count, rest))
  }
  return resultOf(found, rest)
}

/** The result of all sizes. */
export function resultOf(found: readonly ManyMembers[], rest: number): Result {
  const where = hasNamespaces() ? '' : ' There are no namespaces here, so datagrams were not counted.'
  return {
    name: 'many',
    title: 'Many members in one process',
    method: `\`threads: 'none'\`: every member is real, with sockets of its own on loopback, and all share one thread. All are made, then join the first, twenty at a time; then ${rest / 1000} s of rest are measured, and one event.${where}`,
    tables: [
      {
        title: 'Many members in one process',
        rows: found.map(row),
        note: 'KiB a member: what the process has more in memory than it had with one member, garbage collected, so that a member of a larger cluster knows more and takes more.',
      },
    ],
    plots: [],
    aims: [],
  }
}

export const manyInOne: Section = { name: 'many', run }

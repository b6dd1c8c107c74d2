/** Many real members of one process join at the same moment. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ownCpuMs } from '../../test/harness/processes/process-cost.ts'
import { aim, type Context, type Result, type Section } from '../../test/harness/report/report.ts'
import { quantile, spreadOf } from '../../test/harness/report/statistics.ts'
import { PackedCluster } from '../pools/packed.ts'

const AIM_MS = 3_000
const TIMEOUT_MS = 30_000
const POLL_INTERVAL_MS = 20

async function joinAll(count: number): Promise<{ ms: number; cpuMs: number }> {
  const members = await Promise.all(
    Array.from({ length: count }, (_, i) =>
      PackedCluster.create({ nodeName: `m${i}`, bind: '127.0.0.1:0', threads: 'none' }),
    ),
  )
  try {
    const [first, ...others] = members
    const { address, port } = first.localMember()
    const startedAt = performance.now()
    const cpuBefore = ownCpuMs()
    await Promise.all(others.map((member) => member.join([`${address}:${port}`])))
    const hasConverged = () => members.every((member) => member.members({ status: 'alive' }).length === count)
    while (!hasConverged() && performance.now() - startedAt < TIMEOUT_MS) await sleep(POLL_INTERVAL_MS)
    return { ms: performance.now() - startedAt, cpuMs: ownCpuMs() - cpuBefore }
  } finally {
    await Promise.all(members.map((member) => member.shutdown()))
  }
}

async function run({ size, tries }: Context): Promise<Result> {
  const [members, count] = size === 'quick' ? [10, 2] : [60, 20]
  const runs: { ms: number; cpuMs: number }[] = []
  for (let i = 0; i < (tries ?? count); i++) runs.push(await joinAll(members))
  const times = runs.map(({ ms }) => ms)
  const slow = quantile(times, 0.95)
  const title = 'A mass join'
  const row = {
    members,
    'until all list each other, ms': spreadOf(times),
    'CPU, ms': spreadOf(runs.map(({ cpuMs }) => cpuMs)),
  }
  return {
    name: 'mass-join',
    title,
    method: `Members with \`threads: 'none'\` in one process join the first concurrently, ${runs.length} times.`,
    tables: [{ title, rows: [row], note: 'All members share one core.' }],
    plots: [],
    aims: [
      aim(
        `95% of the joins of ${members} members take at most 3 s`,
        `${Math.round(slow)} ms`,
        slow <= AIM_MS,
      ),
    ],
  }
}

export const massJoin: Section = { name: 'mass-join', run }

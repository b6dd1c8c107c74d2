/** Whether an old cluster costs more than a fresh one. Each trial has a process of its own. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { formatNumber } from '../../test/support/report/statistics.ts'
import type { Costs } from '../ageing/failed-members.ts'
import { HEALINGS } from '../ageing/healing.ts'
import type { JoinCost } from '../ageing/many-seeds.ts'
import { BATCH, type Checkpoint, MEMBERS, OLD_MEMBERS } from '../ageing/replacements.ts'

const SIZES = {
  full: {
    replacements: 10_000,
    failed: 3_000,
    idleMs: 60_000,
    seeds: 1_000,
    lost: [10, 70, 300, 1_000],
    old: 150,
  },
  quick: { replacements: 40, failed: 300, idleMs: 1_000, seeds: 50, lost: [10], old: 10 },
} as const
const MEGABYTE = 1_000_000

async function trial<Line>(context: Context, ...args: (string | number)[]): Promise<Line[]> {
  context.log(`${args.join(' ')}`)
  const program = join(import.meta.dirname, '..', 'ageing', 'program.js')
  const running = promisify(execFile)(process.execPath, ['--expose-gc', program, ...args.map(String)])
  running.child.stdout?.on('data', (lines) => context.log(`${lines}`.trim()))
  return (await running).stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
}

export async function run(context: Context): Promise<SectionResult> {
  const { replacements, failed, idleMs, seeds, lost, old } = SIZES[context.size]
  const [{ fresh, aged }] = await trial<{ fresh: Costs; aged: Costs }>(context, 'failed', failed, idleMs)
  const [joined] = await trial<JoinCost>(context, 'seeds', seeds)
  const secondsOf = async (name: string, size: number) =>
    (await trial<number>(context, name, size))[0] / 1_000
  const alone: { members: number; seconds: number }[] = []
  for (const members of lost) alone.push({ members, seconds: await secondsOf('alone', members) })
  const healing = { fresh: await secondsOf('healing', 0), aged: await secondsOf('healing', old) }
  const checkpoints = await trial<Checkpoint>(context, 'replacements', replacements)
  const withFailed = `with ${formatNumber(failed)} failed members`
  return {
    title: 'Old clusters',
    method: `In virtual time, ${MEMBERS} members publish and have presence entries, without compression. ${OLD_MEMBERS} stay, and ${BATCH.members} of the others are replaced under new names every ${BATCH.intervalMs} ms, a third of them by a kill. Departed members are reaped after half of the run. The calls are measured on real sockets.`,
    tables: [
      {
        title: 'An ageing cluster',
        rows: checkpoints.map((one) => ({
          replacements: one.replacements,
          'departed members listed': one.departed,
          'µs for a message to all': one.usPerMessage,
          'ms for a replacement': one.replacements === 0 ? '' : one.msPerReplacement,
          'heap, MB': one.heapBytes / MEGABYTE,
        })),
        note: 'CPU time and heap are those of all members and the simulator together.',
      },
      {
        title: 'CPU time with failed members',
        rows: Object.keys(fresh).map((operation) => ({
          operation,
          'µs, fresh': fresh[operation],
          [`µs ${withFailed}`]: aged[operation],
        })),
        note: "Both members run in one process, with `threads: 'none'`. Calls are the least of ten rounds.",
      },
      {
        title: 'A join with a DNS name for all members',
        rows: [{ members: seeds, 'state exchanges': joined.exchanges, MB: joined.bytes / MEGABYTE }],
        note: 'Simulated, with compression and without tags.',
      },
      {
        title: 'The last reachable member lists all others as failed',
        rows: alone,
        note: 'Simulated, one try.',
      },
      {
        title: 'A partition heals',
        rows: [{ 's, fresh': healing.fresh, [`s with ${old} failed members`]: healing.aged }],
        note: `Four simulated members without seeds. Means of ${HEALINGS}.`,
      },
    ],
    plots: [],
  }
}

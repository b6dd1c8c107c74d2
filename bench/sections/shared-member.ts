/**
 * Eight workers of `node:cluster` that share a member, compared with none and with a member each.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { aim, type Context, type Result, type Section } from '../../test/harness/report/report.ts'
import { formatNumber, median, spreadOf, valuesOf } from '../../test/harness/report/statistics.ts'
import type { Sharing, SharingCost } from '../pools/sharing-program.ts'

const PROGRAM = fileURLToPath(new URL('../pools/sharing-program.js', import.meta.url))
const TITLES: Record<Sharing, string> = {
  nothing: 'no member',
  shared: 'one member together',
  each: 'a member each',
}
const HELD: readonly Sharing[] = ['nothing', 'shared', 'each']
const MIB = 2 ** 20
const MAX_MEMORY_MIB = 60
const MAX_CPU_MS = 50
const MAX_DELAY_MS = 1

const run = promisify(execFile)

async function runAll(context: Context): Promise<Result> {
  const rounds = context.size === 'quick' ? 1 : 5
  const all = new Map<Sharing, SharingCost[]>(HELD.map((held) => [held, []]))
  for (let round = 0; round < rounds; round++) {
    context.log(`shared: round ${round + 1} of ${rounds}`)
    for (const held of HELD) {
      const { stdout } = await run(process.execPath, [PROGRAM, held])
      const cost: SharingCost = JSON.parse(stdout)
      all.get(held)?.push({ ...cost, memory: cost.memory / MIB })
    }
  }
  const middle = (held: Sharing, what: keyof SharingCost) => median(valuesOf(all.get(held) ?? [], what))
  const more = middle('shared', 'memory') - middle('nothing', 'memory')
  const [cpu, later] = [middle('shared', 'cpu'), middle('shared', 'later')]
  return {
    name: 'shared',
    title: 'One member for eight processes',
    method: 'Eight workers of `node:cluster` with small HTTP servers, and their primary process.',
    tables: [
      {
        title: 'Cost of all nine processes',
        rows: HELD.map((held) => ({
          workers: TITLES[held],
          MiB: spreadOf(valuesOf(all.get(held) ?? [], 'memory')),
          'CPU ms to start, each': spreadOf(valuesOf(all.get(held) ?? [], 'cpu')),
        })),
        note: 'Proportional memory five seconds after the start. CPU of import and `create()` in workers that attach.',
      },
    ],
    plots: [],
    aims: [
      aim(
        `memory: at most ${MAX_MEMORY_MIB} MiB more than without a member`,
        `${formatNumber(more)} MiB`,
        more <= MAX_MEMORY_MIB,
      ),
      aim(`attaching takes at most ${MAX_CPU_MS} ms of CPU`, `${formatNumber(cpu)} ms`, cpu <= MAX_CPU_MS),
      aim(
        `a user event comes at most ${MAX_DELAY_MS} ms later`,
        `${formatNumber(later)} ms`,
        later <= MAX_DELAY_MS,
      ),
    ],
  }
}

export const sharedMember: Section = { name: 'shared', run: runAll }

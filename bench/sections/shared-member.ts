/**
 * Eight workers of `node:cluster` that share a member, compared with none and with a member each.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import type { Sharing, SharingCost } from '../members/sharing-program.ts'

const PROGRAM = fileURLToPath(new URL('../members/sharing-program.js', import.meta.url))
const TITLES: Record<Sharing, string> = {
  nothing: 'no member',
  shared: 'one member together',
  each: 'a member each',
}
const HELD: readonly Sharing[] = ['nothing', 'shared', 'each']
const MIB = 2 ** 20

export async function run(context: Context): Promise<SectionResult> {
  const rounds = context.size === 'quick' ? 1 : 5
  const all = new Map<Sharing, SharingCost[]>(HELD.map((held) => [held, []]))
  for (let round = 0; round < rounds; round++) {
    context.log(`round ${round + 1} of ${rounds}`)
    for (const held of HELD) {
      const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, held])
      const cost: SharingCost = JSON.parse(stdout)
      all.get(held)?.push({ ...cost, memory: cost.memory / MIB })
    }
  }
  return {
    title: 'One member for eight processes',
    method: 'Eight workers of `node:cluster` with small HTTP servers, and their primary process.',
    tables: [
      {
        title: 'Cost of all nine processes',
        rows: HELD.map((held) => ({
          workers: TITLES[held],
          MiB: spreadOf(valuesOf(all.get(held) ?? [], 'memory')),
          'CPU ms to start, each': spreadOf(valuesOf(all.get(held) ?? [], 'cpu')),
          ...(held === 'shared' && {
            'added delay of an event, ms': spreadOf(valuesOf(all.get(held) ?? [], 'later')),
          }),
        })),
        note: 'Proportional memory five seconds after the start. CPU of import and `create()` in workers that attach.',
      },
    ],
    plots: [],
  }
}

/**
 * Eight workers of `node:cluster` that share a member, compared with none and with a member each.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import type { Sharing, SharingCost } from '../members/sharing-program.ts'
import { entrantsOf, Schedule } from '../schedule.ts'

const PROGRAM = fileURLToPath(new URL('../members/sharing-program.js', import.meta.url))
const TITLES: Record<Sharing, string> = {
  nothing: 'no member',
  shared: 'one member together',
  each: 'a member each',
}
const HELD: readonly Sharing[] = ['nothing', 'shared', 'each']
const MIB = 2 ** 20

async function costOf(held: Sharing): Promise<SharingCost> {
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, held])
  const cost: SharingCost = JSON.parse(stdout)
  return { ...cost, memory: cost.memory / MIB }
}

export async function run({ size, tries, twice, log }: Context): Promise<SectionResult> {
  const rounds = tries ?? (size === 'quick' ? 1 : 5)
  const schedule = new Schedule(entrantsOf(HELD, twice, (held) => TITLES[held]))
  const all = await schedule.run(rounds, ({ system }) => costOf(system), log)
  return {
    title: 'One member for eight processes',
    method: 'Eight workers of `node:cluster` with small HTTP servers, and their primary process.',
    tables: [
      {
        title: 'Cost of all nine processes',
        rows: all.map(({ system, label, samples }) => ({
          workers: label,
          MiB: spreadOf(valuesOf(samples, 'memory')),
          'CPU ms to start, each': spreadOf(valuesOf(samples, 'cpu')),
          ...(system === 'shared' && {
            'added delay of an event, ms': spreadOf(valuesOf(samples, 'later')),
          }),
        })),
        note: 'Proportional memory five seconds after the start. CPU of import and `create()` in workers that attach.',
      },
    ],
    plots: [],
  }
}

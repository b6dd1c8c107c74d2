/**
 * The cost of a member for its process, compared with three empty worker threads: resident memory,
 * and the processor time and duration of `create()`.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { median, spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import type { Held, ProcessCost } from '../members/cost-program.ts'
import { entrantsOf, Schedule, samplesOf } from '../schedule.ts'

const PROGRAM = fileURLToPath(new URL('../members/cost-program.js', import.meta.url))
const HELD: readonly Held[] = ['nothing', 'workers', 'per-actor', 'one', 'none']
const TITLES: Record<Held, string> = {
  nothing: 'no member',
  workers: 'three empty workers',
  'per-actor': 'a member in three threads',
  one: 'a member in one thread',
  none: 'a member in the calling thread',
}
const MIB = 2 ** 20

async function costOf(held: Held): Promise<ProcessCost> {
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, held])
  return JSON.parse(stdout)
}

/** The costs of each round, less those of a process without a member in the same round. */
async function measured(context: Context): Promise<{ label: string; samples: ProcessCost[] }[]> {
  const rounds = context.tries ?? (context.size === 'quick' ? 1 : 9)
  const schedule = new Schedule(entrantsOf(HELD, context.twice, (held) => TITLES[held]))
  const [base, ...others] = await schedule.run(rounds, ({ system }) => costOf(system), context.log)
  return others.map(({ label, samples }) => ({
    label,
    samples: samples.map((cost, round) => ({
      ...cost,
      cpu: cost.cpu - base.samples[round].cpu,
      memory: (cost.memory - base.samples[round].memory) / MIB,
    })),
  }))
}

export async function run(context: Context): Promise<SectionResult> {
  const all = await measured(context)
  const middle = (held: Held, what: keyof ProcessCost) => median(valuesOf(samplesOf(all, TITLES[held]), what))
  return {
    title: 'What a member costs its process',
    method:
      'Cold processes hold one lone member and nothing else. The cost of a process without a member is subtracted.',
    tables: [
      {
        title: 'Cost of a member',
        rows: all.map(({ label, samples }) => ({
          process: label,
          MiB: spreadOf(valuesOf(samples, 'memory')),
          'CPU ms to start': spreadOf(valuesOf(samples, 'cpu')),
          'ready after, ms': spreadOf(valuesOf(samples, 'ready')),
        })),
        note: 'Resident memory three seconds after the start. CPU of all threads until a second after `create()` has resolved, with the import of the library.',
      },
    ],
    plots: [],
    summary: [
      {
        measurement: 'memory that a member adds to its process, MiB',
        Folkmoot: middle('per-actor', 'memory'),
      },
      { measurement: 'start of a member, ms', Folkmoot: middle('per-actor', 'ready') },
    ],
  }
}

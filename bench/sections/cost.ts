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

/** The costs of each round, less those of a process without a member in the same round. */
async function measured(context: Context): Promise<Map<Held, ProcessCost[]>> {
  const rounds = context.tries ?? (context.size === 'quick' ? 1 : 9)
  const all = new Map<Held, ProcessCost[]>(HELD.map((held) => [held, []]))
  for (let round = 0; round < rounds; round++) {
    context.log(`round ${round + 1} of ${rounds}`)
    let base: ProcessCost | undefined
    for (const held of HELD) {
      const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, held])
      const cost: ProcessCost = JSON.parse(stdout)
      base ??= cost
      all.get(held)?.push({ ...cost, cpu: cost.cpu - base.cpu, memory: (cost.memory - base.memory) / MIB })
    }
  }
  return all
}

export async function run(context: Context): Promise<SectionResult> {
  const all = await measured(context)
  const middle = (held: Held, what: keyof ProcessCost) => median(valuesOf(all.get(held) ?? [], what))
  return {
    title: 'What a member costs its process',
    method:
      'Cold processes hold one lone member and nothing else. The cost of a process without a member is subtracted.',
    tables: [
      {
        title: 'Cost of a member',
        rows: HELD.slice(1).map((held) => ({
          process: TITLES[held],
          MiB: spreadOf(valuesOf(all.get(held) ?? [], 'memory')),
          'CPU ms to start': spreadOf(valuesOf(all.get(held) ?? [], 'cpu')),
          'ready after, ms': spreadOf(valuesOf(all.get(held) ?? [], 'ready')),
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

/**
 * The cost of a member for its process, compared with three empty worker threads: resident memory,
 * and the processor time and duration of `create()`.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { aim, type Context, type Result, type Section } from '../../test/harness/report/report.ts'
import { formatNumber, median, spreadOf, valuesOf } from '../../test/harness/report/statistics.ts'
import type { Held, ProcessCost } from '../pools/cost-program.ts'

const PROGRAM = fileURLToPath(new URL('../pools/cost-program.js', import.meta.url))
const HELD: readonly Held[] = ['nothing', 'workers', 'per-actor', 'one', 'none']
const TITLES: Record<Held, string> = {
  nothing: 'no member',
  workers: 'three empty workers',
  'per-actor': 'a member in three threads',
  one: '… in one thread',
  none: '… in the calling thread',
}
const MIB = 2 ** 20
/** The aims, compared with three empty worker threads. */
const MAX_MEMORY_MIB = 15
const MAX_CPU_MS = 150
const MAX_READY_MS = 300

const run = promisify(execFile)

/** The costs of each round, less those of a process without a member in the same round. */
async function measured(context: Context): Promise<Map<Held, ProcessCost[]>> {
  const rounds = context.size === 'quick' ? 1 : 9
  const all = new Map<Held, ProcessCost[]>(HELD.map((held) => [held, []]))
  for (let round = 0; round < rounds; round++) {
    context.log(`cost: round ${round + 1} of ${rounds}`)
    let base: ProcessCost | undefined
    for (const held of HELD) {
      const { stdout } = await run(process.execPath, [PROGRAM, held])
      const cost: ProcessCost = JSON.parse(stdout)
      base ??= cost
      all.get(held)?.push({ ...cost, cpu: cost.cpu - base.cpu, memory: (cost.memory - base.memory) / MIB })
    }
  }
  return all
}

async function runAll(context: Context): Promise<Result> {
  const all = await measured(context)
  const middle = (held: Held, what: keyof ProcessCost) => median(valuesOf(all.get(held) ?? [], what))
  const memory = Math.max(...(['per-actor', 'one', 'none'] as const).map((held) => middle(held, 'memory')))
  const [moreMemory, moreCpu] = [
    memory - middle('workers', 'memory'),
    middle('per-actor', 'cpu') - middle('workers', 'cpu'),
  ]
  const ready = middle('per-actor', 'ready')
  return {
    name: 'cost',
    title: 'What a member costs its process',
    method: `Processes that hold a member that is alone, and nothing else, in turn with a process that holds nothing, whose cost is taken off.`,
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
    aims: [
      aim(
        `memory: at most ${MAX_MEMORY_MIB} MiB more than three empty workers`,
        `${formatNumber(moreMemory)} MiB`,
        moreMemory <= MAX_MEMORY_MIB,
      ),
      aim(
        `CPU of create(): at most ${MAX_CPU_MS} ms more than three empty workers`,
        `${formatNumber(Math.round(moreCpu))} ms`,
        moreCpu <= MAX_CPU_MS,
      ),
      aim(
        `create() resolves within ${MAX_READY_MS} ms`,
        `${formatNumber(Math.round(ready))} ms`,
        ready <= MAX_READY_MS,
      ),
    ],
  }
}

export const memberCost: Section = { name: 'cost', run: runAll }

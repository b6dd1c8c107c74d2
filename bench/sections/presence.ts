/** `folkmoot/presence` beside Redis with a hash for each room, and the time that a newcomer takes to load. */

import { brokerVersion } from '../../test/support/processes/brokers.ts'
import { hasOwnNetwork } from '../../test/support/processes/own-network.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import { PROCESSES, RATES, runTrial } from '../presence/trials.ts'

const ENTRIES = 50_000
const LOADED = { small: 100_000, large: 1_000_000 }

async function changes({ size, tries, twice = false }: Context): Promise<Table[]> {
  if (brokerVersion('Redis') === undefined) return []
  const systems = await runTrial(
    'churn',
    ENTRIES,
    tries ?? (size === 'quick' ? 1 : 3),
    size === 'quick' ? 1 : 3,
    twice,
  )
  const rows = RATES.flatMap((rate, i) =>
    systems.map(({ system, samples }) => ({
      'changes/s': rate,
      system,
      'CPU per change, µs': spreadOf(valuesOf(samples[i], 'cpu')),
      'bytes per change': spreadOf(valuesOf(samples[i], 'bytes')),
      'median delay, ms': spreadOf(valuesOf(samples[i], 'p50')),
      'p99 delay, ms': spreadOf(valuesOf(samples[i], 'p99')),
    })),
  )
  const resting = systems.map(({ system, idleCpu, readCpu }) => ({
    system,
    'CPU at rest, ms/s': idleCpu / 1_000,
    'CPU to read a room, µs': readCpu,
  }))
  const note =
    'CPU counts all threads of all processes and Redis, including their work at rest. Bytes include TCP/IP ' +
    `headers${hasOwnNetwork() ? '' : ', and all other traffic on loopback'}. The delay ends at the last process.`
  return [
    { title: `Changes among ${ENTRIES} entries`, rows, note },
    { title: 'Rest and reads', rows: resting, note: 'A room has 50 entries.' },
  ]
}

async function loads({ size, tries }: Context): Promise<Table[]> {
  const measure = async (entries: number, count: number) => {
    const runs = []
    for (let i = 0; i < count; i++) runs.push(await runTrial('load', entries))
    return {
      entries,
      'load, ms': spreadOf(valuesOf(runs, 'loadMs')),
      'longest block, ms': spreadOf(valuesOf(runs, 'blockMs')),
      'bytes per entry': spreadOf(valuesOf(runs, 'memory')),
      'removal after a kill, ms': spreadOf(valuesOf(runs, 'goneMs')),
    }
  }
  const small = await measure(LOADED.small, tries ?? (size === 'quick' ? 1 : 3))
  const large = size === 'quick' ? [] : [await measure(LOADED.large, 1)]
  const note =
    'A sixth process opens the presence. A block is the CPU time of a main thread between two timers, in ' +
    'any process. Then one process is killed, and all others remove its fifth of the entries.'
  return [{ title: 'A newcomer and a kill', rows: [small, ...large], note }]
}

export async function run(context: Context): Promise<SectionResult> {
  const tables: Table[] = []
  for (const [name, part] of Object.entries({ changes, loads })) {
    if (context.rows?.includes(name) === false) continue
    context.log(`${name}`)
    tables.push(...(await part(context)))
  }
  return {
    title: 'Presence',
    method:
      `${PROCESSES} processes on loopback, unencrypted, with users in 1,000 rooms. Half of the changes are ` +
      `removals, and every process listens to all changes. Redis ${brokerVersion('Redis') ?? '(not installed)'} has a hash for ` +
      'each room and a published message for each change, through node-redis.',
    tables,
    plots: [],
  }
}

/** `folkmoot/presence` beside Redis with a hash for each room, and the time that a newcomer takes to load. */

import { brokerVersion } from '../../test/harness/processes/brokers.ts'
import { hasOwnNetwork } from '../../test/harness/processes/own-network.ts'
import {
  type Aim,
  aim,
  type Context,
  type Result,
  type Section,
  type Spread,
  type Table,
  unmeasuredAim,
} from '../../test/harness/report/report.ts'
import { formatCell, ratios, spreadOf, valuesOf } from '../../test/harness/report/statistics.ts'
import { PROCESSES, RATES, runTrial } from '../presence/trials.ts'

const ENTRIES = 50_000
const LOADED = { small: 100_000, large: 1_000_000 }

interface Part {
  tables: Table[]
  aims: Aim[]
}

function atMost(what: string, limit: number, measured: Spread): Aim {
  return aim(`${what}: at most ${limit}`, formatCell(measured), measured.median <= limit)
}

async function changes({ size, tries }: Context): Promise<Part> {
  if (brokerVersion('Redis') === undefined)
    return { tables: [], aims: [unmeasuredAim('changes', 'no redis-server')] }
  const systems = await runTrial(
    'churn',
    ENTRIES,
    tries ?? (size === 'quick' ? 1 : 3),
    size === 'quick' ? 1 : 3,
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
  const [ours, theirs] = systems
  const ratio = (i: number, what: 'cpu' | 'bytes') =>
    ratios(valuesOf(ours.samples[i], what), valuesOf(theirs.samples[i], what))
  const note =
    'CPU counts all threads of all processes and Redis, including their work at rest. Bytes include TCP/IP ' +
    `headers${hasOwnNetwork() ? '' : ', and all other traffic on loopback'}. The delay ends at the last process.`
  return {
    tables: [
      { title: `Changes among ${ENTRIES} entries`, rows, note },
      { title: 'Rest and reads', rows: resting, note: 'A room has 50 entries.' },
    ],
    aims: [
      atMost('CPU at 200 changes/s, relative to Redis', 1, ratio(0, 'cpu')),
      atMost('CPU at 10,000 changes/s, relative to Redis', 0.5, ratio(1, 'cpu')),
      atMost('bytes at 10,000 changes/s, relative to Redis', 0.25, ratio(1, 'bytes')),
      ...RATES.map((rate, i) =>
        atMost(`p99 delay at ${rate} changes/s, ms`, 25, spreadOf(valuesOf(ours.samples[i], 'p99'))),
      ),
      atMost('bytes held for an entry in each process', 250, spreadOf([ours.memory])),
    ],
  }
}

async function loads({ size, tries }: Context): Promise<Part> {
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
  return {
    tables: [{ title: 'A newcomer and a kill', rows: [small, ...large], note }],
    aims: [
      atMost('load of 100,000 entries, ms', 1_000, small['load, ms']),
      atMost('longest block in that load, ms', 25, small['longest block, ms']),
      atMost('removal after a kill, ms', 1_000, small['removal after a kill, ms']),
      ...large.map((row) => atMost('load of 1,000,000 entries, ms', 10_000, row['load, ms'])),
    ],
  }
}

async function run(context: Context): Promise<Result> {
  const parts: Part[] = []
  for (const [name, part] of Object.entries({ changes, loads })) {
    if (context.rows?.includes(name) === false) continue
    context.log(`presence: ${name}`)
    parts.push(await part(context))
  }
  return {
    name: 'presence',
    title: 'Presence',
    method:
      `${PROCESSES} processes on loopback, unencrypted, with users in 1,000 rooms. Half of the changes are ` +
      `removals, and every process listens to all changes. Redis ${brokerVersion('Redis')} has a hash for ` +
      'each room and a published message for each change, through node-redis.',
    tables: parts.flatMap(({ tables }) => tables),
    plots: [],
    aims: parts.flatMap(({ aims }) => aims),
  }
}

export const presence: Section = { name: 'presence', run }

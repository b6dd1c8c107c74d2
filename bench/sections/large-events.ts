/** The cost of user events among 60 live members, and their longest delays in simulated incidents. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Kind } from '../../test/support/large/pack.ts'
import { packedSimulate } from '../../test/support/measured/packed.ts'
import { hasSerfLibrary } from '../../test/support/measured/serf-library-process.ts'
import { PREVIOUS_RELEASE, releasedFolder } from '../../test/support/released.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { spreadOf } from '../../test/support/report/statistics.ts'
import { EVENT_INCIDENTS, longestDelay } from '../../test/support/simulated/incidents/last-events.ts'
import { checkNames } from '../../test/support/usage.ts'
import { eventCosts, SENDERS, SINGLES } from '../members/event-cost.ts'

const FULL = { members: 60, rates: [1, 10], rounds: 3, turnMs: 6_000 }
const QUICK = { members: 36, rates: [10], rounds: 1, turnMs: 500 }
const SEEDS = 10
const ROWS = { cost: costTable, delays: delayTable }

async function costTable({ size, tries, withRelease }: Context): Promise<Table> {
  const scope = size === 'quick' ? QUICK : FULL
  const kinds: Kind[] = ['Folkmoot']
  if (withRelease) kinds.push('previous')
  if (hasSerfLibrary) kinds.push('Serf')
  const costs = await eventCosts({ ...scope, kinds, rounds: tries ?? scope.rounds })
  return {
    title: `User events among ${scope.members} members`,
    rows: costs.map(({ kind, rate, turns }) => ({
      measurement: `${kind === 'previous' ? PREVIOUS_RELEASE : kind}, ${rate} a second`,
      'CPU, ms a second': spreadOf(turns.map((turn) => turn.cpuMsPerSecond)),
      'median ms': spreadOf(turns.map((turn) => turn.medianMs)),
      '99% ms': spreadOf(turns.map((turn) => turn.p99Ms)),
      '% delivered': spreadOf(turns.map((turn) => 100 * turn.deliveredShare)),
    })),
    note: 'The CPU time is that of all members, and includes what they need at rest.',
  }
}

async function delayTable({ size, withRelease, log }: Context): Promise<Table> {
  const builds = new Map([['Folkmoot', await packedSimulate()]])
  if (withRelease) {
    const url = pathToFileURL(join(releasedFolder(), 'lib', 'simulator.js'))
    const released: typeof import('folkmoot/simulator') = await import(url.href)
    builds.set(PREVIOUS_RELEASE, released.simulate)
  }
  const seeds = size === 'quick' ? 1 : SEEDS
  const rows: Table['rows'] = []
  for (const incident of size === 'quick' ? EVENT_INCIDENTS.slice(0, 1) : EVENT_INCIDENTS) {
    log(incident.title)
    const row: Table['rows'][number] = { incident: incident.title }
    for (const [name, simulate] of builds) {
      const delays: number[] = []
      for (let seed = 1; seed <= seeds; seed++) delays.push(await longestDelay(simulate, incident, seed))
      row[`${name}, ms`] = Math.max(...delays)
    }
    rows.push(row)
  }
  return { title: 'The longest delay of an event', rows, note: `Simulated, the worst of ${seeds} seeds.` }
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--rows', context.rows, ROWS)
  // Its build needs the registry, which the namespace of the members cannot reach.
  if (context.withRelease) releasedFolder()
  const tables: Table[] = []
  for (const [name, measure] of Object.entries(ROWS))
    if (context.rows?.includes(name) ?? true) tables.push(await measure(context))
  return {
    title: 'User events in a large cluster',
    method: `${SENDERS} members send events with 32 bytes of payload in turn, with encryption. ${SINGLES} members have a process of their own, and the others share two.`,
    tables,
    plots: [],
  }
}

/** The traffic of a simulated cluster while it forms, at rest, and for one event. */
import type { Result, Section } from '../../test/harness/report/report.ts'
import { median } from '../../test/harness/report/statistics.ts'
import { World } from '../../test/harness/simulated/simulator.ts'

type Counts = Record<string, number>

const MINUTE = 60_000

/** The medians of nine clusters of 32, since in one of five a member waits for a tick. */
function forming(): Counts {
  const runs = Array.from({ length: 9 }, (_, i) => {
    const world = new World({ seed: i + 1, handling: 'share' })
    world.pool(32)
    const took = world.runUntil(() => world.isOneView(), 5 * MINUTE)
    return { took, sent: world.network.counters.get('sent') }
  })
  return {
    'ms until all see all': Math.round(median(runs.map(({ took }) => took))),
    'datagrams to form the cluster': median(runs.map(({ sent }) => sent)),
  }
}

/**
 * The traffic of 32 members until all know each other, in five minutes at rest, and until one
 * event has reached all.
 */
function simulated(): Counts {
  const world = new World({ seed: 7, handling: 'share' })
  const pool = world.pool(32)
  world.runUntil(() => world.isOneView(), 5 * MINUTE)
  const joined = { ...world.network.counters.snapshot() }
  world.run(5 * MINUTE)
  const rested = { ...world.network.counters.snapshot() }
  world.event(pool[0], 'deploy', 'x'.repeat(32))
  world.run(5_000)
  const informed = { ...world.network.counters.snapshot() }
  const memberMinutes = 5 * pool.length
  const reached = world.transitions.filter(({ kind }) => kind === 'user').length
  return {
    ...forming(),
    'datagrams a member-minute at rest': (rested.sent - joined.sent) / memberMinutes,
    'bytes a member-minute at rest': Math.round((rested.bytes - joined.bytes) / memberMinutes),
    'members that heard one event in 5 s': reached,
    'datagrams in the 5 s of that event': informed.sent - rested.sent,
  }
}

async function run(): Promise<Result> {
  const title = 'Traffic of 32 simulated members'
  const rows = Object.entries(simulated()).map(([figure, value]) => ({ figure, value }))
  return {
    name: 'traffic',
    title,
    method: 'Virtual time with the LAN profile and fixed seeds. The results are the same on every machine.',
    tables: [{ title, rows, note: 'The figures for forming are medians of nine clusters.' }],
    plots: [],
    aims: [],
  }
}

export const simulatedTraffic: Section = { name: 'traffic', run }

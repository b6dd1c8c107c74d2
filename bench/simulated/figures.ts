/** The scenarios of `npm run simulate -- --members N`. Each plays one try in a new cluster, and returns its figures. */
import { deathsKnown, eventsArrived, type Tries } from '../../test/support/simulated/convergence.ts'
import { detection } from '../../test/support/simulated/detection.ts'
import { batchSizeOf, DEPLOY_BATCHES } from '../../test/support/simulated/incidents/departures.ts'
import { type Incident, playIncident } from '../../test/support/simulated/incidents/incidents.ts'
import { PoolFleet } from '../../test/support/simulated/incidents/pool-fleet.ts'
import { interval } from '../../test/support/simulated/lifeguard.ts'
import { Meter, type Step } from '../../test/support/simulated/pool.ts'
import { spread } from '../../test/support/simulated/spread.ts'

export interface Figures {
  rows: Record<string, number>[]
  /** The members that have an event, over time. */
  curve?: Step[]
}

export const COMPLETE = 'complete, ms'
export const FALSE_POSITIVES = 'false positives'
export const BYTES = 'bytes/s'

/** Events a second, and for how many seconds they are sent. */
const LOADS = [
  [0, 30],
  [1, 30],
  [10, 10],
  [1_000, 15],
  [5_000, 4],
] as const

function trafficCells({ datagrams, bytes }: { datagrams: number; bytes: number }): Record<string, number> {
  return { 'datagrams/s': datagrams, [BYTES]: bytes }
}

/** Returns the time of an incident, and the cells that count its false positives and its traffic. */
async function play(fleet: PoolFleet, incident: Incident): Promise<Record<string, number>> {
  await fleet.wait([0, fleet.nodes[0].settings.probeInterval])
  const meter = new Meter(fleet)
  const ms = await playIncident(fleet, incident)
  return { [COMPLETE]: ms, [FALSE_POSITIVES]: fleet.falseReports, ...trafficCells(meter.read()) }
}

const timed =
  (incident: Incident) =>
  async (tries: Tries): Promise<Figures> => ({
    rows: [{ [COMPLETE]: (await play(PoolFleet.atRest(tries), incident))[COMPLETE] }],
  })

const timedDeaths =
  (incident: 'most-crash' | 'most-lost') =>
  async (tries: Tries): Promise<Figures> => ({
    rows: (await deathsKnown(tries, incident)).map((ms) => ({ [COMPLETE]: ms })),
  })

export const SCENARIOS: Record<string, (tries: Tries) => Figures | Promise<Figures>> = {
  event(tries) {
    const found = spread({ ...tries, events: 1 })
    const row = {
      'half of the members, ms': found.half,
      '99% of the members, ms': found.most,
      [COMPLETE]: found.all,
      'missed by gossip': found.missed,
      ...trafficCells(found),
    }
    return { rows: [row], curve: found.curve }
  },
  query: timed('query'),
  tags: timed('tags'),
  join: timed('join'),
  'kill-most': timedDeaths('most-crash'),
  silence: timedDeaths('most-lost'),
  load(tries) {
    const rows = LOADS.map(([rate, seconds]) => {
      const found = eventsArrived(tries, rate, seconds)
      const arrived = { '% within 100 ms': 100 * found.soon, '% in all': 100 * found.ever }
      return { 'events/s': rate, ...arrived, ...trafficCells(found) }
    })
    return { rows }
  },
  kill(tries) {
    const found = detection({ ...tries, kills: 1 })
    const row = {
      'first report, ms': found.firstFailed,
      [COMPLETE]: found.allFailed,
      [FALSE_POSITIVES]: found.falsePositives,
      ...trafficCells(found),
    }
    return { rows: [row] }
  },
  'lost-host': async (tries) => ({ rows: [await play(PoolFleet.atRest(tries), 'host-lost')] }),
  async deploy(tries) {
    const fleet = PoolFleet.atRest(tries)
    let failedLeaves = 0
    fleet.onTransition = ({ kind, name }) => {
      if (kind === 'failed' && fleet.nodes.some((node) => node.name === name && node.mayLeave)) failedLeaves++
    }
    const cells = await play(fleet, 'deploy')
    return {
      rows: [{ 'batch size': batchSizeOf(tries.members), ...cells, 'leaves seen as failures': failedLeaves }],
    }
  },
  blocked({ members, loss, seed, options }) {
    const anomalies = { concurrent: Math.max(1, members >> 3), lasting: 8_200, pausing: 64, length: 60_000 }
    const found = interval({ seed, members, loss, options, anomalies })
    const memberSeconds = members * 60
    const row = {
      blocked: anomalies.concurrent,
      [FALSE_POSITIVES]: found.all,
      'at healthy members': found.atHealthy,
      ...trafficCells({ datagrams: found.datagrams / memberSeconds, bytes: found.bytes / memberSeconds }),
    }
    return { rows: [row] }
  },
}

/** What happens in each scenario, and what is measured. */
export const ABOUT: Record<string, string> = {
  kill: 'A process is killed. The time until the first and the last member report the failure.',
  'lost-host':
    'One host loses its power or its network, so that no connection closes. The time until all members report the failure.',
  deploy: `A rolling deploy of ${DEPLOY_BATCHES} batches. In each, 2% new members join, and then as many old ones leave. The longest time from the joins or the leaves of a batch until all lists are right.`,
  event: 'A member sends a user event. The time until half, 99% and all of the members have received it.',
  query: 'A member sends a query. The time until it has the answers of all members.',
  tags: 'A member changes its tags. The time until all members have them.',
  join: 'One more member joins. The time until all members list it.',
  'kill-most': 'Four in five processes are killed at once. The time until the others report all failures.',
  silence: 'Four in five hosts are lost at once. The time until the others report all failures.',
  load: 'Members send up to 5,000 user events a second. The shares that arrive within 100 ms, and at all.',
  blocked:
    'For a minute, one member in eight is blocked for 8.2 s at a time. The reports of healthy members as failed.',
}

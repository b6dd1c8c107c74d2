/** The scenarios of `npm run simulate -- --members N`. Each plays one try in a new cluster, and returns its figures. */
import {
  deathsKnown,
  eventsArrived,
  joinKnown,
  queryAnswered,
  type Tries,
  tagsKnown,
} from '../../test/support/simulated/convergence.ts'
import { detection } from '../../test/support/simulated/detection.ts'
import { interval } from '../../test/support/simulated/lifeguard.ts'
import type { Step } from '../../test/support/simulated/pool.ts'
import { spread } from '../../test/support/simulated/spread.ts'
import { BATCHES, lostHost, rollingDeploy } from './incidents.ts'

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

const timed =
  (run: (tries: Tries) => number[]) =>
  (tries: Tries): Figures => ({ rows: [{ [COMPLETE]: run(tries)[0] }] })

function trafficCells({ datagrams, bytes }: { datagrams: number; bytes: number }): Record<string, number> {
  return { 'datagrams/s': datagrams, [BYTES]: bytes }
}

const mostOf = ({ members }: Tries) => Math.floor((members * 4) / 5)

export const SCENARIOS: Record<string, (tries: Tries) => Figures> = {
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
  query: timed(queryAnswered),
  tags: timed(tagsKnown),
  join: timed(joinKnown),
  'kill-most': timed((tries) => deathsKnown(tries, mostOf(tries), 'killed')),
  silence: timed((tries) => deathsKnown(tries, mostOf(tries), 'silent')),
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
  'lost-host'(tries) {
    const found = lostHost(tries)
    return {
      rows: [{ [COMPLETE]: found.ms, [FALSE_POSITIVES]: found.falsePositives, ...trafficCells(found) }],
    }
  },
  deploy(tries) {
    const found = rollingDeploy(tries)
    const row = {
      'batch size': found.batchSize,
      [COMPLETE]: found.ms,
      [FALSE_POSITIVES]: found.falsePositives,
      'leaves seen as failures': found.failedLeaves,
      ...trafficCells(found),
    }
    return { rows: [row] }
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
  deploy: `A rolling deploy of ${BATCHES} batches. In each, 2% new members join, and then as many old ones leave. The longest time from the joins or the leaves of a batch until all lists are right.`,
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

/** A cluster in trouble: a failed member, jobs that wait, a presence that misses a member, and objects whose storage fails. */
import type { KindSummary } from '../../../src/cluster/messaging/object-kinds.ts'
import { NO_WORKER_ADVICE } from '../../../src/links/monitoring/job-findings.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

export const TOPIC = 'render-monthly-invoices'

export const HEALTHY_KIND: KindSummary = {
  ...{ isHolder: true, holders: 3, open: 12_480, kept: 52, maxObjects: 100_000 },
  ...{ waiting: 0, hung: 0, unsaved: 0, failedWrites: 0, overdueAlarms: 0, trouble: undefined },
}

/** `web-1` serves the page, and `worker-1` has failed. */
export function simulateIncident(webs = 2): SimulatedCluster {
  const web = (i: number) => [`web-${i + 1}`, { rtt: i / 3, direction: i * 67, tags: { role: 'web' } }]
  const sim = new SimulatedCluster('web-1', {
    ...Object.fromEntries(Array.from({ length: webs }, (_, i) => web(i))),
    'db-1': { rtt: 11, direction: 120, tags: { role: 'db', disk: 'first' } },
    'db-2': { rtt: 14, direction: 200, tags: { role: 'db-replica', disk: 'second' } },
    'worker-1': { rtt: 3, direction: 300, tags: { role: 'worker' } },
  })
  sim.fail('worker-1', 'db-1')
  const text = `14 job(s) wait, the oldest for 42 s, and a job failed 1 s ago. ${NO_WORKER_ADVICE}`
  sim.jobs = [
    {
      topic: TOPIC,
      queue: { waitingJobs: 14, oldestWaitMs: 42_000, usableWorkers: 0, avoidedWorkers: 0 },
      places: null,
      findings: [{ level: 'problem', cause: 'no worker', text }],
    },
  ]
  sim.presences.set('online', { size: 1_204, unreachable: ['db-2'] })
  sim.kinds.set('carts', { summary: () => HEALTHY_KIND })
  const trouble = 'Writes to the storage fail: connect ECONNREFUSED 127.0.0.1:5432'
  sim.kinds.set('documents', { summary: () => ({ ...HEALTHY_KIND, waiting: 7, failedWrites: 31, trouble }) })
  return sim
}

/** Many callers and workers in virtual time. */
import { packedSimulate } from '../../test/support/measured/packed.ts'
import { type SystemName, WORKERS } from './systems.ts'
import { type Arrival, type Demand, sleep, TIMEOUT_MS } from './work.ts'

const SETTLE_MS = 3_000

/** Returns each job's wait for a place, and the bytes that all links have sent. */
export async function simulateJobs(
  system: SystemName,
  { callers, workers, places }: Demand,
  arrivals: readonly Arrival[],
): Promise<{ waits: number[]; bytes: number }> {
  const simulate = await packedSimulate()
  const sim = await simulate({ nodes: callers + workers, pool: 'formed' })
  try {
    const clusters = sim.nodes.map(({ cluster }) => cluster)
    const waits: number[] = []
    const work = ({ sentAt, durationMs }: { sentAt: number; durationMs: number }) => {
      waits.push(sim.now - sentAt)
      return sleep(durationMs)
    }
    for (const worker of clusters.slice(callers)) {
      worker.subscribe('job', (message) => work(message.json()), { concurrency: places })
      void worker.setTags(WORKERS.tags)
    }
    await sim.advance(SETTLE_MS)

    const send = async ({ atMs, durationMs, caller }: Arrival) => {
      await sleep(atMs)
      const [cluster, job] = [clusters[caller], { sentAt: sim.now, durationMs }]
      if (system === 'pick') await cluster.request(cluster.pick(WORKERS), 'job', job, { timeout: TIMEOUT_MS })
      else await cluster.requestAny('job', job, { ...WORKERS, timeout: TIMEOUT_MS })
    }
    await sim.settled(Promise.all(arrivals.map(send)), '1h')
    const stats = await sim.settled(Promise.all(clusters.map((cluster) => cluster.stats())))
    return { waits, bytes: stats.reduce((sum, { links }) => sum + (links['links.sent.bytes'] ?? 0), 0) }
  } finally {
    await sim.end()
  }
}

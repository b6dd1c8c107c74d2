/** Many callers and workers, and long round trips, in virtual time. */
import { packedSimulate } from '../../test/support/measured/packed.ts'
import { previousLibrary } from './fleet.ts'
import { STREAM, type SystemName, WORKERS } from './systems.ts'
import { type Arrival, type Demand, type Job, partsOf, sleep, TIMEOUT_MS } from './work.ts'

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

/** Returns the duration of the stream `job`, while the streams `beside` run on the same link. */
export async function simulateStream(
  system: SystemName,
  { rttMs, budgetBytes }: { rttMs: number; budgetBytes: number },
  job: Job,
  beside: readonly Job[],
): Promise<number> {
  const simulate: Awaited<ReturnType<typeof packedSimulate>> =
    system === 'previous' ? (await import(previousLibrary('simulator.js'))).simulate : await packedSimulate()
  const weather = { delay: [rttMs / 2, rttMs / 2] } as const
  const sim = await simulate({ nodes: 2, weather, options: { messagingMemoryLimit: budgetBytes } })
  try {
    const [caller, worker] = sim.nodes.map(({ cluster }) => cluster)
    worker.subscribe('job', (message) => partsOf(message.json()))
    const read = async (one: Job) => {
      for await (const _ of await caller.requestAny('job', one, STREAM));
    }
    await sim.settled(read({ ...job, parts: 1 }))
    const others = Promise.all(beside.map(read))
    await sim.advance(SETTLE_MS)
    const startedAt = sim.now
    await sim.settled(Promise.race(beside.length > 0 ? [read(job), others] : [read(job)]))
    return sim.now - startedAt
  } finally {
    await sim.end()
  }
}

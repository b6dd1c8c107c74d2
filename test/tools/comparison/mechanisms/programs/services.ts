/** Programs that use the public API of simulated members. Each returns its figure. */
import type { Cluster } from '../../../../../src/cluster/cluster.ts'
import { objects } from '../../../../../src/objects/index.ts'
import {
  type Simulation,
  type SimulationOptions,
  simulate,
} from '../../../../../src/simulator/process/index.ts'
import { sleep, times } from '../../../../simulator/links/job-scene.ts'
import { MiB } from '../../../../unit/links/scene.ts'

const SERIAL = { concurrency: 1 }
const PATIENT_STREAM = { stream: true, timeout: 600_000 } as const

const ignore = () => undefined

function onMembers(
  { options, ...rest }: SimulationOptions,
  play: (sim: Simulation, ...clusters: Cluster[]) => Promise<number>,
): (seed: number) => Promise<number> {
  const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
  return async (seed) => {
    await using sim = await simulate({ seed, nodes: 2, ...rest, options: { ...options, logger } })
    return await play(sim, ...sim.nodes.map(({ cluster }) => cluster))
  }
}

async function publishAll(cluster: Cluster, count: number, bytes: number): Promise<void> {
  for (let i = 0; i < count; i++) await cluster.publish('work', new Uint8Array(bytes))
}

async function countFailures(sim: Simulation, calls: readonly Promise<unknown>[]): Promise<number> {
  const outcomes = await sim.settled(Promise.allSettled(calls), '10m')
  return outcomes.filter(({ status }) => status === 'rejected').length
}

function serveParts(cluster: Cluster, count: number): void {
  const part = new Uint8Array(65_536)
  cluster.subscribe('file', async function* () {
    for (let i = 0; i < count; i++) yield part
  })
}

export const SERVICE_PROGRAMS = {
  'a slow subscriber': onMembers({ options: { messagingMemoryLimit: 32 * MiB } }, async (sim, a, b) => {
    let handled = 0
    await sim.settled(b.subscribe('work', () => sleep(10).then(() => handled++), SERIAL).ready)
    await sim.settled(publishAll(a, 2_000, 16_384))
    await sim.advance('30s')
    return 2_000 - handled
  }),

  'a cycle': onMembers({ nodes: 1 }, async (sim, cluster) => {
    let finished = 0
    const retryOnce = async ({ payload }: { payload: Uint8Array }) => {
      await sleep(1)
      if (payload[0] > 0) finished += 1
      else await cluster.publish('work', payload.fill(1))
    }
    cluster.subscribe('work', retryOnce, SERIAL)
    publishAll(cluster, 100, 131_072).catch(ignore)
    await sim.advance('25s')
    return finished
  }),

  'a drain of a publisher': onMembers({}, async (sim, script, worker) => {
    let handled = 0
    await sim.settled(worker.subscribe('work', () => sleep(20).then(() => handled++), SERIAL).ready)
    await sim.settled(publishAll(script, 6_000, 200))
    await sim.settled(script.drain())
    await sim.settled(script.shutdown())
    await sim.advance('3m')
    return 6_000 - handled
  }),

  'one free worker': onMembers({ nodes: 6 }, async (sim, caller, other, ...workers) => {
    for (const worker of workers)
      await sim.settled(worker.subscribe('job', (job) => sleep(job.json<number>()), SERIAL).ready)
    for (const busy of workers.slice(1)) other.request(busy.localMember().name, 'job', 4_000).catch(ignore)
    await sim.advance(100)
    const startedAt = sim.now
    for (let i = 0; i < 8; i++) await sim.settled(caller.requestAny('job', 10, { timeout: 60_000 }))
    return sim.now - startedAt
  }),

  'a broken worker': onMembers({ nodes: 3 }, async (sim, caller, healthy, broken) => {
    const fail = () => Promise.reject(new Error('the database is down'))
    await sim.settled(healthy.subscribe('job', () => sleep(100), { concurrency: 4 }).ready)
    await sim.settled(broken.subscribe('job', fail, { concurrency: 4 }).ready)
    return countFailures(
      sim,
      times(400, (i) => sleep(30 * i).then(() => caller.requestAny('job'))),
    )
  }),

  'slow readers': onMembers({ options: { messagingMemoryLimit: 64 * MiB } }, (sim, a, b) => {
    serveParts(b, 6)
    const download = async () => {
      for await (const _ of await a.request('n2', 'file', '', PATIENT_STREAM)) await sleep(600)
    }
    return countFailures(sim, times(400, download))
  }),

  'a stream on a long path': onMembers({ weather: { delay: [10, 10] } }, async (sim, a, b) => {
    serveParts(b, 160)
    const startedAt = sim.now
    const download = async () => {
      for await (const _ of await a.request('n2', 'file', '', PATIENT_STREAM));
    }
    await sim.settled(download())
    return sim.now - startedAt
  }),

  'alarms that fall due together': onMembers({ nodes: 1 }, async (sim, cluster) => {
    let runs = 0
    let freeAt = 0
    /** A service that takes 5 ms for each request, and whose client gives up after 5 s. */
    const callService = async () => {
      freeAt = Math.max(freeAt, Date.now()) + 5
      const waitMs = freeAt - Date.now()
      await sleep(Math.min(waitMs, 5_000))
      if (waitMs > 5_000) throw new Error('the service has not responded')
    }
    cluster.on('handler-failed', ignore)
    const trials = objects(cluster, 'trials', {
      initial: { at: 0 },
      methods: { set: (trial, at: number) => (trial.at = at) },
      alarmAt: ({ at }) => at || undefined,
      async alarm(trial) {
        runs += 1
        await callService()
        trial.at = 0
      },
    })
    const at = Date.now() + 10_000
    await sim.settled(Promise.all(times(2_000, (i) => trials.get(String(i)).set(at))))
    await sim.advance('2m')
    return runs
  }),
}

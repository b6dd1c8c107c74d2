/** `requestAny()` and streams through seeded faults. `SEED` and `SCALE` select other and more runs. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../src/util/random.ts'
import { assertLinksReturnToZero } from '../../support/actors/link-leftovers.ts'
import {
  drawJob,
  type Entry,
  type Job,
  JobApplication,
  PATIENCE_MS,
  PLACES,
  WORKER_TAGS,
} from '../../support/jobs/application.ts'
import {
  assertGuarantees,
  countOutcomes,
  historiesOf,
  runningHandlers,
  unfinished,
} from '../../support/jobs/rules.ts'
import { IS_FULL_MATRIX, SEED, scaled } from '../../support/scale.ts'

/** The third process is both, so it also takes its own jobs. */
const WORKERS = ['n1', 'n2', 'n3']
const CALLERS = ['n3', 'n4', 'n5']
const ALL_PLACES = WORKERS.length * PLACES
/** Longer than the greatest delay between two attempts to open a link. */
const RECOVERY_MS = 7_000
/** A worker that has failed misses at most 16 turns, and a turn is one job for each worker. */
const RECOVERY_JOBS = (16 + 1) * WORKERS.length
/** Many round trips, but far less than a job. */
const MAX_IDLE_MS = 200

type Traffic = (application: JobApplication, random: SeededRandom) => void

class Run {
  readonly entries: Entry[] = []
  readonly random: SeededRandom
  readonly sim: Simulation
  readonly #traffic: Traffic
  readonly #applications = new Map<SimulatedProcess, JobApplication>()
  readonly #stalled = new Map<SimulatedProcess, () => void>()
  /** The drains that have begun, and how each has ended. */
  readonly #drains = new Map<SimulatedProcess, string | undefined>()
  readonly drainResults = new Set<string>()
  #starts = 0

  private constructor(sim: Simulation, traffic: Traffic) {
    this.sim = sim
    this.random = new SeededRandom(sim.seed)
    this.#traffic = traffic
  }

  static async start(t: TestContext, seed: number, traffic: Traffic): Promise<Run> {
    const sim = await simulate({ seed, nodes: 0, program: (cluster, node) => run.#program(cluster, node) })
    t.after(() => sim.end())
    const run: Run = new Run(sim, traffic)
    for (const name of new Set([...WORKERS, ...CALLERS])) await sim.start(1, run.#optionsOf(name))
    return run
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]
  }

  get running(): SimulatedProcess[] {
    return this.sim.nodes.filter((node) => node.isUp && !this.#stalled.has(node))
  }

  kill(node: SimulatedProcess): void {
    this.#applications.get(node)?.record({ type: 'killed' })
    this.#remove(node)
  }

  stall(node: SimulatedProcess, how: 'block' | 'pause'): void {
    node[how]()
    this.#stalled.set(node, () => (how === 'block' ? node.unblock() : node.resume()))
  }

  setBroken(node: SimulatedProcess, isBroken: boolean): void {
    const application = this.#applications.get(node)
    if (application !== undefined) application.isBroken = isBroken
  }

  resume(): void {
    for (const resume of this.#stalled.values()) resume()
    this.#stalled.clear()
  }

  drain(node: SimulatedProcess): void {
    const application = this.#applications.get(node)
    if (application === undefined || this.#drains.has(node)) return
    this.#drains.set(node, undefined)
    void application.drain().then((how) => {
      this.drainResults.add(how)
      if (this.#applications.get(node) === application) this.#drains.set(node, how)
    })
  }

  /** Restarts the processes that have ended. Their joins can fail while there are faults. */
  async restart(): Promise<void> {
    for (const [node, how] of this.#drains) if (how !== undefined) this.#remove(node)
    for (const node of this.sim.nodes.filter((one) => !this.#applications.has(one))) {
      await this.sim.settled(node.boot(this.#optionsOf(node.name)))
      this.#join(node)
    }
  }

  async recover(): Promise<void> {
    const { sim } = this
    sim.weather = {}
    sim.heal()
    this.resume()
    for (const node of sim.nodes) this.setBroken(node, false)
    const isWhole = () =>
      sim.nodes.every(
        (node) => node.isUp && node.cluster.members({ ready: true }).length === sim.nodes.length,
      )
    const giveUpAt = sim.now + PATIENCE_MS / 2
    do {
      assert.ok(sim.now < giveUpAt, `no recovery: ${JSON.stringify(unfinished(this.entries))}`)
      await this.restart()
      // A join heals a partition sooner than the periodic reconnect.
      if (!sim.isOneView) for (const node of this.running) this.#join(node)
      await sim.advance(RECOVERY_MS)
    } while (this.#drains.size > 0 || !isWhole())
  }

  async finish(kind: 'graceful' | 'faulty'): Promise<void> {
    for (const application of this.#applications.values()) application.stopTraffic()
    const giveUpAt = this.sim.now + PATIENCE_MS / 2
    while (unfinished(this.entries).length > 0 && this.sim.now < giveUpAt) await this.sim.advance('2s')
    assertGuarantees(this.entries, kind)
  }

  /** Each caller can fill every place, and no process retains anything afterwards. */
  async assertAllIsFree(): Promise<void> {
    for (const [{ name }, caller] of this.#applications) {
      if (!CALLERS.includes(name)) continue
      // These show the caller that the failing workers have recovered.
      await this.sim.settled(
        Promise.all(Array.from({ length: RECOVERY_JOBS }, () => caller.submit({ writeMs: 100 }))),
      )
      for (let i = 0; i <= ALL_PLACES; i++) void caller.submit({ writeMs: PATIENCE_MS, ending: 'abort' })
      await this.sim.advance('1s')
      assert.equal(runningHandlers(this.entries).length, ALL_PLACES, `the places that ${name} can fill`)
      await this.sim.settled(caller.cancelAll())
      await this.sim.advance('1s')
      assert.deepEqual(unfinished(this.entries), [])
    }
    for (const application of this.#applications.values())
      assert.deepEqual(await this.sim.settled(application.leftovers()), [])
    await assertLinksReturnToZero(this.sim)
  }

  #optionsOf(name: string): ClusterOptions {
    const keys = this.sim.seed % 4 === 0 && { encryptionKeys: [new Uint8Array(32).fill(1)] }
    return { ...keys, tags: WORKERS.includes(name) ? WORKER_TAGS : {}, logger: SILENT }
  }

  #program(cluster: Cluster, node: SimulatedProcess): void {
    const application = new JobApplication(cluster, `${node.name}.${++this.#starts}`, (entry) =>
      this.entries.push(entry),
    )
    this.#applications.set(node, application)
    if (WORKERS.includes(node.name)) application.work()
    if (CALLERS.includes(node.name)) this.#traffic(application, this.random)
  }

  #join(node: SimulatedProcess): void {
    const seeds = this.sim.nodes.filter((other) => other !== node).map(({ address }) => address)
    node.cluster.join(seeds).catch(() => undefined)
  }

  #remove(node: SimulatedProcess): void {
    for (const map of [this.#applications, this.#drains, this.#stalled]) map.delete(node)
    node.kill()
  }
}

const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

const FAULTS: readonly ((run: Run, node: SimulatedProcess) => unknown)[] = [
  (run, node) => run.kill(node),
  (run, node) => run.drain(node),
  (run) => run.restart(),
  (run, node) => run.stall(node, 'block'),
  (run, node) => run.stall(node, 'pause'),
  (run) => run.resume(),
  (run, node) => run.sim.partition([node]),
  (run, node) => run.sim.cut(node, run.pick(run.sim.nodes.filter((other) => other !== node))),
  (run) => run.sim.heal(),
  (run) => {
    run.sim.weather = { breaks: 0.03, delay: [1, 30] }
  },
]

const randomJobs =
  (longestMs: number): Traffic =>
  (application, random) =>
    application.startTraffic(
      2 + random.below(6),
      () => drawJob(random, longestMs),
      () => 1 + random.below(longestMs / 2),
    )

async function forSeeds(
  t: TestContext,
  count: number,
  play: (t: TestContext, seed: number) => Promise<void>,
): Promise<void> {
  for (let seed = SEED; seed < SEED + scaled(IS_FULL_MATRIX ? 10 * count : count); seed++)
    await t.test(`seed ${seed}`, (t) => play(t, seed))
}

test('keeps its guarantees through kills, drains, partitions, pauses and cancellations', async (t) => {
  const entries: Entry[] = []
  await forSeeds(t, 12, async (t, seed) => {
    const run = await Run.start(t, seed, randomJobs(6_000))
    for (let step = 0; step < 8 && run.running.length > 0; step++) {
      await run.sim.advance(run.random.below(run.pick([20, 3_000, 3_000, 20_000])))
      const node = run.pick(run.running)
      if (node !== undefined) await run.pick(FAULTS)(run, node)
    }
    await run.recover()
    await run.finish('faulty')
    await run.assertAllIsFree()
    entries.push(...run.entries)
  })
  const outcomes = countOutcomes(entries)
  t.diagnostic(JSON.stringify(outcomes))
  for (const name of ['complete', 'cut', 'threw', 'break', 'abort', 'timeout', 'full'])
    assert.ok(outcomes[name] > 0, name)
})

test('every place is free after jobs have expired among ordinary requests, and workers have failed', async (t) => {
  const entries: Entry[] = []
  await forSeeds(t, 4, async (t, seed) => {
    const run = await Run.start(t, seed, (application, random) => {
      const draw = (): Partial<Job> => {
        const kinds: Partial<Job>[] = [
          { method: 'request', parts: 1, endsAtPart: 0, writeMs: random.below(3_000) },
          { method: 'requestAny', ending: 'timeout', endsAfterMs: 1 + random.below(2_000) },
          { method: 'requestAny', maxWait: 1 + random.below(2_000) },
        ]
        return { ...drawJob(random, 2_000), partBytes: 0, ...kinds[random.below(kinds.length)] }
      }
      application.startTraffic(8, draw, () => 1 + random.below(500))
    })
    for (let step = 0; step < 6 && run.running.length > 0; step++) {
      await run.sim.advance('10s')
      for (const node of run.sim.nodes) run.setBroken(node, run.random.below(4) === 0)
      // A restart would hide a place that is lost, so half of the runs have no other faults.
      const node = run.pick(run.running)
      if (seed % 2 === 0 && node !== undefined) await run.pick(FAULTS)(run, node)
    }
    await run.recover()
    await run.finish('faulty')
    await run.assertAllIsFree()
    entries.push(...run.entries)
  })
  for (const text of ['the model server is down', 'keeps failing', 'or maxWait'])
    assert.ok(
      entries.some((entry) => entry.type === 'settled' && entry.detail.includes(text)),
      text,
    )
})

test('a rolling restart of callers and workers fails no job', (t) =>
  forSeeds(t, 2, async (t, seed) => {
    const run = await Run.start(t, seed, randomJobs(seed % 2 === 0 ? 6_000 : 40_000))
    for (const node of run.sim.nodes) {
      await run.sim.advance(run.random.below(5_000))
      run.drain(node)
      await run.recover()
    }
    await run.finish('graceful')
    assert.deepEqual([...run.drainResults], ['done'])
    await run.assertAllIsFree()
  }))

/** The longest time for which some job was waiting while some place was free. */
function longestIdleMs(entries: readonly Entry[], from: number): number {
  const waiting = new Set<string | undefined>()
  let [running, longest, since] = [0, 0, from]
  for (const { type, id, at } of entries) {
    if (waiting.size === 0 || running === ALL_PLACES) since = Math.max(at, from)
    longest = Math.max(longest, at - since)
    if (type === 'submitted') waiting.add(id)
    else waiting.delete(id)
    running += Number(type === 'opened') - Number(type === 'closed')
  }
  return longest
}

test('no job waits while a worker has a free place', (t) =>
  forSeeds(t, 3, async (t, seed) => {
    const run = await Run.start(t, seed, (application, random) => {
      const draw = () => ({ ...drawJob(random, 6_000), method: 'requestAny', partBytes: 0 }) as const
      application.startTraffic(3 + (seed % 3), draw, () => 1 + random.below(1_000))
    })
    const from = Date.now() + 3_000
    await run.sim.advance('1m')
    await run.finish('graceful')
    const waits = historiesOf(run.entries).map(({ submitted, calls }) => calls[0]?.at - submitted.at)
    assert.ok(
      waits.some((ms) => ms > MAX_IDLE_MS),
      'no job had to wait',
    )
    const idleMs = longestIdleMs(run.entries, from)
    assert.ok(idleMs <= MAX_IDLE_MS, `a place was free for ${idleMs} ms`)
  }))

for (const [flooder, method] of [
  ['n3', 'requestAny'],
  ['n4', 'requestAny'],
  ['n4', 'request'],
] as const)
  test(`a flood of ${method}() from ${flooder} starves no other caller`, (t) =>
    forSeeds(t, 2, async (t, seed) => {
      const longestMs = 2_000
      const run = await Run.start(t, seed, (application, random) => {
        const isFlooder = application.process.startsWith(flooder)
        const draw = () => ({
          writeMs: longestMs - random.below(longestMs / 2),
          ...(isFlooder && { method }),
        })
        application.startTraffic(isFlooder ? 100 : 1, draw, () => 1 + random.below(100))
      })
      if (seed % 2 === 0) run.sim.weather = { delay: [20, 60] }
      await run.sim.advance('30s')
      await run.finish('graceful')
      for (const { job, submitted, calls } of historiesOf(run.entries)) {
        if (job.id.startsWith(flooder)) continue
        const waitMs = calls[0].at - submitted.at
        assert.ok(waitMs <= CALLERS.length * longestMs, `${job.id} waited for ${waitMs} ms`)
      }
    }))

test('callers that all have waiting jobs get similar shares of the places', async (t) => {
  const run = await Run.start(t, SEED, (application, random) =>
    application.startTraffic(
      application.process.startsWith('n4') ? 100 : 10,
      () => ({ writeMs: 500 + random.below(1_000) }),
      () => 1,
    ),
  )
  const from = run.entries.length
  await run.sim.advance('30s')
  const started = run.entries.slice(from).filter(({ type }) => type === 'opened')
  const counts = CALLERS.map((name) => started.filter(({ id }) => id?.startsWith(name)).length)
  assert.ok(Math.min(...counts) > 0.7 * Math.max(...counts), `the callers started ${counts} jobs`)
})

for (const how of ['block', 'pause'] as const)
  test(`a caller that stands still (${how}) keeps no place from the others`, async (t) => {
    const run = await Run.start(t, SEED, (application, random) =>
      application.startTraffic(
        10,
        () => ({ writeMs: 500 + random.below(1_000) }),
        () => 1,
      ),
    )
    await run.sim.advance('5s')
    run.stall(run.sim.nodes[4], how)
    await run.sim.advance('5s')
    const from = Date.now()
    await run.sim.advance('20s')
    const idleMs = longestIdleMs(run.entries, from)
    assert.ok(
      run.entries.some(({ type, at }) => type === 'opened' && at > from),
      'no job has started',
    )
    assert.ok(idleMs <= MAX_IDLE_MS, `a place was free for ${idleMs} ms`)
  })

test('a worker that stands still delays at most one further job of each caller', async (t) => {
  const run = await Run.start(t, SEED, (application, random) =>
    application.startTraffic(
      4,
      () => ({ writeMs: random.below(200) }),
      () => 1 + random.below(2_000),
    ),
  )
  await run.sim.advance('5s')
  run.stall(run.sim.nodes[0], 'block')
  const from = Date.now()
  await run.sim.advance('30s')
  const delayed = unfinished(run.entries).filter(({ at }) => at >= from && at < Date.now() - 3_000)
  const callers = delayed.map(({ process }) => process)
  assert.deepEqual(callers, [...new Set(callers)])
  await run.recover()
  await run.finish('faulty')
  await run.assertAllIsFree()
})

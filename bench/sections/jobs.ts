/** `requestAny()` and streamed responses, beside `pick()`, NATS and HTTPS. */
import { brokerVersion } from '../../test/support/processes/brokers.ts'
import { PREVIOUS_RELEASE } from '../../test/support/released.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { quantile, ratios, spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { type Cost, type Fleet, withFleets } from '../jobs/fleet.ts'
import { simulateJobs, simulateStream } from '../jobs/simulated.ts'
import { brokerOf, SYSTEMS, type SystemName } from '../jobs/systems.ts'
import { type Arrival, type Demand, drawArrivals, idealWaits, LOAD, sleep, TIMEOUT_MS } from '../jobs/work.ts'
import { type Entrant, entrantsOf, Schedule, samplesOf } from '../schedule.ts'

const LABELS: Readonly<Record<SystemName, string>> = {
  Folkmoot: 'Folkmoot',
  previous: 'previous',
  pick: 'request(pick())',
  NATS: 'NATS queue group',
  JetStream: 'JetStream pull consumer',
  'JetStream-nak': 'JetStream with redelivery',
  HTTPS: 'HTTPS',
}
const IDEAL = 'ideal queue, computed'
const SEED = 1
const GATEWAYS: Demand = { callers: 2, workers: 4, places: 4, shortestMs: 250, longestMs: 6_000 }
/** Systems that run at the same time start this far apart, so that their arrivals do not coincide. */
const STAGGER_MS = 330

const SHORT_JOBS = {
  'free places': { inFlight: 16, places: 32 },
  'all places taken': { inFlight: 64, places: 4 },
}
const TOKENS = { count: 200, parts: 75, bytes: 20, pauseMs: 20 }
const ENDLESS_TOKENS = { ...TOKENS, parts: TIMEOUT_MS / TOKENS.pauseMs }
/** `beside` is the number of streams of tokens that run meanwhile. */
const FAST_STREAMS = {
  'one stream of 300 bytes': { count: 1, parts: 80_000, bytes: 300, pauseMs: 0, beside: 0 },
  'one stream of 64 KiB': { count: 1, parts: 2_000, bytes: 65_536, pauseMs: 0, beside: 0 },
  'one stream of 64 KiB beside tokens': { count: 1, parts: 2_000, bytes: 65_536, pauseMs: 0, beside: 200 },
}
const STREAMS = { '200 streams of tokens': { ...TOKENS, beside: 0 }, ...FAST_STREAMS }
const MiB = 2 ** 20
/** The budget in a container of 256 MiB. */
const GATEWAY_BUDGET_BYTES = 64 * MiB
const HELD = { 'waiting jobs': 'queueJobs', 'open streams': 'openStreams' } as const

/** The length of a measurement, which a quick run shortens. */
const lengthOf = (full: number, { size }: Context) => (size === 'quick' ? Math.ceil(full / 8) : full)
const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)
const cpuOfBoth = (cost: Cost) => cost.callerMicroseconds + cost.workerMicroseconds

function chosen(
  names: readonly SystemName[],
  { systems, twice, withRelease }: Context,
): Entrant<SystemName>[] {
  const available = names.filter((name) => {
    const broker = brokerOf(name)
    return broker === undefined || brokerVersion(broker) !== undefined
  })
  return entrantsOf(
    available.filter((name) =>
      name === 'previous' ? withRelease || systems?.includes(name) : (systems?.includes(name) ?? true),
    ),
    twice,
    (name) => LABELS[name],
  )
}

async function inTurns<One extends object, Sample>(
  entrants: readonly One[],
  { size, tries }: Context,
  turn: (entrant: One) => Promise<Sample>,
): Promise<(One & { samples: Sample[] })[]> {
  const schedule = new Schedule(entrants)
  await schedule.run(size === 'quick' ? 1 : 2, turn)
  return schedule.run(tries ?? (size === 'quick' ? 1 : 4), turn)
}

function waitCells(waits: readonly number[]): Record<string, number> {
  return {
    jobs: waits.length,
    'mean, ms': sum(waits) / waits.length,
    'median, ms': quantile(waits, 0.5),
    '95%, ms': quantile(waits, 0.95),
    'longest, ms': quantile(waits, 1),
  }
}

/** Plays the arrivals in all systems at the same time, and returns the waits of the jobs that have succeeded. */
function playArrivals(
  entrants: readonly Entrant<SystemName>[],
  arrivals: readonly Arrival[],
  brokenWorkers: number,
): Promise<{ label: string; waits: number[] }[]> {
  const play = async ({ label, callers, workers }: Fleet, position: number) => {
    for (const worker of workers.slice(0, brokenWorkers)) await worker.call('breakWorker')
    await sleep(position * STAGGER_MS)
    const waits = callers.map((one, i) =>
      one.call(
        'runArrivals',
        arrivals.filter(({ caller }) => caller === i),
      ),
    )
    return { label, waits: (await Promise.all(waits)).flat().filter((ms) => ms !== undefined) }
  }
  return withFleets(entrants, GATEWAYS, async (fleets) => {
    for (const caller of fleets.flatMap(({ callers }) => callers))
      await caller.call('runAtOnce', { parts: 3, bytes: 20, pauseMs: 1 }, 100)
    return Promise.all(fleets.map(play))
  })
}

async function firstToken(context: Context): Promise<Table> {
  const arrivals = drawArrivals(GATEWAYS, lengthOf(60_000, context), SEED)
  const entrants = chosen(['Folkmoot', 'previous', 'pick', 'NATS', 'JetStream'], context)
  const played = await playArrivals(entrants, arrivals, 0)
  const rows = played.map(({ label, waits }) => ({ system: label, ...waitCells(waits) }))
  return {
    title: `The wait for the first token at ${100 * LOAD}% load`,
    rows: [...rows, { system: IDEAL, ...waitCells(idealWaits(GATEWAYS, arrivals)) }],
    note: 'Two callers send jobs of 0.25 to 6 s to four workers with four places each. All systems get the same arrivals, and run at the same time. The ideal queue is central, first-in, first-out, and takes no time itself.',
  }
}

async function brokenWorker(context: Context): Promise<Table> {
  const arrivals = drawArrivals(GATEWAYS, lengthOf(60_000, context), SEED)
  const entrants = chosen(['Folkmoot', 'previous', 'pick', 'JetStream', 'JetStream-nak'], context)
  const played = await playArrivals(entrants, arrivals, 1)
  return {
    title: 'One broken worker of four',
    rows: played.map(({ label, waits }) => ({
      system: label,
      'failed, %': 100 * (1 - waits.length / arrivals.length),
      ...waitCells(waits),
    })),
    note: `Two callers send ${arrivals.length} jobs of 0.25 to 6 s, which would fill ${100 * LOAD}% of 16 places, but one of the four workers throws at once. The other columns count the jobs that succeed, and their wait for the first token. With redelivery, a failed job runs again after 0.5 s. The other systems run a job at most once.`,
  }
}

async function shortJobs(context: Context): Promise<Table> {
  const rows: Table['rows'] = []
  for (const [workload, { inFlight, places }] of Object.entries(SHORT_JOBS)) {
    const turn = async ({ system, callers, measure }: Fleet) => {
      const { result: jobs, ...cost } = await measure(() =>
        callers[0].call('runShortJobs', system, inFlight, lengthOf(1_000, context)),
      )
      return {
        caller: cost.callerMicroseconds / jobs,
        worker: cost.workerMicroseconds / jobs,
        rate: (1_000 * jobs) / cost.elapsedMs,
      }
    }
    const measured = await withFleets(
      chosen(['Folkmoot', 'previous', 'pick'], context),
      { callers: 1, workers: 2 },
      async (fleets) => {
        for (const worker of fleets.flatMap(({ workers }) => workers))
          await worker.call('serveShortJobs', places)
        return inTurns(fleets, context, turn)
      },
    )
    const peer = samplesOf(measured, LABELS.pick)
    for (const { label, samples } of measured)
      rows.push({
        trial: `${workload}, ${label}`,
        'jobs/s': spreadOf(valuesOf(samples, 'rate')),
        "workers' CPU, µs": spreadOf(valuesOf(samples, 'worker')),
        "caller's CPU, µs": spreadOf(valuesOf(samples, 'caller')),
        "caller's CPU, ratio": ratios(valuesOf(samples, 'caller'), valuesOf(peer, 'caller')),
      })
  }
  const note =
    'One caller sends 200 bytes to two workers, which respond in their next turn: 16 jobs at a time for 64 places, or 64 jobs for 8 places. Ratios are to `request(pick())` in the same round.'
  return { title: 'Short jobs', rows, note }
}

async function streams(context: Context): Promise<Table> {
  const rows: Table['rows'] = []
  for (const [workload, { count, beside, ...whole }] of Object.entries(STREAMS)) {
    const job = { ...whole, parts: lengthOf(whole.parts, context) }
    const parts = count * job.parts
    const turn = async ({ callers, measure }: Fleet) => {
      await callers[0].call('startBeside', { ...TOKENS, parts: lengthOf(TOKENS.parts, context) }, beside)
      const cost = await measure(() => callers[0].call('runAtOnce', job, count))
      await callers[0].call('finishHeld')
      return { cpu: cpuOfBoth(cost) / parts, rate: (parts * job.bytes) / cost.elapsedMs / 1_000 }
    }
    const measured = await withFleets(
      chosen(['Folkmoot', 'previous', 'HTTPS'], context),
      { callers: 1, workers: 1 },
      (fleets) => inTurns(fleets, context, turn),
    )
    const peer = samplesOf(measured, LABELS.HTTPS)
    for (const { label, samples } of measured)
      rows.push({
        trial: `${workload}, ${label}`,
        'CPU per part, µs': spreadOf(valuesOf(samples, 'cpu')),
        'CPU, ratio': ratios(valuesOf(samples, 'cpu'), valuesOf(peer, 'cpu')),
        'MB/s': spreadOf(valuesOf(samples, 'rate')),
        'MB/s, ratio': ratios(valuesOf(samples, 'rate'), valuesOf(peer, 'rate')),
      })
  }
  const note =
    'A stream of tokens has 20 bytes every 20 ms, and the others name the size of a part. CPU time counts both processes. Ratios are to HTTPS in the same round, whose reader does not split the bytes into parts.'
  return { title: 'Streams', rows, note }
}

async function roundTrips(context: Context): Promise<Table> {
  const rows: Table['rows'] = []
  const path = { rttMs: 20, budgetBytes: GATEWAY_BUDGET_BYTES }
  for (const [workload, { beside, ...whole }] of Object.entries(FAST_STREAMS)) {
    const job = { ...whole, parts: lengthOf(whole.parts, context) }
    for (const { system, label } of chosen(['Folkmoot', 'previous'], { ...context, twice: false })) {
      const ms = await simulateStream(system, path, job, Array(beside).fill(ENDLESS_TOKENS))
      rows.push({ trial: `${workload}, ${label}`, 'MB/s': (job.parts * job.bytes) / ms / 1_000 })
    }
  }
  const note =
    'The members have a budget of 64 MiB. Only the windows limit the rate, since the simulated CPU and network take no further time.'
  return { title: 'Streams with a round trip of 20 ms, simulated', rows, note }
}

async function slowReaders(context: Context): Promise<Table> {
  const rows: Table['rows'] = []
  const job = { parts: lengthOf(16, context), bytes: 65_536, pauseMs: 0 }
  const size = { callers: 1, workers: 1, budgetBytes: GATEWAY_BUDGET_BYTES }
  for (const count of [40, 400]) {
    const read = async ({ label, callers: [caller] }: Fleet) => {
      const { cutOff, peakBytes } = await caller.call('readSlowly', job, count, 600)
      return {
        trial: `${count} readers, ${label}`,
        'cut off': cutOff,
        'unread parts, MiB': peakBytes / MiB,
        'resident memory, MiB': (await caller.call('peakRssBytes')) / MiB,
      }
    }
    const entrants = chosen(['Folkmoot', 'previous'], context)
    rows.push(...(await withFleets(entrants, size, (fleets) => Promise.all(fleets.map(read)))))
  }
  const note =
    'Each reader takes 110 kB a second, in parts of 64 KiB. The caller has a budget of 64 MiB, and both sizes are its peaks.'
  return { title: 'Slow readers', rows, note }
}

/** Starts `count` calls that the workers hold, weighs them, and lets them finish. */
async function hold(
  { callers: [caller], workers, measure }: Fleet,
  start: 'queueJobs' | 'openStreams',
  count: number,
): Promise<Record<'ms' | 'cpu' | 'callerBytes' | 'workerBytes', number>> {
  const weigh = () => Promise.all([caller, ...workers].map((one) => one.call('heldBytes')))
  await Promise.all(workers.map((worker) => worker.call('closeGate')))
  const before = await weigh()
  const starting = await measure(() => caller.call(start, count))
  const [callerBytes, ...workerBytes] = (await weigh()).map((bytes, i) => (bytes - before[i]) / count)
  const finishing = await measure(() =>
    Promise.all([caller.call('finishHeld'), ...workers.map((worker) => worker.call('openGate'))]),
  )
  const cpu = (cpuOfBoth(starting) + cpuOfBoth(finishing)) / count
  return { ms: starting.elapsedMs + finishing.elapsedMs, cpu, callerBytes, workerBytes: sum(workerBytes) }
}

async function many(context: Context): Promise<Table> {
  const rows: Table['rows'] = []
  const counts = [1_000, 10_000].map((count) => ({ count: lengthOf(count, context) }))
  const rounds = { ...context, tries: context.tries ?? lengthOf(2, context) }
  await withFleets(entrantsOf(['Folkmoot'], false), { callers: 1, workers: 4 }, async ([fleet]) => {
    for (const worker of fleet.workers) await worker.call('serveHeld', GATEWAYS.places)
    for (const [kind, start] of Object.entries(HELD))
      for (const { count, samples } of await inTurns(counts, rounds, (one) => hold(fleet, start, one.count)))
        rows.push({
          trial: `${count} ${kind}`,
          'time for all, ms': spreadOf(valuesOf(samples, 'ms')),
          'CPU for one, µs': spreadOf(valuesOf(samples, 'cpu')),
          "caller's bytes for one": spreadOf(valuesOf(samples, 'callerBytes')),
          "workers' bytes for one": spreadOf(valuesOf(samples, 'workerBytes')),
        })
  })
  const note =
    'One caller starts all calls at once, each with 200 bytes, and four workers hold them. Jobs wait for 16 places, and streams use three topics without `concurrency`. Times cover starting and finishing, in all processes. Bytes are heap and buffers after a garbage collection.'
  return { title: 'Many waiting jobs and open streams', rows, note }
}

async function simulated(context: Context): Promise<Table> {
  const rows: Table['rows'] = []
  for (const [count, windowMs] of [
    [12, 600_000],
    [50, 120_000],
  ]) {
    const demand = { callers: count, workers: count, places: 2, shortestMs: 1_000, longestMs: 16_000 }
    const arrivals = drawArrivals(demand, lengthOf(windowMs, context), SEED)
    for (const { system, label } of chosen(['Folkmoot', 'pick'], { ...context, twice: false })) {
      const { waits, bytes } = await simulateJobs(system, demand, arrivals)
      rows.push({
        trial: `${count} × ${count}, ${label}`,
        ...waitCells(waits),
        'bytes per job': bytes / waits.length,
      })
    }
    rows.push({
      trial: `${count} × ${count}, ${IDEAL}`,
      ...waitCells(idealWaits(demand, arrivals)),
      'bytes per job': '',
    })
  }
  const note = `Callers × workers, with two places each and jobs of 1 to 16 s at ${100 * LOAD}% load. Bytes count all traffic of the links, including their opening and keep-alives.`
  return { title: 'The wait for a place among many callers, simulated', rows, note }
}

const ROWS = {
  'first-token': firstToken,
  broken: brokenWorker,
  short: shortJobs,
  streams,
  'round-trips': roundTrips,
  'slow-readers': slowReaders,
  many,
  simulated,
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--rows', context.rows, ROWS)
  checkNames('--systems', context.systems, SYSTEMS)
  const result: SectionResult = {
    title: 'Jobs and streams',
    method: `Real processes on loopback. Folkmoot has encryption keys, and calls \`requestAny()\`. nats-server ${brokerVersion('NATS') ?? '(not installed)'} has no TLS, and keeps the JetStream work queue in memory. HTTPS is \`node:https\` with keep-alive. \`previous\` is ${process.env.BASELINE ?? PREVIOUS_RELEASE}.`,
    tables: [],
    plots: [],
  }
  for (const [name, measure] of Object.entries(ROWS)) {
    if (context.rows?.includes(name) === false) continue
    context.log(name)
    const table = await measure(context)
    if (table.rows.length > 0) result.tables.push(table)
    context.keep?.(result)
  }
  return result
}

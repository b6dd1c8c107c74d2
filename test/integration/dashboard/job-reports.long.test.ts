/**
 * What an operator is told about jobs, for each service in each situation: the findings and the exit
 * status of `doctor`, the log, and the manual's alerts. The services run in virtual time.
 *
 * The alerts are evaluated without `for`, so a gauge that is wrong in a single scrape fails the test.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import { prometheusText } from '../../../src/metrics/prometheus-text.ts'
import { withoutPromtool } from '../../support/promtool.ts'
import { ALERTS, firingAlerts } from './alerts.ts'
import {
  DEPENDENCY_ERROR,
  type Fault,
  faults,
  type JobOptions,
  PLACES_PER_WORKER,
  type RunningService,
  type Service,
  startService,
  WORKERS,
} from './job-services.ts'

const MINUTE_MS = 60_000
/** The alerts count the failures of five minutes. */
const CLEARING_MINUTES = 6

interface TimedService extends Service {
  /** How long each situation lasts. */
  readonly minutes: number
  /** How long an incident lasts, if it needs longer to show. */
  readonly incidentMinutes?: number
  readonly invalidShare: number
}

const SHORT = { jobMs: 200, gapMs: 125, timeout: 5_000, minutes: 2, invalidShare: 0.02 }
const MEDIUM = { jobMs: 2_000, gapMs: 1_000, timeout: 10_000, minutes: 3, invalidShare: 0.1 }
const LONG = {
  jobMs: 50_000,
  gapMs: 12_000,
  timeout: 100_000,
  minutes: 4,
  incidentMinutes: 12,
  invalidShare: 0.1,
}

const SERVICES: Record<string, TimedService> = {
  'short jobs at a high rate': { ...SHORT, handler: 'function', gpus: ['small'] },
  'a few long jobs a minute': { ...LONG, handler: 'function', gpus: ['small'] },
  streams: { ...MEDIUM, handler: 'stream', gpus: ['small'] },
  'handlers in threads': { ...LONG, handler: 'thread', gpus: ['small'] },
  'two filters on one topic': { ...MEDIUM, handler: 'function', gpus: ['large', 'small'] },
}

type Rig = RunningService & { readonly service: TimedService }

interface Situation {
  /** Replaces that of the service. */
  readonly minutes?: number
  /** The options of the nth job of the steady traffic. With `false`, that job is not sent. */
  job?(rig: Rig, n: number): JobOptions | false
  begin?(rig: Rig): void
  /** Surrounds the observation at the end of each minute. */
  around?(rig: Rig, minute: number, observe: () => Promise<void>): Promise<void>
  repair?(rig: Rig): Promise<void> | undefined
  /** What must be reported at the end of the situation, or in the log by then. Each pattern matches a line. */
  readonly named?: Reports
  /** What may be reported too. */
  readonly allowed?: Partial<Reports>
  readonly maxMinutesToAlert?: number
}

/** In a line, `WORKER` stands for the name of the first worker. */
type Reports = Record<keyof Observation, readonly RegExp[]>

const isEvery = (n: number, share: number) => n % Math.round(1 / share) === 0

function withFault(fault: Fault, count: number): Situation {
  return {
    begin: ({ workers }) => {
      for (const { name } of workers.slice(0, count)) faults.set(name, fault)
    },
    repair: () => void faults.clear(),
  }
}

const withFirstGpu = ({ workers, service }: Rig) => workers.filter((_, i) => i % service.gpus.length === 0)
const TIMED_OUT = 'the job timed out'

const failingWorker = (error: string): Reports => ({
  doctor: [new RegExp(`^caller: problem: topic "render": failing worker: .* on WORKER \\(.*${error}$`)],
  log: [new RegExp(`^caller: worker "WORKER" keeps failing the jobs of topic "render".*${error}$`)],
  alerts: [/^a worker keeps failing$/],
})

const failingJobs = (error: string, alert: RegExp): Reports => ({
  doctor: [new RegExp(`^caller: problem: topic "render": failing jobs: .*${error}$`)],
  log: [new RegExp(`^caller: all recent jobs of topic "render" have failed.*${error}$`)],
  alerts: [alert],
})

/** Jobs find no place while silent handlers keep them all, and while new workers meet the waiting jobs. */
const ALL_BUSY: Reports = {
  doctor: [/^caller: problem: topic "render": all busy: .*a job failed/],
  log: [/^caller: jobs of topic "render" fail before they start: all workers were busy/],
  alerts: [/^jobs find no place$/],
}

const SILENT_WORKER: Situation = {
  ...withFault('silent', 1),
  named: failingWorker(TIMED_OUT),
  allowed: { alerts: [/^requests fail$/] },
}

const SITUATIONS: Record<string, Situation> = {
  healthy: {},
  // They must fill the window of an alert on a rate.
  'some invalid jobs': {
    minutes: 5,
    job: ({ service }, n) => ({ isInvalid: isEvery(n, service.invalidShare) }),
  },
  'cancelled jobs': {
    job: ({ service }, n) => {
      const user = new AbortController()
      if (isEvery(n, 1 / 3)) setTimeout(() => user.abort(), service.jobMs / 10)
      return { signal: user.signal }
    },
  },
  'a batch': {
    job: () => false,
    begin: ({ service, send }) => {
      const rounds = Math.floor(((service.minutes - 0.5) * MINUTE_MS) / service.jobMs)
      for (let n = 0; n < rounds * WORKERS * PLACES_PER_WORKER; n++) send({ timeout: 60 * MINUTE_MS })
    },
    allowed: { doctor: [/^caller: warning: topic "render": all busy: .*Unless this is a batch/] },
  },
  'a deploy': {
    around: async ({ workers, replace }, minute, observe) => {
      const worker = workers[minute % WORKERS]
      void worker.cluster.drain({ deadline: MINUTE_MS })
      await observe()
      await replace(worker, MINUTE_MS)
    },
  },
  'no worker': {
    begin: (rig) => withFirstGpu(rig).forEach(rig.unsubscribe),
    repair: (rig) => void withFirstGpu(rig).forEach(rig.subscribe),
    named: {
      doctor: [/^caller: problem: topic "render": no worker: /],
      log: [/^caller: jobs of topic "render" .*no worker subscribes/],
      alerts: [/^jobs find no place$/, /^requests fail$/],
    },
    allowed: { log: [/^caller: jobs of topic "render" .*no worker subscribed for much of the wait/] },
    maxMinutesToAlert: 4,
  },
  'one worker throws': { ...withFault('throws', 1), named: failingWorker(DEPENDENCY_ERROR) },
  'one worker is silent': SILENT_WORKER,
  'all workers throw': {
    ...withFault('throws', WORKERS),
    named: failingJobs(DEPENDENCY_ERROR, /^handlers throw for most requests$/),
    maxMinutesToAlert: 4,
  },
  'all workers are silent': {
    ...withFault('silent', WORKERS),
    named: failingJobs(TIMED_OUT, /^requests fail$/),
    allowed: ALL_BUSY,
    maxMinutesToAlert: 4,
  },
  'hung handlers': {
    ...withFault('hangs', 1),
    repair: ({ workers, replace }) => {
      faults.clear()
      return replace(workers[0], 1_000)
    },
    named: {
      doctor: [
        /^worker: problem: topic "render": hung handlers: 2 of 2 place/,
        /^caller: warning: topic "render": hung handlers: they keep places on WORKER\./,
      ],
      log: [/^worker: a handler of topic "render" hangs/],
      alerts: [/^handlers hang$/],
    },
    allowed: { doctor: [/^worker: warning: topic "render": hung handlers: 1 of 2 place/] },
  },
}

/** What the operator sees at the end of a minute. */
interface Observation {
  /** The findings about jobs, and all problems. `doctor` exits with 1 if it has found a problem. */
  readonly doctor: readonly string[]
  /** The warnings since the last observation. */
  readonly log: readonly string[]
  readonly alerts: readonly string[]
}

const ALERTED_NAMES = new Set(ALERTS.flatMap(({ expr }) => expr.match(/\w+/g) ?? []))

/** The series that the alerts use, of each member as an instance of its own. */
async function scrape(members: readonly SimulatedProcess[]): Promise<string> {
  const texts = members.map(async ({ name, cluster }) =>
    Array.from(prometheusText(await cluster.metrics()).matchAll(/^(\w+)\{(.*)$/gm), ([, metric, rest]) =>
      ALERTED_NAMES.has(metric) ? `${metric}{instance="${name}",${rest}\n` : '',
    ).join(''),
  )
  return (await Promise.all(texts)).join('')
}

async function runDoctor(role: string, { cluster }: SimulatedProcess): Promise<string[]> {
  return (await diagnose(cluster, Date.now))
    .filter(({ level, about }) => level === 'problem' || (level === 'warning' && about === 'jobs'))
    .map(({ level, text }) => `${role}: ${level}: ${text}`)
}

/** Returns the observations of the situation, and those after its repair. */
async function play(t: TestContext, service: TimedService, situation: Situation) {
  const rig = { ...(await startService(t, service)), service }
  const { sim, caller, workers, warnings, jobs } = rig
  const scrapes: string[] = []
  const seen: Omit<Observation, 'alerts'>[] = []
  const startedAt = sim.now
  const endMinute = () => sim.advance(Math.max(0, startedAt + scrapes.length * MINUTE_MS - sim.now))
  const observe = async () => {
    const members = sim.nodes.filter(({ isUp, cluster }) => isUp && cluster.state === 'alive')
    scrapes.push(await sim.settled(scrape(members)))
    const doctor = await sim.settled(runDoctor('caller', caller))
    if (workers[0].cluster.state === 'alive')
      doctor.push(...(await sim.settled(runDoctor('worker', workers[0]))))
    const masked = (line: string) => line.replaceAll(workers[0].name, 'WORKER')
    seen.push({ doctor: doctor.map(masked), log: warnings.splice(0).map(masked) })
  }

  await observe()
  let n = 0
  setInterval(() => {
    const options = situation.job?.(rig, ++n) ?? {}
    if (options !== false) rig.send(options)
  }, service.gapMs)
  situation.begin?.(rig)
  const minutes = situation.minutes ?? (situation.named && service.incidentMinutes) ?? service.minutes
  for (let minute = 0; minute < minutes; minute++) {
    await endMinute()
    await (situation.around?.(rig, minute, observe) ?? observe())
  }
  await situation.repair?.(rig)
  const answeredBefore = situation.named === undefined ? 0 : jobs.answered
  for (let minute = 0; minute < (situation.named === undefined ? 1 : CLEARING_MINUTES); minute++) {
    await endMinute()
    await observe()
  }
  assert.ok(jobs.answered >= answeredBefore + 10, `only ${jobs.answered - answeredBefore} jobs were answered`)

  if (situation.named === undefined) assert.equal(jobs.lost, 0)

  const alerts = firingAlerts(t, scrapes)
  const all = seen.map((one, minute): Observation => ({ ...one, alerts: alerts[minute] }))
  return { during: all.slice(0, minutes + 1), after: all.slice(minutes + 1) }
}

const KINDS = ['doctor', 'log', 'alerts'] as const

function assertReports(
  during: readonly Observation[],
  after: readonly Observation[],
  situation: Situation,
): void {
  const { named, allowed } = situation
  for (const kind of KINDS) {
    const linesOf = (observations: readonly Observation[]) => observations.flatMap((one) => one[kind])
    const expected = [...(named?.[kind] ?? []), ...(allowed?.[kind] ?? [])]
    const assertExpected = (lines: readonly string[], patterns: readonly RegExp[]) =>
      assert.deepEqual(
        lines.filter((line) => !patterns.some((pattern) => pattern.test(line))),
        [],
        kind,
      )
    assertExpected(linesOf(during), expected)
    if (named === undefined) assertExpected(linesOf(after), [])
    else {
      const lines = linesOf(kind === 'log' ? during : during.slice(-1))
      for (const pattern of named[kind])
        assert.ok(
          lines.some((line) => pattern.test(line)),
          `${kind}: ${pattern} in ${lines}`,
        )
      // The repair of hung handlers is a drain, which cannot wait for them.
      assertExpected(linesOf(after), [...expected, ...ALL_BUSY[kind], /^worker: drain: .*"deadline"/])
      assert.deepEqual(linesOf(after.slice(-1)), [], `${kind} after the repair`)
    }
  }
  const firstAlert = during.findIndex(({ alerts }) => alerts.length > 0)
  assert.ok(
    firstAlert <= (situation.maxMinutesToAlert ?? firstAlert),
    `the first alert took ${firstAlert} minutes`,
  )
}

for (const [serviceName, service] of Object.entries(SERVICES))
  describe(serviceName, { skip: withoutPromtool }, () => {
    for (const [name, given] of Object.entries(SITUATIONS))
      test(name, async (t) => {
        // A timeout ends a thread, so a handler that hangs there frees its place like a silent one.
        const isSilent = name === 'hung handlers' && service.handler === 'thread'
        const situation = isSilent ? { ...SILENT_WORKER, ...withFault('hangs', 1) } : given
        const { during, after } = await play(t, service, situation)
        assertReports(during, after, situation)
      })
  })

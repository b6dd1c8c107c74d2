/**
 * The result of a scenario: its verdicts, one line for the terminal, and a page in the format of
 * the benchmark report.
 */
import type { Plot, Result } from '../support/report/report.ts'
import type { Scenario } from './pool.ts'
import type { Figures, MemorySample, MemorySeries, RunRecord, Trace } from './record.ts'
import { type Verdict, verdictsOf } from './verdicts.ts'

const MIB = 2 ** 20
const MINUTE = 60_000
const POOL_METHOD =
  'Most scenarios mix Folkmoot and Serf agents, in network namespaces of their own if there is root. A failure is false if the member was neither killed, frozen nor cut off from the one that declared it.'
const FIGURES_NOTE =
  'Suspicions: begun by Folkmoot; they show that the faults had an effect. Declared failed: rightly or not. Heard by: the share of the members that heard an event. Some scenarios send more events than gossip can carry, and some have two separate clusters. A scenario with empty cells starts its own members, and its figures are in its rules below.'

export interface ScenarioResult {
  name: string
  seed: number
  seconds: number
  verdicts: Verdict[]
  /** Why the machine was too small for a verdict, if it was. */
  inconclusive?: string
  /** For the table. */
  numbers: Record<string, number>
  memory: MemorySeries[]
  figures?: Figures
  /** Of false failures. */
  traces?: Trace[]
  /** The version and commit, since a report keeps the results of earlier runs. */
  folkmoot?: string
}

export function scenarioResult(
  name: string,
  seed: number,
  seconds: number,
  record: RunRecord,
): ScenarioResult {
  const { members, failures, failuresSettled, eventsSent, queriesSent, answers, recoveries } = record
  const heardBy = (100 * deliveriesIn(record)) / eventsSent / members.size
  return {
    name,
    seed,
    seconds: Math.round(seconds),
    verdicts: verdictsOf(record),
    ...(record.inconclusive !== undefined && { inconclusive: record.inconclusive }),
    numbers: {
      members: members.size,
      suspicions: [...record.suspicions.values()].reduce((sum, count) => sum + count, 0),
      'declared failed': failures.length + failuresSettled,
      events: eventsSent,
      'heard by, %': eventsSent > 0 ? rounded(heardBy) : Number.NaN,
      'answers to a query': queriesSent > 0 ? rounded(answers / queriesSent) : Number.NaN,
      restarts: record.restarts.length,
      'one view, ms': Math.round(Math.max(...recoveries.map(({ agreedAfter }) => agreedAfter ?? Number.NaN))),
    },
    memory: [...record.memory.values()],
    ...(record.figures !== undefined && { figures: record.figures }),
    ...(record.traces.length === 0 ? {} : { traces: record.traces }),
  }
}

/**
 * Sums over all events how many members received each. A member that was restarted
 * meanwhile counts once.
 */
function deliveriesIn({ received, members }: RunRecord): number {
  let deliveries = 0
  for (const member of members) {
    const lives = [...received].filter(([life]) => life === member || life.startsWith(`${member}, `))
    const longest = Math.max(0, ...lives.map(([, counts]) => counts.length))
    for (let event = 0; event < longest; event++)
      if (lives.some(([, counts]) => (counts[event] ?? 0) > 0)) deliveries += 1
  }
  return deliveries
}

function rounded(value: number): number {
  return Math.round(value * 10) / 10
}

export function lineOf({ name, seconds, verdicts }: ScenarioResult): string {
  const bad = verdicts.filter(({ verdict }) => verdict === 'not met')
  const parts = (bad.length > 0 ? bad : verdicts).map(({ aim, measured, verdict }) => {
    return `${aim} (${verdict === 'not judged' ? 'not judged: ' : ''}${measured})`
  })
  return `${name.padEnd(10)} ${bad.length > 0 ? 'NOT MET' : 'met'}, ${seconds} s: ${parts.join('; ')}`
}

/** A heading, and a line for each rule. */
export function rulesOf({ name, seed, verdicts }: ScenarioResult): string {
  const lines = verdicts.map(
    ({ aim, measured, verdict }) => `  ${wordOf(verdict).padEnd(10)}  ${aim}: ${measured}`,
  )
  return [`${name}, seed ${seed}`, ...lines].join('\n')
}

function wordOf(verdict: Verdict['verdict']): string {
  return verdict === 'not met' ? 'NOT MET' : verdict
}

export function outcomeOf(result: ScenarioResult): string {
  if (isMet([result])) return 'met'
  return isInconclusive(result) ? `not judged, because ${result.inconclusive}` : 'NOT MET'
}

export function isInconclusive({ inconclusive, verdicts }: ScenarioResult): boolean {
  return inconclusive !== undefined && verdicts.every(({ verdict }) => verdict !== 'not met')
}

/** Whether a run ends with status 0. A scenario that judged nothing has shown nothing. */
export function isMet(results: readonly ScenarioResult[]): boolean {
  return (
    results.length > 0 &&
    results.every(
      ({ verdicts, inconclusive }) =>
        inconclusive === undefined &&
        verdicts.some(({ verdict }) => verdict === 'met') &&
        verdicts.every(({ verdict }) => verdict !== 'not met'),
    )
  )
}

export function summaryOf(results: readonly ScenarioResult[]): Result {
  const hasFigures = results.some(({ numbers }) => numbers.members > 0)
  return {
    name: 'stress',
    title: 'Stress',
    method: hasFigures ? POOL_METHOD : '',
    tables: [
      {
        title: 'Scenarios',
        rows: results.map((result) => ({
          scenario: result.name,
          verdict: outcomeOf(result),
          'took, s': result.seconds,
          ...(hasFigures &&
            Object.fromEntries(
              Object.entries(result.numbers).map(([key, value]) => [
                key,
                result.numbers.members > 0 && Number.isFinite(value) ? value : '',
              ]),
            )),
          seed: String(result.seed),
        })),
        note: hasFigures ? FIGURES_NOTE : '',
      },
    ],
    plots: [],
  }
}

export function resultOf(
  scenario: Scenario,
  { name, verdicts, memory, figures, folkmoot }: ScenarioResult,
): Result {
  const rows = verdicts.map(({ aim, measured, verdict }) => ({
    rule: aim,
    verdict: wordOf(verdict),
    measured,
  }))
  const plots = [
    plotOf(`${name}-memory`, `${scenario.title}: resident memory`, memory, ({ bytes }) => bytes),
    plotOf(`${name}-held`, `${scenario.title}: memory held by the threads, without code`, memory, heldOf),
  ]
  return {
    name,
    title: scenario.title,
    ...figures,
    method: [scenario.about, figures?.method].filter(Boolean).join(' '),
    remark: folkmoot === undefined ? '' : `Played with Folkmoot ${folkmoot}.`,
    tables: [{ title: 'Rules', rows, note: '' }],
    plots: figures?.plots ?? plots.filter(({ series }) => series.some(({ points }) => points.length > 2)),
  }
}

function heldOf({ held, code = 0 }: MemorySample): number | undefined {
  return held === undefined ? undefined : held - code
}

function plotOf(
  name: string,
  title: string,
  memory: readonly MemorySeries[],
  bytesOf: (sample: MemorySample) => number | undefined,
): Plot {
  const series = memory.map(({ who, samples }) => ({
    name: who,
    points: samples.flatMap((sample) => {
      const bytes = bytesOf(sample)
      return bytes === undefined ? [] : [{ x: (sample.at - samples[0].at) / MINUTE, y: bytes / MIB }]
    }),
  }))
  return {
    name,
    title,
    x: { label: 'minutes', scale: 'linear' },
    y: { label: 'MiB', scale: 'linear' },
    series: series.filter(({ points }) => points.length > 0),
  }
}

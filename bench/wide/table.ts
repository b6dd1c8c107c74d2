/** The samples of the wide benchmark, and its tables. */
import type { Table } from '../../test/support/report/report.ts'
import { median, medianOf, ratios, valuesOf } from '../../test/support/report/statistics.ts'
import { againLabel, samplesOf } from '../schedule.ts'

/** The microseconds of one operation. Only the rows of libraries have a median `latency`. */
export type Sample = Record<'cpu' | 'elapsed', number> & { latency?: number }

export interface Measured {
  name: string
  /** Its alternative does other work, so it is not counted. */
  isUnlike: boolean
  systems: readonly { label: string; samples: Sample[] }[]
}

const OWN_BUILDS = ['Folkmoot', 'previous', againLabel('Folkmoot')]
const FLOOR = 'floor'
/** Where the floor alone is above the goal for the alternative, a row has the goal for its floor. */
const GOAL = { ofAlternative: 0.5, ofFloor: 1.25 }
/** Beyond the error of a comparison. */
const CLEARLY_WORSE = 1.25

const RATIO = 'CPU ratio'
const PREVIOUS_RATIO = 'CPU ratio of previous'
const FLOOR_RATIO = 'CPU ratio of the floor'
const TO_FLOOR = 'Folkmoot / floor'
const TO_PREVIOUS = 'Folkmoot / previous'

type Cells = Table['rows'][number]

export function cellsOf({ name, systems }: Measured): Cells {
  const values = (label: string, value: 'cpu' | 'elapsed' = 'cpu') =>
    valuesOf(samplesOf(systems, label), value)
  const has = (label: string | undefined) => label !== undefined && values(label).length > 0
  const ratio = (ours: string, theirs: string, value?: 'elapsed') =>
    has(ours) && has(theirs) ? ratios(values(ours, value), values(theirs, value)).median : ''
  const [cheapest = ''] = systems
    .map(({ label }) => label)
    .filter((label) => !OWN_BUILDS.includes(label) && label !== FLOOR)
    .sort((a, b) => median(values(a)) - median(values(b)))
  const latencies = (label: string) => samplesOf(systems, label).flatMap(({ latency }) => latency ?? [])
  const latencyCell = (column: string, label: string) =>
    latencies(label).length > 0 && { [column]: median(latencies(label)) }
  const builds = OWN_BUILDS.slice(1).filter(has)
  return {
    operation: name,
    [RATIO]: ratio('Folkmoot', cheapest),
    'Folkmoot, µs': has('Folkmoot') ? median(values('Folkmoot')) : '',
    'cheapest alternative': cheapest,
    'its µs': has(cheapest) ? median(values(cheapest)) : '',
    'ratio of elapsed time': ratio('Folkmoot', cheapest, 'elapsed'),
    ...latencyCell('median latency, µs', 'Folkmoot'),
    ...latencyCell('its median latency, µs', cheapest),
    ...(has(FLOOR) && { [FLOOR_RATIO]: ratio(FLOOR, cheapest), [TO_FLOOR]: ratio('Folkmoot', FLOOR) }),
    ...(has('previous') && { [PREVIOUS_RATIO]: ratio('previous', cheapest) }),
    ...Object.fromEntries(
      builds.map((one) => [`Folkmoot / ${one}`, ratios(values('Folkmoot'), values(one))]),
    ),
    ...(has('previous') && { 'elapsed time, Folkmoot / previous': ratio('Folkmoot', 'previous', 'elapsed') }),
  }
}

/** NaN for an empty cell. */
const numberAt = (row: Cells, column: string): number => medianOf(row[column] ?? '') ?? Number.NaN

function worstFirst(measured: readonly Measured[], column: string): Cells[] {
  return measured.map(cellsOf).sort((a, b) => (numberAt(b, column) || 0) - (numberAt(a, column) || 0))
}

function meetsGoal(row: Cells): boolean {
  if (numberAt(row, RATIO) <= GOAL.ofAlternative) return true
  return numberAt(row, FLOOR_RATIO) > GOAL.ofAlternative && numberAt(row, TO_FLOOR) <= GOAL.ofFloor
}

function countsOf(rows: readonly Cells[]): Cells[] {
  return Object.entries({ Folkmoot: RATIO, previous: PREVIOUS_RATIO }).flatMap(([build, column]) => {
    const all = rows.flatMap((row) => medianOf(row[column] ?? '') ?? [])
    if (all.length === 0) return []
    return {
      build,
      'rows with a ratio': all.length,
      'above 1': all.filter((ratio) => ratio > 1).length,
      'at most 0.5': all.filter((ratio) => ratio <= GOAL.ofAlternative).length,
      ...(build === 'Folkmoot' && { 'at their goal': rows.filter(meetsGoal).length }),
    }
  })
}

export function tablesOf(measured: readonly Measured[]): Table[] {
  const alike = worstFirst(
    measured.filter(({ isUnlike }) => !isUnlike),
    RATIO,
  )
  const unlike = worstFirst(
    measured.filter(({ isUnlike }) => isUnlike),
    TO_PREVIOUS,
  )
  const worse = [...alike, ...unlike].filter((row) => numberAt(row, TO_PREVIOUS) > CLEARLY_WORSE)
  const tables: Table[] = [
    {
      title: 'Each operation beside its cheapest alternative, worst first',
      rows: alike,
      note: "The times are the CPU time of all processes for one operation, or for one part of a stream. A ratio is the median of the rounds' ratios.",
    },
    {
      title: 'These rows by their CPU ratio',
      rows: countsOf(alike),
      note: `The goal is ${GOAL.ofAlternative}. Where the floor alone costs more, it is ${GOAL.ofFloor} times the floor.`,
    },
    {
      title: 'Operations whose alternative does other work',
      rows: unlike,
      note: 'These are not counted. Compare them with the previous release, which `--release` adds.',
    },
    {
      title: `Operations that cost over ${CLEARLY_WORSE} times as much as in the previous release`,
      rows: worse.map((row) => ({ operation: row.operation, [TO_PREVIOUS]: row[TO_PREVIOUS] })),
      note: '',
    },
  ]
  return tables.filter(({ rows }) => rows.length > 0)
}

/** The samples of the wide benchmark, and its tables. */
import type { Table } from '../../test/support/report/report.ts'
import { median, medianOf, ratios, valuesOf } from '../../test/support/report/statistics.ts'
import { againLabel, samplesOf } from '../schedule.ts'

/** The microseconds of one operation. */
export type Sample = Record<'cpu' | 'elapsed', number>

export interface Measured {
  name: string
  systems: readonly { label: string; samples: Sample[] }[]
}

const OWN_BUILDS = ['Folkmoot', 'previous', againLabel('Folkmoot')]
const RATIO = 'CPU ratio'
const PREVIOUS_RATIO = 'CPU ratio of previous'

export function cellsOf({ name, systems }: Measured): Table['rows'][number] {
  const values = (label: string, value: keyof Sample = 'cpu') => valuesOf(samplesOf(systems, label), value)
  const has = (label: string | undefined) => label !== undefined && values(label).length > 0
  const ratio = (ours: string, theirs: string, value?: keyof Sample) =>
    has(ours) && has(theirs) ? ratios(values(ours, value), values(theirs, value)).median : ''
  const [cheapest = ''] = systems
    .map(({ label }) => label)
    .filter((label) => !OWN_BUILDS.includes(label))
    .sort((a, b) => median(values(a)) - median(values(b)))
  const builds = OWN_BUILDS.slice(1).filter(has)
  return {
    operation: name,
    [RATIO]: ratio('Folkmoot', cheapest),
    'Folkmoot, µs': has('Folkmoot') ? median(values('Folkmoot')) : '',
    'cheapest alternative': cheapest,
    'its µs': has(cheapest) ? median(values(cheapest)) : '',
    'ratio of elapsed time': ratio('Folkmoot', cheapest, 'elapsed'),
    ...(has('previous') && { [PREVIOUS_RATIO]: ratio('previous', cheapest) }),
    ...Object.fromEntries(
      builds.map((one) => [`Folkmoot / ${one}`, ratios(values('Folkmoot'), values(one))]),
    ),
  }
}

export function tablesOf(measured: readonly Measured[]): Table[] {
  const rows = measured.map(cellsOf).sort((a, b) => (medianOf(b[RATIO]) ?? 0) - (medianOf(a[RATIO]) ?? 0))
  const counts = Object.entries({ Folkmoot: RATIO, previous: PREVIOUS_RATIO }).flatMap(([build, column]) => {
    const all = rows.flatMap((row) => medianOf(row[column] ?? '') ?? [])
    if (all.length === 0) return []
    return {
      build,
      'rows with a ratio': all.length,
      'above 1': all.filter((ratio) => ratio > 1).length,
      'at most 0.5': all.filter((ratio) => ratio <= 0.5).length,
    }
  })
  const note =
    "The times are the CPU time of all processes for one operation, or for one part of a stream. A ratio is the median of the rounds' ratios."
  return [
    { title: 'Each operation beside its cheapest alternative, worst first', rows, note },
    ...(counts.length > 0 ? [{ title: 'The rows by their CPU ratio', rows: counts, note: '' }] : []),
  ]
}

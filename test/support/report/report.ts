/**
 * The results of the benchmarks and stress tests. They are plain data, so that a run can be saved,
 * drawn and compared with another.
 */
import type { ClusterOptions } from '../../../src/options/options.ts'

/** Several measurements of one thing. */
export interface Spread {
  median: number
  low: number
  high: number
  /** The number of measurements, if `low` and `high` are their extremes. */
  tries?: number
}

export type Cell = number | string | Spread

export interface Table {
  title: string
  rows: Record<string, Cell>[]
  /** How the numbers were counted, and what they leave out. */
  note: string
}

export interface Point {
  x: number
  y: number | Spread
}

export interface Series {
  name: string
  points: Point[]
}

export interface Plot {
  /** The name of its file without extension. */
  name: string
  title: string
  x: Axis
  y: Axis
  series: Series[]
  /** Whether each value holds until the next point. */
  hasSteps?: true
  /** Labelled vertical lines. */
  marks?: { x: number; label: string }[]
}

export interface Axis {
  label: string
  scale: 'linear' | 'log' | 'log-from-zero'
}

export interface SectionResult {
  title: string
  /** How it was measured, in a few sentences. */
  method: string
  tables: Table[]
  plots: Plot[]
  /** Its rows in the table that sums up a run. In a benchmark, the columns are `measurement` and the systems. */
  summary?: Table['rows']
  /** For a test of the user's size: the columns of `summary` that are Folkmoot's configurations. */
  configurations?: string[]
  /** The sizes and options with which it was measured, as JSON. A comparison names those that differ. */
  settings?: Record<string, string>
}

export interface Configuration {
  /** Its name in tables and plots. */
  label: string
  /** As the user wrote them. */
  changes: string
  options: ClusterOptions
}

export interface Result extends SectionResult {
  name: string
  /** When it ran and for how long, and whether it was cut short. */
  remark?: string
}

/** A whole run in the form in which it is saved. */
export interface Report {
  /** The version and commit of the latest run. */
  folkmoot: string
  machine: string
  node: string
  /** Empty if no Serf took part. */
  serf: string
  /** The day of the run, such as `2026-01-31`. */
  day: string
  size: Size
  results: Result[]
  /** What `--compare` has found in the latest run. */
  comparisons?: Table[]
  /** What the latest run was asked for and has left out, each with the reason. */
  skipped: string[]
}

/** `quick` takes a few minutes for all sections and shows that they work. Its numbers are rough. */
export type Size = 'quick' | 'full'

export interface Context {
  size: Size
  /** How often what takes seconds or minutes is tried; undefined for the section's own number. */
  tries?: number | undefined
  /** The sizes of the clusters; undefined for the section's own. */
  members?: readonly number[] | undefined
  /** How often a large cluster goes through each short scenario. */
  repeats?: number | undefined
  /** For large clusters: the pace of the joins, the length of a partition, and the longest wait. */
  joinsPerSecond?: number | undefined
  partitionMs?: number | undefined
  limitMs?: number | undefined
  /** Only for a test of the user's size. */
  configurations?: readonly Configuration[] | undefined
  /** Whether the last release is measured too. */
  withRelease?: boolean
  /** Whether the first system of a comparison is also entered as the last. */
  twice?: boolean
  /** The workloads and systems to measure, in a section that has several; undefined for all. */
  rows?: readonly string[] | undefined
  systems?: readonly string[] | undefined
  /** Prints the progress. `secondsLeft` replaces the estimate for this section. */
  log(line: string, secondsLeft?: number): void
  /** Hands over the results so far, which the report gets if the section does not end. */
  keep?(result: SectionResult): void
}

/**
 * The results of a benchmark section: tables, plots, and whether each aim was met. They are plain
 * data, so that a run can be saved, drawn and compared with another. Machines differ, so values
 * that are compared across them are ratios of two things measured in one run.
 */

/** Several measurements of one thing. */
export interface Spread {
  median: number
  low: number
  high: number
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
}

export interface Axis {
  label: string
  scale: 'linear' | 'log'
}

/** A goal of the project. `verdict` depends on this run alone. */
export interface Aim {
  aim: string
  measured: string
  verdict: 'met' | 'not met' | 'not measured'
}

export interface Result {
  name: string
  title: string
  /** How it was measured, in a few sentences. */
  method: string
  tables: Table[]
  plots: Plot[]
  aims: Aim[]
  /** The load average of the machine at the end, which shows how busy it was with other work. */
  load?: number
}

/** A whole run in the form in which it is saved. */
export interface Report {
  /** A general description. */
  machine: string
  node: string
  serf: string
  /** The day of the run, such as `2026-01-31`. */
  day: string
  size: Size
  results: Result[]
}

/** `quick` takes a few minutes for all sections and shows that they work. Its numbers are rough. */
export type Size = 'quick' | 'full'

export interface Section {
  name: string
  run(context: Context): Promise<Result>
}

export interface Context {
  size: Size
  /** How often what takes seconds or minutes is tried; undefined for the section's own number. */
  tries?: number | undefined
  /** The sizes of the clusters; undefined for the section's own. */
  members?: readonly number[] | undefined
  /** For large clusters: the pace of the joins, the length of a partition, and the longest wait. */
  joinsPerSecond?: number | undefined
  partitionMs?: number | undefined
  limitMs?: number | undefined
  /** Whether the last release is measured too. */
  withRelease?: boolean
  /** The workloads and systems to measure, in a section that has several; undefined for all. */
  rows?: readonly string[] | undefined
  systems?: readonly string[] | undefined
  /** Prints the progress. */
  log(line: string): void
}

export function aim(what: string, measured: string, isMet: boolean): Aim {
  return { aim: what, measured, verdict: isMet ? 'met' : 'not met' }
}

export function unmeasuredAim(what: string, why: string): Aim {
  return { aim: what, measured: why, verdict: 'not measured' }
}

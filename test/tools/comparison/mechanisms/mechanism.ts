/** A row of the table of mechanisms. */
import type { ClusterOptions } from '../../../../src/options/options.ts'
import type { Incident } from '../../../support/simulated/incidents/incidents.ts'
import type { ProgramName } from './programs/index.ts'
import type { Edit } from './switches.ts'

/** A longer time counts as this one. */
export const LIMIT_MS = 120_000

export interface ClusterScene {
  readonly incident: Incident
  /** At the start. */
  readonly members: number
  /** It is played first, and its traffic is not counted. */
  readonly before?: Incident
  /** The CPU time that all members share during the incident. Default: no limit. */
  readonly cores?: number
  /** The share of datagrams that are lost. */
  readonly loss?: number
  /** Every second member of the start is a simulated Serf agent. */
  readonly hasAgents?: boolean
  readonly options?: ClusterOptions
}

/** A program sets up its own members, and has only its own figure. */
export type Scene = ClusterScene | { readonly program: ProgramName }

/** `ms` and `count` are the incident's own figure. The others are totals of all members. */
export type Figures = Record<'ms' | 'count' | 'false reports' | 'datagrams' | 'connections' | 'kB', number>

export interface Mechanism {
  /** Its first part is the subject, as in `joins/echo`. */
  readonly name: string
  /** What the mechanism does. */
  readonly does: string
  readonly edits: readonly Edit[]
  readonly scene: Scene
  readonly figure: keyof Figures
  /** What the figure measures. */
  readonly measures: string
  /** The figure is their mean. */
  readonly seeds: number
}

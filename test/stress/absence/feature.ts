/** A feature is one row of the table: how each instance uses it, and how its records are judged. */
import type { Cluster } from 'folkmoot'
import type { Entry, Run } from './history.ts'
import type { Library } from './library.ts'

export const SILENT = 'lost silently'
export const REPORTED = 'lost with a report'
export const DOUBLED = 'doubled'
export const REORDERED = 'reordered'
export const REVIVED = 'revived'
/** A call has not settled, or has failed after the recovery, or the feature has never worked. */
export const STUCK = 'stuck'
/** These break a rule. Everything else that an audit finds is an effect by design. */
export const HARMS: readonly string[] = [SILENT, DOUBLED, REORDERED, REVIVED, STUCK]

export type Finding = readonly [what: string, detail: string]

export interface Instance<Fact> {
  readonly cluster: Cluster
  readonly library: Library
  readonly process: string
  /** Aborts when the traffic ends. */
  readonly signal: AbortSignal
  record(fact: Fact): void
  /** Unique in the run, and rising in a process. */
  newId(): number
  /** Repeats `task` during the traffic, at random intervals with this mean. */
  every(milliseconds: number, task: () => unknown): void
  /** Records a call and its outcome. Resolves with whether it has succeeded. */
  call(send: (id: number) => Promise<unknown>): Promise<boolean>
}

export interface Hooks {
  /** At the start of the traffic, when all instances are ready. */
  begin?(): unknown
  /** Records the final state. It can be called again. */
  report?(): unknown
  /** In a drain. */
  close?(): unknown
}

export interface Feature<Fact = object> {
  readonly name: string
  /** The absence, in seconds, beyond which harm is only counted. Default: none. */
  readonly safeSeconds?: number
  start(instance: Instance<Fact>): Hooks | Promise<Hooks>
  audit(entries: readonly Entry<Fact>[], run: Run): Iterable<Finding>
}

export function aliveNames(cluster: Cluster): string[] {
  return cluster.members({ status: 'alive' }).map(({ name }) => name)
}

export function pick<Item>(items: readonly Item[]): Item {
  return items[Math.floor(Math.random() * items.length)]
}

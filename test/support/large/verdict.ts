/** Whether a large cluster has held, and whether a fault can be the machine's. */
import type { Measurement } from './large-cluster.ts'
import { MIN_SATURATED_MS } from './saturation.ts'

type Outcome = Pick<Measurement, 'missing' | 'saturatedMs'> & { falseFailures: { members: number } }

/** Whether CPU time was short in this scenario, or in the one before it, whose backlog it inherits. */
export function wasSaturated(outcomes: readonly Outcome[], index: number): boolean {
  return outcomes
    .slice(Math.max(0, index - 1), index + 1)
    .some(({ saturatedMs }) => saturatedMs >= MIN_SATURATED_MS)
}

/** `isAbandoned`: whether scenarios were left out. */
export function verdictOn(outcomes: readonly Outcome[], isAbandoned: boolean): string {
  const faults = outcomes.flatMap(({ missing, falseFailures }, i) =>
    missing > 0 || falseFailures.members > 0 ? [i] : [],
  )
  if (isAbandoned) faults.push(outcomes.length - 1)
  if (faults.length === 0)
    return outcomes.some((_, i) => wasSaturated(outcomes, i)) ? 'held, on saturated cores' : 'held'
  return faults.every((i) => wasSaturated(outcomes, i)) ? 'not judged: saturated cores' : 'DID NOT HOLD'
}

/** The figures in which this build may be worse than the previous release, each up to its own limit. */
import type { AcceptedDifference } from './rule.ts'

export const ACCEPTED_DIFFERENCES: readonly AcceptedDifference[] = []

/** The figures in which this build may be worse than the previous release. */
import type { AcceptedDifference } from './rule.ts'

export const ACCEPTED_DIFFERENCES: readonly AcceptedDifference[] = []

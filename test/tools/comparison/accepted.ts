/** The figures in which this build may be worse than the previous release, each up to its own limit. */
import type { AcceptedDifference } from './rule.ts'

export const ACCEPTED_DIFFERENCES: readonly AcceptedDifference[] = [
  {
    rows: /^membership\/thrashing\/crash-restart$/,
    figure: 'datagrams in kB',
    limit: { factor: 1.7, margin: 5 },
    measured: '155 / 113',
    reason: 'each restart waits for its join, so the incident and the counting of its traffic last longer',
  },
  {
    rows: /^messages\/cycle\/pause$/,
    figure: 'messages lost with a slow consumer',
    limit: { factor: 2, margin: 1 },
    measured: '8 / 4 in one history, and means of 3.9 / 4.9 when its sizes are played with 12 seeds',
    reason: 'chance decides how many messages of a cycle overflow during a pause of a minute',
  },
]

/**
 * The troubles of a kind, as the dashboard words them. They have no keys and no texts of errors, which only the log
 * and `doctor` show. No remedy needs `doctor`, which works only for a service that calls `serveAgent()`.
 */
import type { KindFinding } from '../cluster/messaging/object-kinds.ts'
import { NEWER_CODE } from './errors.ts'

/** A trouble that calls keep meeting shows no age. */
const MIN_SHOWN_AGE_MS = 5_000
const SEE_FAILURES = 'Find the keys and the error in the log, or in your listener of handler-failed'

export const TROUBLES = {
  noHolder: {
    title: 'No process holds this kind',
    effect: 'Its calls fail with no-subscriber',
    remedy: 'Start a holder, or check the name and the tags of the kind',
  },
  outage: {
    title: 'The storage is unavailable',
    effect: 'Calls wait for it until their timeout, and then fail with timeout or full',
    remedy: 'Check the database. The log of a holder has the error',
  },
  storageSetup: {
    title: 'The storage is not set up correctly',
    effect: 'Calls can miss a stored state, or overwrite a manual change',
    remedy: 'Repair that in the database',
  },
  failedWrites: {
    title: 'Writes to the storage fail',
    effect: 'The calls that made these changes wait or fail',
    remedy: 'Read the error in the log of this process',
  },
  storageLacking: {
    title: 'This process has no storage, and takes no keys',
    effect: 'Calls go to the other holders',
    remedy: 'Pass the same storage here, and check its variables, such as DATABASE_URL',
  },
  storageRemoved: {
    title: 'This process has no storage, unlike earlier ones',
    effect: 'Calls see empty states, and their changes are not stored',
    remedy: 'Deploy a release with the storage again',
  },
  unsaved: {
    title: 'Objects cannot be saved',
    effect: 'The changes of their calls are lost if this process ends',
    remedy: SEE_FAILURES,
  },
  hung: {
    title: 'Objects hang',
    effect: 'Their calls wait, and fail at their timeout',
    remedy: 'Find the keys in the log, and restart this process',
  },
  awaitedHolder: {
    title: 'Keys wait for a holder that was declared failed',
    effect:
      'Their calls wait for up to 14 s. Unless the holder returns by then, its keys begin anew without their states',
    remedy: 'Check whether its host is paused or cut off',
  },
  agreement: {
    title: 'Keys wait for another process',
    effect: 'Calls of keys that are not open wait, and fail at their timeout',
    remedy: 'Find its name in the log, and restart it if it is blocked',
  },
  newer: {
    title: 'States have passed a migration that their holder lacks',
    effect: `Their calls fail with ${NEWER_CODE}, and the states stay unchanged`,
    remedy: 'Deploy the release with that migration again',
  },
  failingAlarms: {
    title: 'Alarms keep failing',
    effect: 'Calls see states on which the alarm has not run',
    remedy: SEE_FAILURES,
  },
  overdueAlarms: {
    title: 'Alarms are overdue',
    effect: 'Calls can see states on which the alarm has not run',
    remedy: 'Check the load of this process and of its storage',
  },
  maxObjects: {
    title: 'New keys are refused at maxObjects',
    effect: 'Their calls fail with full',
    remedy: 'Raise maxObjects, or forget the keys that are no longer needed',
  },
  memory: {
    title: 'New keys are refused for lack of memory',
    effect: 'Their calls fail with full',
    remedy: 'Add a storage, raise the heap limit, or forget the keys that are no longer needed',
  },
  failedCalls: {
    title: 'Calls have failed at a holder',
    effect: 'Further calls of these keys can fail too',
    remedy: 'Open the dashboard of that holder, or read its log',
  },
} as const

export type Trouble = keyof typeof TROUBLES

export interface Finding extends KindFinding {
  readonly trouble: Trouble
  /** A sentence with the number of affected keys or calls. */
  readonly extent?: string | undefined
  /** For a trouble that only calls can show: how long ago the last one has met it. */
  readonly ageMs?: number
}

export type Description = Pick<Finding, 'trouble' | 'extent' | 'ageMs'>

export function ageText(ageMs = 0): string {
  return ageMs < MIN_SHOWN_AGE_MS ? '' : ` (last seen ${Math.floor(ageMs / 1_000)} s ago)`
}

export function describeTrouble({ trouble, extent, ageMs }: Description): string {
  const { title, effect, remedy } = TROUBLES[trouble]
  return `${title}${ageText(ageMs)}. ${effect}. ${extent === undefined ? '' : `${extent}. `}${remedy}.`
}

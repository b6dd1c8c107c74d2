/** The record of a member that may be dead, and its deadlines. `suspects.ts` keeps these records. */
import type { Claim } from '../../wire/messages/claim.ts'
import { PAIR_REFUSAL_MS, REFUSAL_MS, UNWATCHED_REFUSAL_MS } from './verdict.ts'

/** The pause between two checks of a member whose process may have exited. */
const CHECK_INTERVAL_MS = 500
/** A margin, so that a check that is faster than the last one still ends after a verdict's time limit. */
const CHECK_JITTER_MS = 20

/** Each optional part is a reason to check the member. The record is dropped when none is left. */
export interface Suspect {
  readonly row: number
  readonly instance: number
  /** A newer incarnation refutes `exit` and `finalCheck`. */
  incarnation: number
  exit: ExitEvidence | undefined
  finalCheck: FinalCheck | undefined
  report: DeathReport | undefined
  probe: ProbeCalls | undefined
  /** The earliest deadline of its parts. */
  wakeAt: number
  /** The last wake was late, and its deadlines were postponed. */
  isPostponed: boolean
}

/** Evidence that the process has exited. */
export interface ExitEvidence {
  /** When its watch connection to this node closed. */
  closedAt: number | undefined
  /** When the first of the failed checks began. */
  failingSince: number | undefined
  /** The time that the member has for a restart. */
  graceMs: number
  isRefused: boolean
  isFolkmoot: boolean
  /** When the application last called `probe()` for the member. */
  probedAt: number | undefined
  /** Names, as latin1 text, of watchers that have lost their connection, and of other accusers. */
  readonly watchers: Set<string>
  readonly accusers: Set<string>
  checkAt: number
}

/** The end of a suspicion. */
export interface FinalCheck {
  state: 'planned' | 'unanswered'
  /** How long this node postpones its check, so that the suspect's accusers and watchers check first. */
  readonly delayMs: number
  /** When the refutation is requested next. The check begins with the first request. */
  requestAt: number
  /** The check has until this time, even if confirmations shorten the suspicion. */
  minEndsAt: number
}

/** A dead message that waits for a check. */
export interface DeathReport {
  claim: Claim
  readonly endsAt: number
}

/** Calls of `probe()` that wait for a result. */
export interface ProbeCalls {
  readonly commandIds: number[]
  readonly startedAt: number
  endsAt: number
}

export function newSuspect(row: number, instance: number, incarnation: number): Suspect {
  const parts = { exit: undefined, finalCheck: undefined, report: undefined, probe: undefined }
  return { row, instance, incarnation, ...parts, wakeAt: Number.POSITIVE_INFINITY, isPostponed: false }
}

export function newExitEvidence(graceMs: number): ExitEvidence {
  return {
    closedAt: undefined,
    failingSince: undefined,
    graceMs,
    isRefused: false,
    isFolkmoot: false,
    probedAt: undefined,
    watchers: new Set(),
    accusers: new Set(),
    checkAt: Number.POSITIVE_INFINITY,
  }
}

/**
 * The pause after a failed check. It is shortened so that a check ends just after each time limit
 * in `verdict.ts`: the member may be back at the last moment, so a verdict needs a fresh result.
 */
export function pauseAfterCheck(failingForMs: number, tookMs: number, memberCount: number): number {
  // A cluster of two has a shorter time limit. Without pauses it sends as many pings, so packet
  // loss is no more likely to fail them all.
  if (memberCount === 2 && failingForMs < PAIR_REFUSAL_MS) return 0
  const pauses = [REFUSAL_MS, UNWATCHED_REFUSAL_MS].map((ms) => ms - failingForMs - tookMs + CHECK_JITTER_MS)
  return Math.min(CHECK_INTERVAL_MS, ...pauses.filter((pause) => pause > 0))
}

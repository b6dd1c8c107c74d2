/** What the processes of the overload scenarios are told, and what they record. Instants are those of `wallClock()`. */
import type { RequestFailed } from 'folkmoot'

/** The size of each topic's pool. */
export const CONNECTIONS = 4

export interface Service {
  topic: string
  /** A handler waits for a connection of a pool, or blocks the thread after an `await`. */
  work: 'pool' | 'await'
  concurrency?: number | undefined
}

export interface Traffic {
  /** A member, or `owners` for `requestOwner()`. */
  to: string
  topic: string
  pace: { perSecond: number } | { inFlight: number } | { burst: number }
  timeoutMs: number
  /** The calls have these costs in turn. */
  costsMs: readonly number[]
  bytes?: number
}

export interface Call {
  id: string
  attempts: number
  sentAt: number
  outcome: 'answered' | RequestFailed['reason']
  mayHaveRun: boolean
}

/** A call of a handler. */
export interface Run {
  /** The ID of its call. */
  call: string
  /** The time for which it had a connection, or the thread. */
  workMs: number
  endedAt: number | undefined
}

/** Handlers are paced only after a long turn. Up to 1,024 calls make that turn, and as many can start during it. */
export const UNPACED_CALLS = 2_048

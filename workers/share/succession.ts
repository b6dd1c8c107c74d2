/**
 * Chooses the process that takes over when the host process shuts down.
 *
 * The newest process is asked first, because the older ones exit soon in a rolling restart. The
 * next one is asked as well if the last one is blocked, unable or gone. A process that is only slow
 * keeps reporting `preparing`, and is waited for: more threads would slow a busy machine further.
 * The first process that reports `ready` is the successor.
 */
import type { Readiness } from './mail.ts'

/** A process that has reported nothing for this long is considered blocked. */
const SILENCE_MS = 1_500
/** The wait for blocked processes leaves time for the shutdown within the 10 s of `docker stop`. */
const BLOCKED_TIMEOUT_MS = 6_000
const SLOW_TIMEOUT_MS = 15_000

export interface Candidates {
  /** The processes that could take over, oldest first. */
  readonly ids: readonly number[]
  /** Whether processes of the previous host process may still attach. */
  readonly mayGrow: boolean
}

export class Succession {
  readonly #send: (id: number, type: 'prepare' | 'dismiss') => void
  readonly #startedAt: number
  readonly #asked = new Map<number, { readiness: Readiness; at: number }>()

  constructor(send: (id: number, type: 'prepare' | 'dismiss') => void, now: number) {
    this.#send = send
    this.#startedAt = now
  }

  report(id: number, readiness: Readiness, now: number): void {
    if (this.#asked.has(id)) this.#asked.set(id, { readiness, at: now })
  }

  /** Asks the next process if that is due. Returns the successor, or whether there can be one. */
  choose({ ids, mayGrow }: Candidates, now: number): number | 'undecided' | 'nobody' {
    const able = ids.filter((id) => this.#asked.get(id)?.readiness !== 'unable').reverse()
    const ready = able.find((id) => this.#asked.get(id)?.readiness === 'ready')
    if (ready !== undefined) {
      for (const id of able) if (id !== ready && this.#asked.has(id)) this.#send(id, 'dismiss')
      return ready
    }
    const isAwaited = able.some(
      (id) => now - (this.#asked.get(id)?.at ?? Number.NEGATIVE_INFINITY) < SILENCE_MS,
    )
    const isOver = now - this.#startedAt >= (isAwaited ? SLOW_TIMEOUT_MS : BLOCKED_TIMEOUT_MS)
    const next = able.find((id) => !this.#asked.has(id))
    if (isOver || (able.length === 0 && !mayGrow)) return 'nobody'
    if (next !== undefined && !isAwaited) {
      this.#asked.set(next, { readiness: 'preparing', at: now })
      this.#send(next, 'prepare')
    }
    return 'undecided'
  }
}

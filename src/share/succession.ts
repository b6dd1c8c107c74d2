/**
 * Chooses the process that takes over when the host process shuts down.
 *
 * The newest process is asked first, because the older ones exit soon in a rolling restart. The
 * next one is asked as well if the last one is busy, slow, unable or gone. The first process that
 * reports `ready` is the successor.
 */
import type { Readiness } from './mail.ts'

/** A process whose event loop runs acknowledges `prepare` within this time. */
const ACK_TIMEOUT_MS = 500
/** The time for a process to start the member's thread before the next one is asked. */
const START_TIMEOUT_MS = 3_000
/** Leaves time for the rest of the shutdown within the 10 s of `docker stop`. */
const CHOICE_TIMEOUT_MS = 7_000

export interface Candidates {
  /** The processes that could take over, oldest first. */
  readonly ids: readonly number[]
  /** Whether processes of the previous host process may still attach. */
  readonly mayGrow: boolean
}

export class Succession {
  readonly #send: (id: number, type: 'prepare' | 'dismiss') => void
  readonly #endsAt: number
  readonly #asked = new Map<number, { readiness: Readiness | 'asked'; at: number }>()

  constructor(send: (id: number, type: 'prepare' | 'dismiss') => void, now: number) {
    this.#send = send
    this.#endsAt = now + CHOICE_TIMEOUT_MS
  }

  report(id: number, readiness: Readiness): void {
    const asked = this.#asked.get(id)
    if (asked !== undefined) asked.readiness = readiness
  }

  /** Asks the next process if that is due. Returns the successor, or whether there can be one. */
  choose({ ids, mayGrow }: Candidates, now: number): number | 'undecided' | 'nobody' {
    const able = ids.filter((id) => this.#asked.get(id)?.readiness !== 'unable').reverse()
    const ready = able.find((id) => this.#asked.get(id)?.readiness === 'ready')
    if (ready !== undefined) {
      for (const id of able) if (id !== ready && this.#asked.has(id)) this.#send(id, 'dismiss')
      return ready
    }
    if (now >= this.#endsAt || (able.length === 0 && !mayGrow)) return 'nobody'
    const next = able.find((id) => !this.#asked.has(id))
    if (next !== undefined && !able.some((id) => this.#isInTime(id, now))) {
      this.#asked.set(next, { readiness: 'asked', at: now })
      this.#send(next, 'prepare')
    }
    return 'undecided'
  }

  #isInTime(id: number, now: number): boolean {
    const asked = this.#asked.get(id)
    if (asked === undefined) return false
    return now - asked.at < (asked.readiness === 'asked' ? ACK_TIMEOUT_MS : START_TIMEOUT_MS)
  }
}

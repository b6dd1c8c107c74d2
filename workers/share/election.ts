/**
 * Decides whether this process runs the member, when it has found none to attach to.
 *
 * A process runs the member if its own claim is open and it then finds no other claim. So there are
 * never two members. If several processes open claims concurrently, the one with the lowest ID
 * keeps its claim. A rival can be ignored only if both would bind the same port, because the kernel
 * then lets only one of them run.
 */
import { backoffDelay } from '../../src/util/backoff.ts'

/** The advantage of processes that have the member's state, or that the host process has chosen. */
export const HEAD_START_MS = 500
/** A rival whose `beat` has not changed for this long is considered blocked. */
const STALLED_MS = 2_000
/** The pause after a failed start, in which other processes can try. It doubles each time. */
const FIRST_BACKOFF_MS = 1_500
const MAX_BACKOFF_MS = 24_000

/** Another process with an open claim. */
export interface Rival {
  readonly id: string
  /** The port that it binds to take over the member. Undefined if it starts a new member. */
  readonly port: number | undefined
  /** A number that changes as long as its event loop runs. */
  readonly beat: number
  /** Whether it accepts connections for the member. */
  readonly isServing: boolean
}

export interface Contender {
  readonly id: string
  /** As in `Rival`. */
  readonly port: number | undefined
  /** Whether the previous host process has chosen this one. */
  readonly isChosen: boolean
  readonly hasClaim: boolean
}

/** `keep` and `release` refer to the claim. Both mean that the process polls again later. */
export type ElectionStep = 'run' | 'claim' | 'keep' | 'release'

export class Election {
  #notBefore = Number.NEGATIVE_INFINITY
  #failures = 0
  /** When the current beat of each rival was first seen. */
  #firstSeen = new Map<string, number>()

  /** Lets other processes go first. */
  yieldUntil(time: number): void {
    this.#notBefore = Math.max(this.#notBefore, time)
  }

  /** This process has tried to run the member, and could not. */
  onFailed(now: number): void {
    this.yieldUntil(now + backoffDelay(this.#failures++, FIRST_BACKOFF_MS, MAX_BACKOFF_MS))
  }

  next(self: Contender, rivals: readonly Rival[], now: number): ElectionStep {
    // The processes that are attached to a rival have the member's state, which this one lacks.
    if (self.port === undefined && rivals.some(({ isServing }) => isServing))
      this.yieldUntil(now + HEAD_START_MS)
    this.#firstSeen = new Map(rivals.map(keyOf).map((key) => [key, this.#firstSeen.get(key) ?? now]))
    if (now < this.#notBefore) return 'release'
    const blocking = rivals.filter((rival) => !this.#mayIgnore(self, rival, now))
    if (blocking.length === 0) return self.hasClaim ? 'run' : 'claim'
    return blocking.every(({ id }) => self.id < id) ? 'keep' : 'release'
  }

  #mayIgnore(self: Contender, rival: Rival, now: number): boolean {
    if (rival.isServing || self.port === undefined || rival.port !== self.port) return false
    return self.isChosen || now - (this.#firstSeen.get(keyOf(rival)) ?? now) >= STALLED_MS
  }
}

function keyOf({ id, beat }: Rival): string {
  return `${id} ${beat}`
}

/**
 * What this process has learned since its last pause. The others may have declared it failed meanwhile, and
 * have opened and saved its keys. A copy that serves one more call would then win against that save.
 */
import { BoundedMap } from '../../util/bounded-map.ts'

/** The oldest is forgotten. */
const MAX_UNLISTED_HOLDERS = 4_096

export class Fence {
  /**
   * `paused` lasts until the next agreement, and `partial` from then until one that all holders have
   * answered. In `unheard`, none of them has.
   */
  #stage: 'clear' | 'paused' | 'unheard' | 'partial' = 'clear'
  #wasMissed = false
  /** The holders that have asked since the pause, and that no view has had since then, with the end of the wait. */
  readonly #unlisted = new BoundedMap<string, number>(MAX_UNLISTED_HOLDERS)

  get hasPaused(): boolean {
    return this.#stage === 'paused'
  }

  /** Whether a holder has counted this process as failed since the pause. */
  get wasMissed(): boolean {
    return this.#wasMissed
  }

  /**
   * Whether a holder that has not answered may have saved a key of this process. It could open that key only
   * in a view without this process, which the others have shared. So one of them would have missed it too.
   */
  get mayMissSaves(): boolean {
    return this.isUnheard || this.#wasMissed
  }

  /** Whether no holder has answered since the pause, although this process has gone on. */
  get isUnheard(): boolean {
    return this.#stage === 'unheard'
  }

  get unlisted(): string[] {
    return [...this.#unlisted.keys()]
  }

  onPause(): void {
    this.#stage = 'paused'
  }

  onMissed(): void {
    if (this.#stage !== 'clear') this.#wasMissed = true
  }

  /** If all holders were replaced during the pause, this one would agree with itself, and save stale copies. */
  onUnlistedHolder(id: string, waitEndsAt: number): void {
    if (this.hasPaused && !this.#unlisted.has(id)) this.#unlisted.set(id, waitEndsAt)
  }

  onListed(ids: Iterable<string>): void {
    for (const id of ids) this.#unlisted.delete(id)
  }

  endWaits(now: number): void {
    for (const [id, waitEndsAt] of this.#unlisted) if (waitEndsAt <= now) this.#unlisted.delete(id)
  }

  onAgreed(answered: number, unanswered: number): void {
    if (unanswered === 0) {
      this.#stage = 'clear'
      this.#wasMissed = false
    } else if (this.#stage === 'paused' || this.#stage === 'unheard')
      this.#stage = answered === 0 ? 'unheard' : 'partial'
  }
}

/**
 * Tracks the size of this member's push/pull state. Peers reject a state above 40 MiB, a Serf part
 * above 20 MiB, and more than 20 MiB after compression or encryption. A cluster that does not fit
 * is sent in parts, a different one each time. A warning is logged before that point.
 */
import type { Log } from '../../util/log-limiter.ts'
import { DECODE_LIMITS } from '../../wire/framing/framing.ts'

const { announced: MAX_ANNOUNCED_BYTES, expandedStream: MAX_EXPANDED_BYTES } = DECODE_LIMITS
/** Leaves room for the header, and for names that are longer than the average. */
const USABLE_FRACTION = 0.95
const WARN_FRACTION = 0.6
/** A shorter state is never near a limit, even if it does not compress. */
const LARGE_STATE_BYTES = 4 * 1024 * 1024

export class StateSize {
  readonly #log: Log
  #room = USABLE_FRACTION * MAX_EXPANDED_BYTES
  #hasWarned = false

  constructor(log: Log) {
    this.#log = log
  }

  /**
   * The bytes left for members after `eventBytes` of user events: in the whole state, and for their
   * names and times in the Serf part.
   */
  roomBeside(eventBytes: number): { members: number; times: number } {
    return { members: this.#room - eventBytes, times: USABLE_FRACTION * MAX_ANNOUNCED_BYTES - eventBytes }
  }

  /**
   * Whether peers accept a state of `message` bytes that takes `sealed` bytes when compressed or
   * encrypted. If not, the next one will be shorter. `userState` is the length of Serf's part.
   */
  fits(
    message: number,
    userState: number,
    sealed: number,
    framing: 'compressed or encrypted' | 'plain',
  ): boolean {
    if (message < LARGE_STATE_BYTES && sealed < LARGE_STATE_BYTES) return true
    const limit = framing === 'plain' ? MAX_EXPANDED_BYTES : MAX_ANNOUNCED_BYTES
    this.#room = USABLE_FRACTION * Math.min(MAX_EXPANDED_BYTES, (message * limit) / sealed)
    const share = Math.max(message / MAX_EXPANDED_BYTES, userState / MAX_ANNOUNCED_BYTES, sealed / limit)
    if (share > WARN_FRACTION && !this.#hasWarned) {
      this.#hasWarned = true
      this.#log(
        'warn',
        `the exchanged state has ${Math.round(share * 100)}% of the size that peers accept: beyond 100% it is sent in parts; shorter tags reduce it`,
      )
    }
    return sealed <= limit
  }
}

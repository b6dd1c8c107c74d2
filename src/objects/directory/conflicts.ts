/**
 * Which of several copies of a key stays, after processes that were cut off from each other meet again.
 *
 * The newer copy may have closed by then. So while a holder is missing, a key that closes without a state
 * leaves a trace, which moves and is listed like any copy.
 */
import { BoundedMap } from '../../util/bounded-map.ts'
import type { MissingHolder } from '../protocol.ts'

/** As long as members try to reconnect to a failed one by default. */
export const MAX_MISSING_MS = 86_400_000
/** Traces last as long as any holder is missing, so the oldest can be forgotten. */
const MAX_MISSING_HOLDERS = 256

export interface Copy {
  readonly holder: string
  /** When the key was opened without a state. For a trace: when it was closed. */
  readonly since: number
  /** The number of holders in the view at that time. */
  readonly side: number
  readonly isTrace: boolean
}

interface Resolution {
  readonly winner: Copy
  /** Whether the key was closed elsewhere during the life of the winner. Nobody else reports that. */
  readonly overrulesTrace: boolean
}

/** The newest copy wins, unless a minority of the `holders` has opened it. */
export function resolveConflict(copies: readonly Copy[], holders: number): Resolution {
  const newestFirst = copies.toSorted((a, b) => b.since - a.since)
  // A key that was closed before each of the other copies opened is in conflict with none of them.
  const oldestLive = newestFirst.findLastIndex(({ isTrace }) => !isTrace)
  const contenders = newestFirst.slice(0, Math.max(0, oldestLive) + 1)
  const winner = contenders.find(({ side }) => 2 * side >= holders) ?? contenders[contenders.length - 1]
  const overrulesTrace =
    !winner.isTrace && copies.some(({ isTrace, since }) => isTrace && since > winner.since)
  return { winner, overrulesTrace }
}

/** The holders that were declared failed, and may still run. Answers pass them on to new processes. */
export class MissingHolders {
  readonly #since = new BoundedMap<string, number>(MAX_MISSING_HOLDERS)

  get isEmpty(): boolean {
    return this.#since.size === 0
  }

  has(id: string): boolean {
    return this.#since.has(id)
  }

  add(id: string, since: number): void {
    if (!this.#since.has(id)) this.#since.set(id, since)
  }

  list(now: number): MissingHolder[] {
    return Array.from(this.#since, ([id, since]) => [id, Math.ceil(now - since)])
  }

  onReturned(ids: Iterable<string>): void {
    for (const id of ids) this.#since.delete(id)
  }

  /** Returns whether the last one has expired now. */
  expire(now: number): boolean {
    if (this.isEmpty) return false
    for (const [id, since] of this.#since) if (now - since >= MAX_MISSING_MS) this.#since.delete(id)
    return this.isEmpty
  }
}

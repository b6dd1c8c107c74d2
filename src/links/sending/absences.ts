/**
 * Tracks which broadcasts failed members have missed. Such a member may be alive behind a
 * partition, and must be told of the gap when it returns. A long-running cluster lists thousands of
 * failed members, so a broadcast visits none of them. It only gets a serial number, and a member
 * that returns is matched against the audiences of all broadcasts since its failure.
 */
import type { Member } from '../../mail/member.ts'
import { type Audience, EVERYONE } from './audience.ts'

/** Beyond this, the least recently used audience is evicted, and counts as including every member. */
const MAX_AUDIENCES = 1_024

/** What a failed member needs when it returns. It outlasts the member's `Destination`. */
export interface GapRecord {
  readonly hasGap: boolean
  /** The process that the last link has reached, or 0. */
  readonly processId: number
  /** When a message for it was last lost. */
  readonly lostAt: number
}

interface Absence extends GapRecord {
  /** The number of the last broadcast that the record covers. */
  readonly through: number
}

const SINCE_START: Absence = { hasGap: false, processId: 0, lostAt: Number.NEGATIVE_INFINITY, through: 0 }

export class Absences {
  /** A member that has failed before the first broadcast needs no entry. */
  readonly #byName = new Map<string, Absence>()
  /** With the number of their last broadcast, oldest first. */
  readonly #audiences = new Map<string, { readonly audience: Audience; last: number }>()
  #newestKey: string | undefined
  #broadcasts = 0
  #lastToEveryone = 0

  onBroadcast(audience: Audience): void {
    const last = ++this.#broadcasts
    if (audience === EVERYONE) {
      this.#lastToEveryone = last
      return
    }
    const { key } = audience
    const known = this.#audiences.get(key) ?? { audience, last }
    known.last = last
    if (key === this.#newestKey) return
    this.#newestKey = key
    this.#audiences.delete(key)
    this.#audiences.set(key, known)
    if (this.#audiences.size <= MAX_AUDIENCES) return
    const [[oldestKey, oldest]] = this.#audiences
    this.#audiences.delete(oldestKey)
    this.#lastToEveryone = Math.max(this.#lastToEveryone, oldest.last)
  }

  /** Starts tracking a failed member. `gap` is set if it was already failed and has only changed. */
  begin(name: string, gap: GapRecord | undefined): void {
    if (this.#broadcasts > 0 || gap !== undefined)
      this.#byName.set(name, { ...(gap ?? SINCE_START), through: this.#broadcasts })
  }

  /** Keeps what remains of the destination of a failed member. */
  keep(name: string, gap: GapRecord): void {
    const known = this.#byName.get(name) ?? SINCE_START
    this.#byName.set(name, {
      hasGap: known.hasGap || gap.hasGap,
      processId: gap.processId || known.processId,
      lostAt: Math.max(known.lostAt, gap.lostAt),
      through: known.through,
    })
  }

  /** A failed member has changed. `member` is how it was listed until now. */
  end(member: Member): GapRecord {
    const { hasGap, processId, lostAt, through } = this.#byName.get(member.name) ?? SINCE_START
    this.#byName.delete(member.name)
    return { hasGap: hasGap || this.#wasIncluded(member, through), processId, lostAt }
  }

  /** The members that are still failed, and for which a message was lost at that time or later. */
  lostSince(time: number): string[] {
    return [...this.#byName].filter(([, { lostAt }]) => lostAt >= time).map(([name]) => name)
  }

  #wasIncluded(member: Member, after: number): boolean {
    if (this.#lastToEveryone > after) return true
    for (const { audience, last } of this.#audiences.values())
      if (last > after && audience.includes(member)) return true
    return false
  }
}

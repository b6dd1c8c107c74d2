/**
 * Which keys this process may open although it has no copy of them.
 *
 * Without the answer of a holder, it cannot know the copies of that holder. But it knows which keys that
 * holder can have opened: those that it owns, and those that it has owned in the last view that all shared.
 */
import { Candidates, hashOf, processOf, type View } from './view.ts'

/** What a round has found out. */
export interface RoundResult {
  /** The holders that have not answered. */
  readonly awaited: ReadonlySet<string>
  /** The copies of this owner's keys in the others. */
  readonly copies: Map<string, { readonly holder: string }>
  /** The holders that others list as ready. This process may have no link to them. */
  readonly toldOf: readonly string[]
  /** Whether the others have gone on without this process, and may have opened its keys. */
  readonly wasMissed: boolean
  /** Whether a storage rejects stale copies, so that no key has to wait. */
  readonly isStored: boolean
}

export class Ownership {
  /** The candidates of the last view that all holders have shared. A new process takes it from an answer. */
  shared: Candidates | undefined
  /** The holders without whose answers this process has last decided. */
  unanswered: ReadonlySet<string> = new Set()
  readonly #self: string
  /** The keys of this process that others hold. */
  #elsewhere = new Map<string, { readonly holder: string }>()
  /**
   * The candidates of all views since the last agreement. A key that this process wins among them was its
   * own in each of these views. Undefined if no key was.
   */
  #allCandidates: Candidates | undefined
  /** A key waits if an unanswered holder wins it among any of these. */
  #doubts: readonly Candidates[] = []

  constructor(self: string) {
    this.#self = self
  }

  /** Whether keys wait for the holders that have not answered. */
  get hasDoubts(): boolean {
    return this.#doubts.length > 0
  }

  /** Unless `holderOf()` names another holder. */
  owns(hash: number): boolean {
    if (this.#allCandidates?.ownerOf(hash) !== this.#self) return false
    for (const candidates of this.#doubts)
      if (this.unanswered.has(candidates.ownerOf(hash) ?? '')) return false
    return true
  }

  holderOf(key: string): string | undefined {
    return this.#elsewhere.size === 0 ? undefined : this.#elsewhere.get(key)?.holder
  }

  /** The keys that have passed to this owner, and the third processes that hold them. */
  sightingsFor(owner: string, view: View): [key: string, holder: string][] {
    const sightings: [string, string][] = []
    for (const [key, { holder }] of this.#elsewhere)
      if (holder !== owner && view.candidates.ownerOf(hashOf(key)) === owner) sightings.push([key, holder])
    return sightings
  }

  onSighting(key: string, holder: string): void {
    this.#elsewhere.set(key, { holder })
  }

  onAdopted(key: string): void {
    this.#elsewhere.delete(key)
  }

  onView(view: View): void {
    const lists = [this.#allCandidates?.ids ?? [], view.candidates.ids]
    const isInBoth = lists.every((ids) => ids.includes(this.#self))
    this.#allCandidates = isInBoth ? new Candidates(lists.flat()) : undefined
  }

  onPause(): void {
    this.#allCandidates = undefined
  }

  /** The first shared view. This process has owned nothing in it. */
  inherit(ids: Iterable<string>): Candidates {
    this.shared ??= new Candidates([...ids].filter((id) => id !== this.#self))
    return this.shared
  }

  onCompared(view: View, { awaited, copies, toldOf, wasMissed, isStored }: RoundResult): void {
    const { holders, eligible, unreachable } = view
    const shared = this.inherit(holders.keys()).ids
    const isUnlisted = (id: string): boolean => !holders.has(id) && unreachable.includes(processOf(id).name)
    const owners = [...shared, ...eligible, ...toldOf].filter((id) => awaited.has(id) || isUnlisted(id))
    const unanswered = new Set([...awaited, ...owners])
    this.unanswered = unanswered
    if (unanswered.size === 0 || isStored) {
      this.#elsewhere = copies
      this.#doubts = []
      return
    }
    const lastSeen = [...this.#elsewhere].filter(([, { holder }]) => unanswered.has(holder))
    const views = [shared, eligible, ...(wasMissed ? [eligible.filter((id) => id !== this.#self)] : [])]
    this.#elsewhere = new Map([...lastSeen, ...copies])
    this.#doubts = views.map((ids) => new Candidates([...ids, ...owners]))
  }

  onAgreed(view: View): void {
    this.#allCandidates = view.candidates
  }
}

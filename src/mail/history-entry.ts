/** What happened to a member. `refuted`: this node has refuted suspicion of itself. */
export type Change = 'alive' | 'suspect' | 'confirmed' | 'dead' | 'left' | 'refuted'

/** One change of a member, as returned by `cluster.history()`. */
export interface HistoryEntry {
  readonly name: string
  readonly change: Change
  readonly incarnation: number
  /** The member that suspected it or declared it dead; empty for other changes. */
  readonly accuser: string
  /** How many other members had confirmed the suspicion by then. */
  readonly confirmations: number
  /**
   * How a failure was detected: `its connections to a and b ended`, `refused, seen by a and b`,
   * `silent`, or `silent in a roll call`. Only set for `dead`.
   */
  readonly evidence?: string
  /** How long ago, in milliseconds. */
  readonly ago: number
}

/** Network coordinates of members, and results of probes. */

/**
 * A member's Vivaldi coordinate, in seconds. The distance between two coordinates estimates the
 * round-trip time.
 */
export interface NetworkCoordinate {
  readonly vector: readonly number[]
  /** The uncertainty of the position: initially 1.5, and near 0 after a few minutes. */
  readonly error: number
  readonly adjustment: number
  readonly height: number
}

/** The results of this member's probes of another one. */
export interface MemberPath {
  readonly name: string
  /** The number of probes acked directly, through a relay, only over TCP, and not at all. */
  readonly direct: number
  readonly indirect: number
  readonly tcp: number
  readonly none: number
  /** The result of the last probe, as text. */
  readonly status:
    | 'UDP works'
    | 'UDP fails, helpers reach it'
    | 'UDP fails, TCP works'
    | 'no answer'
    /**
     * The following: packets of the member arrive, so only the way from this member to it
     * is blocked.
     */
    | 'UDP out fails, helpers reach it'
    | 'UDP out fails, TCP works'
    | 'its packets come, ours stay without an answer'
    | 'not probed yet'
}

/** The path on which the last probe was answered. */
export type ProbePath = 'direct' | 'indirect' | 'tcp' | 'none'

/**
 * The detector's report on one member. `heard`: its packets have arrived recently, although direct
 * probes fail.
 */
export interface PathReport extends Omit<MemberPath, 'name' | 'status'> {
  readonly last: ProbePath
  readonly heard: 'heard' | 'unheard'
}

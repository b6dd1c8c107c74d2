/**
 * Decides when a gossip round is a fan-out: one packet to every member. In a small, quiet cluster,
 * a member fans out its own broadcasts.
 *
 *                    immediately                            at the ticks
 *     gossip         every member: 6 packets                every member: 2 packets
 *     fan-out        the first member: 1 packet to each     every member: 7 packets
 *
 * A broadcast then takes one hop, and no member handles duplicates in the meantime. The packet is
 * flagged, and counts as each receiver's first send, so the number of packets stays the same.
 *
 * It misses no more members than gossip does. With a loss rate p, one send by every member misses a
 * given member with a probability of about e^(p - 1), and the fan-out with p, which is never
 * higher. But a missed member would wait for a tick, so receivers whose probes have seen loss
 * ignore the flag and forward the broadcast immediately.
 */
import { isLargeCluster } from '../../util/stress.ts'

/**
 * The share of a packet that older messages may fill. With more of them, rounds of gossip carry
 * several new messages each, and need fewer packets.
 */
const MAX_BACKLOG_FILL = 0.5

/** How much of a packet the waiting messages fill: those that were never sent, and the others. */
export interface Backlog {
  readonly unsent: number
  readonly older: number
}

/** `others`: the members besides this one. `receivers`: those that a gossip round reaches. */
export function isWorthFanOut(others: number, receivers: number, { unsent, older }: Backlog): boolean {
  if (others <= receivers || isLargeCluster(others + 1)) return false
  return unsent > 0 && unsent <= 1 && older <= MAX_BACKLOG_FILL
}

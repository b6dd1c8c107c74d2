/**
 * Decides when a round of gossip is a fan-out: one packet to every member. In a small and quiet
 * cluster a member fans out its own broadcasts.
 *
 *                    at once                                at the ticks
 *     gossip         every member: 6 packets                every member: 2 packets
 *     fan-out        the first member: 1 packet to each     every member: 7 packets
 *
 * So a broadcast takes one hop, and no member handles duplicates meanwhile. The packet has a mark,
 * and counts as the first send of each receiver. The number of packets stays the same.
 *
 * No more members are missed. If a share p of the packets is lost, a send of every member misses a
 * given one with a chance of about e^(p - 1), and the fan-out with p, which is never more.
 * But a member that it misses would wait for a tick. So receivers whose probes have met loss ignore
 * the mark, and forward the broadcast immediately.
 */

/** Members that get a packet of their own, beside the sender. */
export const MAX_FAN_OUT = 32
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

/** `others`: the members beside this one. `receivers`: those that a round of gossip reaches. */
export function isWorthFanOut(others: number, receivers: number, { unsent, older }: Backlog): boolean {
  return others > receivers && others <= MAX_FAN_OUT && unsent > 0 && unsent <= 1 && older <= MAX_BACKLOG_FILL
}

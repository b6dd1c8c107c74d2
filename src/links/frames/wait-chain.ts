/**
 * The `number` of a `waiting` frame: how many stalled topics in a row wait in `publish()`, each for the
 * next. In a pipeline, the count ends at the slow stage. In a cycle, it grows until `CYCLE_LENGTH`.
 *
 *     u16 unused | u8 certain | u8 possible
 */

export interface WaitChain {
  /** The length if any waiting publisher of a process may be one of its stalled handlers. */
  readonly possible: number
  /** The length that counts only the publishers that are known to be those handlers. */
  readonly certain: number
}

/** A chain of this length counts as a cycle. Each step of the count takes half a round trip. */
export const CYCLE_LENGTH = 16
export const NO_CHAIN: WaitChain = { possible: 0, certain: 0 }

export function writeWaitChain({ possible, certain }: WaitChain): number {
  return (Math.min(CYCLE_LENGTH, certain) << 8) | Math.min(CYCLE_LENGTH, possible)
}

export function readWaitChain(number: number): WaitChain {
  return { possible: number & 0xff, certain: (number >>> 8) & 0xff }
}

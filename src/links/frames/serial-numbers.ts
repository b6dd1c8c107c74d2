/** Counters that a peer echoes. A frame has only their low 32 bits. */

const RANGE = 2 ** 32

/** Counters start just below the 32-bit wraparound, so that a bug there shows at once and not after days. */
export const FIRST_SERIAL = RANGE - 3

export function serialOnWire(serial: number): number {
  return serial % RANGE
}

/** Restores a counter from the 32 bits that a peer has echoed. Undefined if it is ahead of `newest`. */
export function echoedSerial(echo: number, newest: number): number | undefined {
  const age = (newest - echo) | 0
  return age < 0 ? undefined : newest - age
}

/** Compares two values from frames. */
export function isSerialReached(wanted: number, current: number): boolean {
  return ((current - wanted) | 0) >= 0
}

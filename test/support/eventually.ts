/**
 * Waits for a condition of a test. The limit is long enough for a busy machine, and the error
 * names what is missing.
 */
import { setTimeout as sleep } from 'node:timers/promises'

/** Calls `probe` until it returns a value, and throws with `what` if it does not in time. */
export async function eventually<Value>(
  what: string | (() => string),
  probe: () => Value | undefined | false | Promise<Value | undefined | false>,
  { within = 40_000, every = 100 } = {},
): Promise<Value> {
  const endsAt = performance.now() + within
  for (;;) {
    const value = await probe()
    if (value !== undefined && value !== false) return value
    if (performance.now() > endsAt)
      throw new Error(`not within ${within} ms: ${typeof what === 'string' ? what : what()}`)
    await sleep(every)
  }
}

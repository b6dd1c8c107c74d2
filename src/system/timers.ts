/**
 * The real timers and clocks, captured when the library loads. Test runners replace the global ones
 * with fakes, even inside Node's modules, and a member whose time stands still would be declared
 * failed by its peers.
 */
import { performance as shared } from 'node:perf_hooks'
import timers from 'node:timers'
import { scheduler } from 'node:timers/promises'

/** If the fakes were installed first, Sinon and Vitest expose the real function on each fake. */
function real<Value>(name: string, found: Value & { clock?: Record<string, Value> }): Value {
  return found.clock?.[`_${name}`] ?? found
}

export const setTimeout = real('setTimeout', timers.setTimeout)
export const setInterval = real('setInterval', timers.setInterval)
export const setImmediate = real('setImmediate', timers.setImmediate)
export const clearTimeout = real('clearTimeout', timers.clearTimeout)
export const clearInterval = real('clearInterval', timers.clearInterval)
export const clearImmediate = real('clearImmediate', timers.clearImmediate)
export const queueMicrotask = real('queueMicrotask', globalThis.queueMicrotask)

/** Replaces `setTimeout` of `node:timers/promises`, which would call the fakes. */
export const sleep: (
  milliseconds: number,
  options?: { ref?: boolean; signal?: AbortSignal },
) => Promise<void> = scheduler.wait.bind(scheduler)

// Fakes are set on the object itself. Node has the real function on the prototype; Bun does not.
const { now = shared.now }: Partial<typeof shared> = Object.getPrototypeOf(shared)
export const performance = { now: now.bind(shared) }

/** The wall clock, in milliseconds. */
export const date = real('Date', Date).now

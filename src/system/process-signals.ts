/** What `handleSignals()` and the guards of objects both need of signals. */
import { constants } from 'node:os'
import { setImmediate } from './timers.ts'

/**
 * A signal this soon after another one is a duplicate. Ctrl-C reaches an application under
 * `npm start` from the terminal and from npm, and nodemon sends each signal two or three times.
 */
export const DUPLICATE_WINDOW_MS = 500

/** Marks the signal listener of the guards, which is not the application's. Copies of the package share it. */
export const IS_GUARD_LISTENER = Symbol.for('folkmoot.isGuardListener')

/** The signal listeners of `handleSignals()`. */
export const ownListeners = new WeakSet<object>()

/** Ends the process as the signal does without a listener. */
export function killWith(signal: NodeJS.Signals): void {
  for (const listener of process.listeners(signal))
    if (IS_GUARD_LISTENER in listener) process.off(signal, listener)
  // Windows cannot raise SIGBREAK or SIGHUP.
  process.kill(process.pid, process.platform === 'win32' ? 'SIGKILL' : signal)
  // Process 1 of a container ignores signals that it does not handle.
  setImmediate(() => process.exit(128 + constants.signals[signal]))
}

/** Deferred calls, and warnings for the application. */
import type { Logger } from '../../src/options/options.ts'
import { setImmediate } from '../runtime/timers.ts'

/** Runs a function in a later event loop iteration. */
export function defer(run: () => void): void {
  setImmediate(run)
}

export function showWarning(message: string, detail = ''): void {
  process.emitWarning(message, { type: 'FolkmootWarning', detail })
}

/** Writes a warning to the application's logger, or shows it as a warning of the process. */
export function warn(error: unknown, message: string, logger: Logger | undefined): void {
  if (logger !== undefined) return logger.warn(message)
  showWarning(message, error instanceof Error ? error.stack : undefined)
}

/** Protects the application's logger from peers, which choose parts of its lines and can repeat them. */
import { captureContext } from './async-context.ts'
import type { LogLevel } from './log-limiter.ts'
import { printableLine } from './printable.ts'

const PERIOD_MS = 60_000
const MAX_LINES_PER_SUBJECT = 5
const MAX_LINES = 20

type Levels = Record<LogLevel, (message: string) => void>

/**
 * Limits warnings of the form `subject: reason` for each subject and in total, per minute. The next
 * line after suppressed ones reports their number.
 */
export class WarningLimit {
  readonly #now: () => number
  /** The subject of each line of this period. */
  #subjects: string[] = []
  #periodEnd = Number.NEGATIVE_INFINITY
  #suppressed = 0

  constructor(now: () => number) {
    this.#now = now
  }

  /** The printable line for a warning; undefined if it is suppressed. */
  lineFor(message: string): string | undefined {
    const now = this.#now()
    if (now >= this.#periodEnd) {
      this.#subjects = []
      this.#periodEnd = now + PERIOD_MS
    }
    const [subject] = printableLine(message).split(': ', 1)
    const repeats = this.#subjects.filter((other) => other === subject).length
    if (repeats >= MAX_LINES_PER_SUBJECT || this.#subjects.length >= MAX_LINES) {
      this.#suppressed += 1
      return undefined
    }
    this.#subjects.push(subject)
    const note = this.#suppressed === 0 ? '' : ` (earlier warnings suppressed: ${this.#suppressed})`
    this.#suppressed = 0
    return printableLine(message, note)
  }
}

export class SafeLogger implements Levels {
  readonly #logger: Levels
  readonly #limit: WarningLimit
  readonly #inContext = captureContext()

  /** The logger is called in the async context of this call. */
  constructor(logger: Levels, now: () => number) {
    this.#logger = logger
    this.#limit = new WarningLimit(now)
  }

  /** Writes a line without a limit, for sources that have their own. */
  write(level: LogLevel, message: string): void {
    this.#inContext(() => this.#logger[level](printableLine(message)))
  }

  debug(message: string): void {
    this.write('debug', message)
  }

  info(message: string): void {
    this.write('info', message)
  }

  warn(message: string): void {
    const line = this.#limit.lineFor(message)
    if (line !== undefined) this.write('warn', line)
  }

  error(message: string): void {
    this.write('error', message)
  }
}

/**
 * Warns an application without a logger that its member cannot find its cluster. Otherwise a
 * misspelt seed looks like a cluster of one. The log lines of the first join are emitted as process
 * warnings.
 */
import { NO_RESPONSE_MESSAGE } from '../gossip/join/first-join-report.ts'
import type { LogLevel } from '../util/log-limiter.ts'
import type { MainThread } from './environment.ts'

/** The time for seeds to respond, and for the application to add its listeners. */
const WARNING_DELAY_MS = 10_000

export interface JoinWarningContext {
  readonly nodeName: string
  readonly mainThread: Pick<MainThread, 'sleep' | 'showWarning'>
  isJoined(): boolean
  /** Whether the application listens for `join-refused`. */
  hasRefusalListener(): boolean
}

export class JoinWarnings {
  readonly #context: JoinWarningContext
  readonly #closed = new AbortController()
  #gracePeriod: Promise<void> | undefined

  constructor(context: JoinWarningContext) {
    this.#context = context
  }

  /** Call this with every line that would be logged. */
  onLog(level: LogLevel, message: string): void {
    const isUnanswered = message.startsWith(NO_RESPONSE_MESSAGE)
    if (!isUnanswered && !(level === 'warn' && message.startsWith('seeds: '))) return
    const { mainThread, nodeName, isJoined, hasRefusalListener } = this.#context
    this.#gracePeriod ??= mainThread.sleep(WARNING_DELAY_MS, this.#closed.signal)
    this.#gracePeriod.then(
      () => {
        if (this.#closed.signal.aborted || (isUnanswered ? isJoined() : hasRefusalListener())) return
        mainThread.showWarning(`${nodeName}: ${message}`)
      },
      () => undefined,
    )
  }

  close(): void {
    this.#closed.abort()
  }
}

/** Readers of a cluster's log besides the application's logger, such as `folkmoot monitor`. */
import type { Logger } from '../options/options.ts'
import type { LogLevel } from '../util/log-limiter.ts'

export class LogFollowers {
  readonly #followers = new Set<Logger>()

  /** Passes on all lines until the returned function is called. */
  add(follower: Logger): () => void {
    this.#followers.add(follower)
    return () => {
      this.#followers.delete(follower)
    }
  }

  tell(level: LogLevel, message: string): void {
    for (const follower of this.#followers) follower[level](message)
  }

  /** Wraps the application's logger, so that followers receive its lines too. */
  with(logger: Logger): Logger {
    const both = (level: LogLevel) => (message: string) => {
      logger[level](message)
      this.tell(level, message)
    }
    return { debug: both('debug'), info: both('info'), warn: both('warn'), error: both('error') }
  }
}

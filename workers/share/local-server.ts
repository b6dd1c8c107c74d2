/** A server on a local socket, whose file is created again if something removes it. */
import { lstat, rmSync, utimes } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { ShareFailed } from '../../src/errors/share.ts'
import { clearInterval, date, setInterval } from '../../src/system/timers.ts'

const VERIFY_INTERVAL_MS = 1_000
/** Cleaners of /tmp remove files by age, so the file is touched when it is this old. */
const MAX_AGE_MS = 3_600_000
/** The prefix of named pipes on Windows, which are not files. */
export const PIPES = '\\\\.\\pipe\\'

export class LocalServer {
  readonly #pathOf: () => string
  readonly #accept: (socket: Socket) => void
  #server: Server | undefined
  #timer: NodeJS.Timeout | undefined
  #path = ''

  /** `pathOf` creates and checks the directory. The server does not keep the process alive. */
  constructor(pathOf: () => string, accept: (socket: Socket) => void) {
    this.#pathOf = pathOf
    this.#accept = accept
  }

  /** Undefined while the server is closed. */
  get path(): string | undefined {
    return this.#server === undefined ? undefined : this.#path
  }

  /** Rejects with ShareFailed. */
  async listen(): Promise<void> {
    const path = this.#pathOf()
    const isFile = !path.startsWith(PIPES)
    this.close()
    // A crashed thread of this process leaves its file behind.
    if (isFile) rmSync(path, { force: true })
    const server = createServer(this.#accept).unref()
    this.#server = server
    this.#path = path
    if (isFile) this.#timer = setInterval(() => this.#verifyFile(server), VERIFY_INTERVAL_MS).unref()
    return new Promise((resolve, reject) => {
      server.on('error', (error) => reject(new ShareFailed(error.message, { cause: error })))
      server.once('close', resolve)
      // Without `exclusive`, the primary of `node:cluster` would listen for all its workers.
      server.listen({ path, exclusive: true }, resolve)
    })
  }

  /** Stops listening. Accepted connections stay open. */
  close(): void {
    clearInterval(this.#timer)
    this.#server?.close()
    this.#server = undefined
  }

  /** Asynchronous, because the member's thread must not wait for a disk. */
  #verifyFile(server: Server): void {
    lstat(this.#path, (error, found) => {
      if (server !== this.#server) return
      // If this fails, the next interval tries again.
      if (error !== null) this.listen().catch(() => undefined)
      else if (date() - found.mtimeMs > MAX_AGE_MS)
        utimes(this.#path, date() / 1_000, date() / 1_000, () => undefined)
    })
  }
}

/** Whether the cause of an error is that another process has the port or the pipe. */
export function isAddressInUse(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined
  return cause instanceof Error && 'code' in cause && cause.code === 'EADDRINUSE'
}

/**
 * Shows the host process whether a process that is not attached still runs. Each process listens on
 * a socket of its own. The kernel accepts connections there while the process is blocked, and
 * refuses them after a crash, which leaves the file behind. A process that ends cleanly removes it.
 *
 * A PID would not do: threads share one, a zombie keeps it, and each container has its own range.
 */
import { rm } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { clearTimeout, setTimeout } from '../../src/system/timers.ts'
import { LocalServer } from './local-server.ts'
import { lifelinePaths } from './rendezvous.ts'

const RETRY_MS = 25
/** A socket also refuses connections between its `bind` and its `listen`. */
const REFUSALS_OF_A_CRASH = 2

/** `closed`: the process was found running, and has removed its socket. `missing`: it had none. */
export type LifelineEnd = 'crashed' | 'closed' | 'missing'

export class Lifeline {
  readonly #server: LocalServer
  readonly #watchers = new Set<Socket>()

  constructor(share: string, processId: number) {
    this.#server = new LocalServer(
      () => lifelinePaths(share)(processId),
      (socket) => {
        this.#watchers.add(socket)
        socket.on('error', () => undefined)
        socket.once('close', () => this.#watchers.delete(socket))
        socket.unref().resume()
      },
    )
  }

  /** Rejects with ShareFailed. */
  open(): Promise<void> {
    return this.#server.listen()
  }

  close(): void {
    this.#server.close()
    for (const socket of this.#watchers) socket.destroy()
  }
}

/** Removes the file that a crashed process has left behind. */
export function removeLifeline(path: string): void {
  rm(path, () => undefined)
}

/** Calls `ended` when the lifeline at this path has ended. Returns a function that stops watching. */
export function watchLifeline(path: string, ended: (end: LifelineEnd) => void): () => void {
  let socket: Socket
  let timer: NodeJS.Timeout | undefined
  let [wasOpen, refusals] = [false, 0]
  const dial = (): void => {
    let code: string | undefined
    socket = connect(path, () => {
      ;[wasOpen, refusals] = [true, 0]
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      code = error.code
    })
    socket.resume().once('close', () => {
      if (code === 'ENOENT') ended(wasOpen ? 'closed' : 'missing')
      else if (code === 'ECONNREFUSED' && ++refusals >= REFUSALS_OF_A_CRASH) ended('crashed')
      else timer = setTimeout(dial, RETRY_MS)
    })
  }
  dial()
  return () => {
    clearTimeout(timer)
    socket.removeAllListeners('close').destroy()
  }
}

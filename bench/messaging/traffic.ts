/** Requests at a fixed rate to a set of processes that can grow meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises'
import { clockMs } from './timeline.ts'

export interface TimedRequest {
  readonly to: number
  /** On the clock that all processes share. */
  readonly dueAt: number
  /** From `dueAt`, since a blocked process would otherwise hide the requests that it sends late. */
  readonly latencyMs: number
}

type Send = (to: number, id: number) => Promise<void>

export class Traffic {
  readonly #targets: number[]
  readonly #requests: Promise<TimedRequest[]>
  #isStopped = false

  constructor(targets: readonly number[], perSecond: number, send: Send) {
    this.#targets = [...targets]
    this.#requests = this.#run(1_000 / perSecond, send)
  }

  addTarget(to: number): void {
    this.#targets.push(to)
  }

  /** Resolves when every request has its response. */
  stop(): Promise<TimedRequest[]> {
    this.#isStopped = true
    return this.#requests
  }

  async #run(intervalMs: number, send: Send): Promise<TimedRequest[]> {
    const requests: Promise<TimedRequest>[] = []
    const time = async (id: number, dueAt: number): Promise<TimedRequest> => {
      const to = this.#targets[id % this.#targets.length]
      await send(to, id)
      return { to, dueAt, latencyMs: clockMs() - dueAt }
    }
    let dueAt = clockMs()
    while (!this.#isStopped) {
      await sleep(Math.max(1, dueAt - clockMs()))
      for (const now = clockMs(); dueAt <= now; dueAt += intervalMs)
        requests.push(time(requests.length, dueAt))
    }
    return Promise.all(requests)
  }
}

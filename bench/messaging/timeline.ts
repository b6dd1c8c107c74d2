/** When the requests and the garbage collections of a process have run, by a clock that all processes share. */
import { PerformanceObserver } from 'node:perf_hooks'

export interface Span {
  from: number
  to: number
}

export interface Timeline {
  requests: (Span & { receiver: number })[]
  collections: Span[]
}

const MAX_REQUESTS = 100_000

export const clockMs = (): number => Number(process.hrtime.bigint()) / 1e6

export class TimelineRecorder {
  /** Objects would add to the collections that are measured. */
  readonly #requests = new Float64Array(3 * MAX_REQUESTS)
  readonly #collections: Span[] = []
  readonly #origin = clockMs() - performance.now()
  #length = 0

  constructor() {
    new PerformanceObserver((list) => {
      for (const { startTime, duration } of list.getEntries())
        this.#collections.push(this.#span(startTime, duration))
    }).observe({ type: 'gc' })
  }

  onRequest(receiver: number, sentAt: number, latencyMs: number): void {
    this.#requests[this.#length++] = receiver
    this.#requests[this.#length++] = sentAt
    this.#requests[this.#length++] = latencyMs
  }

  get timeline(): Timeline {
    const requests = Array.from({ length: Math.min(MAX_REQUESTS, this.#length / 3) }, (_, i) => {
      const [receiver, sentAt, latencyMs] = this.#requests.subarray(3 * i)
      return { receiver, ...this.#span(sentAt, latencyMs) }
    })
    return { requests, collections: this.#collections }
  }

  #span(startedAt: number, durationMs: number): Span {
    return { from: this.#origin + startedAt, to: this.#origin + startedAt + durationMs }
  }
}

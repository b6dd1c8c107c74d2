/** One instance of the service. The same code runs in the simulator and in a real process. */
import type { Cluster } from 'folkmoot'
import { now } from '../deploy/journal.ts'
import { aliveNames, type Feature, type Hooks, type Instance } from './feature.ts'
import type { CommonFact, Line } from './history.ts'
import type { Library } from './library.ts'

const MAX_IDS_PER_PROCESS = 1_000_000

export interface ServiceOptions {
  cluster: Cluster
  library: Library
  /** Counts the processes of a run. */
  number: number
  /** Multiplies the intervals of the traffic. */
  slowdown: number
  write(line: Line): void
}

interface Loop {
  milliseconds: number
  task(): unknown
}

export function processName(number: number): string {
  return `p${number}`
}

export class Service {
  readonly #options: ServiceOptions
  readonly #traffic = new AbortController()
  readonly #loops: Loop[] = []
  #hooks: Hooks[] = []
  #lastId: number

  constructor(options: ServiceOptions) {
    this.#options = options
    this.#lastId = options.number * MAX_IDS_PER_PROCESS
  }

  async start(features: readonly Feature[]): Promise<void> {
    const { cluster } = this.#options
    this.#record({ type: 'start', member: cluster.localMember().name })
    this.#hooks = await Promise.all(features.map((feature) => feature.start(this.#instanceFor(feature.name))))
    await cluster.setReady()
  }

  async begin(): Promise<void> {
    for (const loop of this.#loops) this.#repeat(loop)
    await Promise.all(this.#hooks.map((hooks) => hooks.begin?.()))
  }

  /** The number of members that it lists as alive. */
  listed(): number {
    return aliveNames(this.#options.cluster).length
  }

  stop(): void {
    this.#traffic.abort()
  }

  async report(): Promise<void> {
    await Promise.all(this.#hooks.map((hooks) => hooks.report?.()))
  }

  /** Uses each feature once more. */
  async probe(): Promise<void> {
    await Promise.all(this.#loops.map(({ task }) => task()))
  }

  async drain(): Promise<void> {
    const { cluster } = this.#options
    this.stop()
    await cluster.drain({ until: () => Promise.all(this.#hooks.map((hooks) => hooks.close?.())) })
    await cluster.shutdown()
  }

  #instanceFor(feature: string): Instance<object> {
    const { cluster, library, number, write } = this.#options
    const process = processName(number)
    return {
      cluster,
      library,
      process,
      signal: this.#traffic.signal,
      record: (fact) => write({ at: now(), process, feature, fact }),
      newId: () => ++this.#lastId,
      every: (milliseconds, task) => void this.#loops.push({ milliseconds, task }),
      call: (send) => this.#call(feature, send),
    }
  }

  #repeat(loop: Loop): void {
    const run = () => {
      if (this.#traffic.signal.aborted) return
      this.#repeat(loop)
      loop.task()
    }
    setTimeout(run, 2 * Math.random() * loop.milliseconds * this.#options.slowdown)
  }

  async #call(feature: string, send: (id: number) => Promise<unknown>): Promise<boolean> {
    const id = ++this.#lastId
    this.#record({ type: 'call', feature, id })
    try {
      await send(id)
      this.#record({ type: 'settled', id })
      return true
    } catch (error) {
      this.#record({
        type: 'settled',
        id,
        error: String(error),
        mayHaveRun: Object(error).mayHaveRun !== false,
        isStale: Object(error).cause?.code === 'ERR_OBJECT_STALE',
      })
      return false
    }
  }

  #record(fact: CommonFact): void {
    this.#options.write({ at: now(), process: processName(this.#options.number), fact })
  }
}

/** Runs single unit tests in a thread in which one module is replaced. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { modulePath } from '../helpers/checkout.ts'
import { SWITCH } from './conditions.ts'
import type { Replacement } from './hooks.ts'

export interface Setup {
  files: readonly string[]
  replacement: Replacement | undefined
  switchName: string
}

export interface TestName {
  file: string
  name: string
}

export interface Request {
  test: number
  mutant: number | undefined
}

export interface Outcome {
  /** The mutants that would have changed the value of a condition in this test. */
  affected: number[]
  failure?: string
}

const MAX_HEAP_MB = 512
const WATCH_INTERVAL_MS = 100
const DEFAULT_LIMIT_MS = 30_000

export class TestThread {
  readonly #setup: Setup
  #worker: Worker | undefined

  constructor(files: readonly string[], replacement?: Replacement) {
    this.#setup = { files, replacement, switchName: SWITCH }
  }

  /** Loads the test files in a new thread, and returns their tests. */
  async start(): Promise<TestName[]> {
    await this.stop()
    this.#worker = new Worker(modulePath('test/mutations/test-worker.ts'), {
      workerData: this.#setup,
      resourceLimits: { maxOldGenerationSizeMb: MAX_HEAP_MB },
    })
    const [names] = await once(this.#worker, 'message')
    return names
  }

  async stop(): Promise<void> {
    await this.#worker?.terminate()
    this.#worker = undefined
  }

  /**
   * Runs one test. It fails after `limitMs` of computing or of waiting. Neither is wall time, so a
   * busy machine does not change the result.
   */
  async run(test: number, mutant?: number, limitMs = DEFAULT_LIMIT_MS): Promise<Outcome & { ms: number }> {
    if (this.#worker === undefined) await this.start()
    const worker = this.#worker as Worker
    const cpu = process.cpuUsage()
    const loop = worker.performance.eventLoopUtilization()
    const spentMs = (): number =>
      Math.max(process.cpuUsage(cpu).user / 1000, worker.performance.eventLoopUtilization(loop).idle)
    const timeout = new AbortController()
    const watch = setInterval(() => spentMs() > limitMs && timeout.abort(), WATCH_INTERVAL_MS)
    try {
      worker.postMessage({ test, mutant } satisfies Request)
      const [outcome] = await once(worker, 'message', { signal: timeout.signal })
      return { ...outcome, ms: spentMs() }
    } catch (error) {
      await this.stop()
      return { affected: [], failure: timeout.signal.aborted ? 'timeout' : String(error), ms: limitMs }
    } finally {
      clearInterval(watch)
    }
  }
}

/** Runs single unit tests in a thread in which some modules are replaced. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { modulePath } from '../../support/checkout.ts'
import type { HookData } from './hooks.ts'
import { SWITCH } from './mutants.ts'

export interface Setup {
  files: readonly string[]
  replacement: HookData['replacement']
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
  /** The mutants that would have changed a result in a test that ran without one. */
  affected: number[]
  failure?: string
}

export const TIMEOUT = 'timeout'

const MAX_HEAP_MB = 512
const WATCH_INTERVAL_MS = 100
const DEFAULT_LIMIT_MS = 30_000

export class TestThread {
  readonly #setup: Setup
  #worker: Worker | undefined

  constructor(files: readonly string[], replacement?: Setup['replacement']) {
    this.#setup = { files, replacement, switchName: SWITCH }
  }

  /** Loads the test files in a new thread, and returns their tests. */
  async start(): Promise<TestName[]> {
    await this.stop()
    this.#worker = new Worker(modulePath('test/tools/mutations/test-worker.ts'), {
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
    const idleMs = (): number => worker.performance.eventLoopUtilization().idle
    let [lastIdleMs, waitedMs] = [idleMs(), 0]
    const spentMs = (): number => Math.max(process.cpuUsage(cpu).user / 1000, waitedMs)
    const timeout = new AbortController()
    const watch = setInterval(() => {
      // The idle time also grows while the process is stopped or gets no CPU time.
      waitedMs += Math.min(WATCH_INTERVAL_MS, idleMs() - lastIdleMs)
      lastIdleMs = idleMs()
      if (spentMs() > limitMs) timeout.abort()
    }, WATCH_INTERVAL_MS)
    try {
      worker.postMessage({ test, mutant } satisfies Request)
      const [outcome] = await once(worker, 'message', { signal: timeout.signal })
      return { ...outcome, ms: spentMs() }
    } catch (error) {
      await this.stop()
      return { affected: [], failure: timeout.signal.aborted ? TIMEOUT : String(error), ms: limitMs }
    } finally {
      clearInterval(watch)
    }
  }
}

/** Runs single tests in a thread in which some modules are replaced. */
import { once } from 'node:events'
import { aborted } from 'node:util'
import { Worker } from 'node:worker_threads'
import { modulePath } from '../../support/checkout.ts'
import type { HookData } from './hooks.ts'
import { SWITCH } from './mutants.ts'

export interface Setup {
  replacement: HookData['replacement']
  mutantCount: number
  switchName: string
}

export interface TestId {
  file: string
  index: number
}

/** Without an index, it loads the file. */
export interface Request {
  file: string
  index?: number
  /** The mutants that are switched on. */
  mutants?: readonly number[]
}

export interface Outcome {
  /** The tests of a loaded file. */
  names?: string[]
  /** The mutants that have changed a result in a test that passed, or would have if they were switched on. */
  affected?: number[]
  failure?: string
}

type TimedOutcome = Outcome & { ms: number }

export const TIMEOUT = 'timeout'

const MAX_HEAP_MB = 512
const WATCH_INTERVAL_MS = 100
const DEFAULT_LIMIT_MS = 30_000

export class TestThread {
  readonly #setup: Setup
  readonly #signal: AbortSignal
  readonly #aborted: Promise<void>
  #worker: Worker | undefined
  #loadedFile: string | undefined

  /** When `signal` aborts, the running call and all later ones reject. */
  constructor(replacement: Setup['replacement'], mutantCount: number, signal: AbortSignal) {
    this.#setup = { replacement, mutantCount, switchName: SWITCH }
    this.#signal = signal
    this.#aborted = aborted(signal, this)
  }

  load(file: string): Promise<Outcome> {
    this.#loadedFile = file
    return this.#request({ file }, DEFAULT_LIMIT_MS)
  }

  async stop(): Promise<void> {
    // A thread that does not end must not hold the report beyond the time limit.
    await Promise.race([this.#worker?.terminate(), this.#aborted])
    this.#worker = undefined
    this.#loadedFile = undefined
  }

  /**
   * Runs one test. It fails after `limitMs` of computing or of waiting. Neither is wall time, so a
   * busy machine does not change the result.
   */
  async run(
    test: TestId,
    mutants: readonly number[] = [],
    limitMs = DEFAULT_LIMIT_MS,
  ): Promise<TimedOutcome> {
    if (this.#loadedFile !== test.file) {
      const { failure } = await this.load(test.file)
      if (failure !== undefined) throw new Error(`cannot load ${test.file}: ${failure}`)
    }
    return this.#request({ ...test, mutants }, limitMs)
  }

  async #request(request: Request, limitMs: number): Promise<TimedOutcome> {
    this.#signal.throwIfAborted()
    this.#worker ??= new Worker(modulePath('test/tools/mutations/test-worker.ts'), {
      workerData: this.#setup,
      resourceLimits: { maxOldGenerationSizeMb: MAX_HEAP_MB },
    })
    const worker = this.#worker
    const cpu = process.cpuUsage()
    const idleMs = (): number => worker.performance.eventLoopUtilization().idle
    let [lastIdleMs, waitedMs] = [idleMs(), 0]
    const spentMs = (): number => Math.max(process.cpuUsage(cpu).user / 1000, waitedMs)
    const timeout = new AbortController()
    const watch = setInterval(() => {
      // The idle time also grows while the process is stopped or gets no CPU time.
      waitedMs += Math.min(WATCH_INTERVAL_MS, idleMs() - lastIdleMs)
      lastIdleMs = idleMs()
      if (spentMs() > limitMs || this.#signal.aborted) timeout.abort()
    }, WATCH_INTERVAL_MS)
    try {
      worker.postMessage(request)
      const [outcome] = await once(worker, 'message', { signal: timeout.signal })
      return { ...outcome, ms: spentMs() }
    } catch (error) {
      await this.stop()
      this.#signal.throwIfAborted()
      return { failure: timeout.signal.aborted ? TIMEOUT : String(error), ms: limitMs }
    } finally {
      clearInterval(watch)
    }
  }
}

/**
 * Loads a module first in each thread that this process starts, since threads of a member ignore
 * `--import` on the command line.
 */
import { syncBuiltinESMExports } from 'node:module'
import workerThreads, { type WorkerOptions } from 'node:worker_threads'

export function loadInThreads(url: string): void {
  const { Worker } = workerThreads
  class Loading extends Worker {
    constructor(file: string | URL, options: WorkerOptions = {}) {
      super(file, { ...options, execArgv: [...(options.execArgv ?? []), '--import', url] })
    }
  }
  Object.assign(workerThreads, { Worker: Loading })
  syncBuiltinESMExports()
}

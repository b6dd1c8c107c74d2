/**
 * Threads for the handlers of `cluster.handle()`. Each handler has its own piscina pool, so that
 * one that hangs does not delay others. Threads start with the first call, and exit after being
 * idle for a while. A pool never gets more calls than it has threads.
 *
 * Piscina locates its thread file relative to its own, so it must not be bundled. It is required at
 * run time, in a way that bundlers do not recognise.
 */
// The default import, since webpack replaces an imported `createRequire` by `undefined`.
import nodeModule from 'node:module'
import { isDeepStrictEqual } from 'node:util'
import type { Piscina } from 'piscina'
import { type HandlerThreads, ITERABLE } from '../../src/cluster/environment.ts'
import type { HandledEvent, HandledMessage } from '../../src/cluster/event-types.ts'
import { HandlersUnavailable, HandlerTimeout } from '../../src/errors/errors.ts'
import { clearTimeout, setTimeout } from '../../src/system/timers.ts'
import type { HandlerTask } from '../handler-stream-check.ts'
import { streamCheckFile } from '../start-thread.ts'
import { nodeOptions } from './node-options.ts'

const IDLE_TIMEOUT_MS = 10_000
/** What Node.js 20 gives a whole application on x64. Later versions reserve 512 MiB of address space. */
const MAX_CODE_MIB = 128

const EMPTY_ERROR =
  'handle: the thread has reported an error without a message. Either the handler has thrown a DOMException, ' +
  'such as a timeout of fetch(), or its result cannot be cloned. ' +
  'A handler in a thread can only return data. To return a stream, use subscribe()'

interface PiscinaModule {
  Piscina: typeof Piscina
}

/**
 * Loads piscina from this package's directory or, in a bundle, from that of the application. Throws
 * HandlersUnavailable.
 */
function loadPiscina(): typeof Piscina {
  let cause: unknown
  for (const from of [import.meta.url, process.argv[1]]) {
    try {
      const loaded: PiscinaModule = nodeModule.createRequire(from)('piscina')
      return loaded.Piscina
    } catch (error) {
      cause = error
    }
  }
  throw new HandlersUnavailable(cause)
}

/** Starts threads that call an export of a module. `failed` receives errors outside of any call. */
export function startHandlerThreads(
  module: string,
  exportName: string,
  threads: number,
  failed: (error: unknown) => void,
): HandlerThreads {
  const Pool = loadPiscina()
  const pool = new Pool({
    ...nodeOptions(true),
    resourceLimits: { codeRangeSizeMb: MAX_CODE_MIB },
    minThreads: 0,
    maxThreads: threads,
    idleTimeout: IDLE_TIMEOUT_MS,
    // With atomics an idle thread is blocked, and so are promises that a handler did not wait for.
    atomics: 'disabled',
    recordTiming: false,
  })
  pool.on('error', failed)
  let checkFile: string | undefined
  return {
    run: async (event, timeout, wantsStream) => {
      if (wantsStream) checkFile ??= streamCheckFile()
      if (wantsStream && checkFile !== undefined)
        return runWithin(
          pool,
          { filename: checkFile, name: 'callHandler' },
          { module, exportName, event },
          timeout,
        )
      const result = await runWithin(pool, { filename: module, name: exportName }, event, timeout)
      // In a bundle, generators and web streams fail as they are cloned, but a Readable can arrive as a plain object.
      return wantsStream && '_readableState' in Object(result) ? ITERABLE : result
    },
    close: () => pool.destroy(),
  }
}

async function runWithin(
  pool: Piscina,
  target: { filename: string; name: string },
  task: HandledEvent | HandledMessage | HandlerTask,
  timeout: number,
): Promise<unknown> {
  const overdue = new AbortController()
  // An abort terminates the call's thread, even in an endless loop.
  const timer = setTimeout(() => overdue.abort(), timeout)
  try {
    return await pool.run(task, { ...target, signal: overdue.signal })
  } catch (error) {
    if (overdue.signal.aborted) throw new HandlerTimeout(timeout)
    throw isEmptyDomException(error) ? new Error(EMPTY_ERROR) : error
  } finally {
    clearTimeout(timer)
  }
}

/**
 * Any `DOMException` of a thread arrives as `{}` in Node.js 20 and 22.12. In later versions, only the
 * `DataCloneError` of a result loses its message.
 */
function isEmptyDomException(error: unknown): boolean {
  if (error instanceof Error) return error.message === '' && String(error.stack).startsWith('DataCloneError')
  return isDeepStrictEqual(error, {})
}

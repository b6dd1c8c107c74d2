/**
 * Piscina loads this file in a handler's thread, for a request. It prepares what cannot leave that thread.
 * An error would lose its name, code and data. An iterable would end the thread, or become a plain object.
 */
import { createRequire } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ITERABLE } from '../src/cluster/environment.ts'
import { writeError } from '../src/links/frames/error-payload.ts'
import { isAsyncIterable } from '../src/util/async-iterable.ts'

export interface HandlerTask {
  readonly module: string
  readonly exportName: string
  readonly event: unknown
  readonly wantsStream: boolean
}

/** What `callHandler()` throws. */
export interface HandlerFailure {
  /** Undefined if it cannot be cloned. */
  readonly error: unknown
  readonly failurePayload: string
}

/** A thread runs only one handler. */
let loaded: Record<string, unknown> | undefined

export async function callHandler({ module, exportName, event, wantsStream }: HandlerTask): Promise<unknown> {
  try {
    loaded ??= await load(module.startsWith('file:') ? fileURLToPath(module) : module)
    const handler = await (loaded[exportName] ?? (exportName === 'default' ? loaded : undefined))
    if (typeof handler !== 'function') throw new TypeError(`${module} has no function ${exportName}`)
    const result: unknown = await handler(event)
    return wantsStream && isAsyncIterable(result) ? ITERABLE : result
  } catch (error) {
    throw { error: cloneOf(error), failurePayload: writeError(error) } satisfies HandlerFailure
  }
}

/** Like piscina, it tries `require()` first, so that all calls use one instance of the module. */
async function load(path: string): Promise<Record<string, unknown>> {
  try {
    return createRequire(path)(path)
  } catch {
    return await import(pathToFileURL(path).href)
  }
}

function cloneOf(error: unknown): unknown {
  try {
    return structuredClone(error)
  } catch {
    return undefined
  }
}

/**
 * Piscina loads this file in a handler's thread, for a request with `stream: true`. An iterable cannot
 * leave that thread: the attempt ends the thread, or turns the iterable into a plain object.
 */
import { createRequire } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ITERABLE } from '../src/cluster/environment.ts'
import { isAsyncIterable } from '../src/util/async-iterable.ts'

export interface HandlerTask {
  readonly module: string
  readonly exportName: string
  readonly event: unknown
}

export async function callHandler({ module, exportName, event }: HandlerTask): Promise<unknown> {
  const loaded = await load(module.startsWith('file:') ? fileURLToPath(module) : module)
  const handler = await (loaded[exportName] ?? (exportName === 'default' ? loaded : undefined))
  if (typeof handler !== 'function') throw new TypeError(`${module} has no function ${exportName}`)
  const result: unknown = await handler(event)
  return isAsyncIterable(result) ? ITERABLE : result
}

/** Like piscina, it tries `require()` first, so that all calls use one instance of the module. */
async function load(path: string): Promise<Record<string, unknown>> {
  try {
    return createRequire(path)(path)
  } catch {
    return await import(pathToFileURL(path).href)
  }
}

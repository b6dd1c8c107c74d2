/**
 * Handlers with their own threads, in a simulation. Their modules are loaded into this process,
 * once for all members, and calls take virtual time. A busy handler delays the others here,
 * unlike in real threads.
 */
import { isAbsolute } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type HandlerThreads, ITERABLE } from '../../cluster/environment.ts'
import { HandlerTimeout } from '../../errors/errors.ts'
import { isAsyncIterable } from '../../util/async-iterable.ts'
import type { SimulatedMainThread } from '../node/main-thread.ts'
import type { VirtualTimers } from '../node/virtual-timers.ts'

/** The components of a simulation that handlers need. */
export interface HandlerComponents {
  timers: VirtualTimers
  thread: SimulatedMainThread
  /** Stops virtual time until a promise of the real world is settled. */
  hold<Value>(promise: Promise<Value>): Promise<Value>
}

export function simulatedHandlers(
  module: string,
  name: string,
  components: HandlerComponents,
): HandlerThreads {
  const url = isAbsolute(module) ? pathToFileURL(module).href : module
  let loading: Promise<Record<string, unknown>> | undefined
  return {
    run: async (event, timeout, wantsStream) => {
      loading ??= components.hold(import(url))
      const handler = (await loading)[name]
      if (typeof handler !== 'function') throw new TypeError(`${module} has no function ${name}`)
      const result = await within(components, timeout, () => handler(structuredClone(event)))
      return wantsStream && isAsyncIterable(result) ? ITERABLE : structuredClone(result)
    },
    close: async () => undefined,
  }
}

function within(
  { timers, thread }: HandlerComponents,
  timeout: number,
  call: () => unknown,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const timer = timers.start(thread, 'once', timeout, () => reject(new HandlerTimeout(timeout)))
    new Promise((settle) => settle(call())).then(resolve, reject).finally(() => timers.stop(timer))
  })
}

/** A process whose guards print what they do, and stop when the test says so. */
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import { isMainThread, parentPort, Worker } from 'node:worker_threads'
import { deferred } from '../../../src/util/deferred.ts'
import { guardObjects } from '../../../workers/main-thread/object-guards.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

// `child-process.ts` listens for these.
process.removeAllListeners('SIGINT').removeAllListeners('SIGTERM')

const print = (line: string) => void writeSync(1, `${line}\n`)
const stopped = new Map<string, () => void>()
let onStop: (() => void) | undefined
const originalKill = process.kill
const over = new AbortController()

function guard(name: string, add = guardObjects): void {
  const { promise, resolve } = deferred()
  stopped.set(name, resolve)
  const stop = () => {
    print(`stops ${name}`)
    onStop?.()
    return promise
  }
  add({ stop, yieldObjects() {}, unsavedObjects: () => 2 }, over.signal)
}

const functions = {
  guard: (name: string) => guard(name),

  async guardInAnotherCopy(name: string): Promise<void> {
    const copy = await import(
      new URL('../../../workers/main-thread/object-guards.js?copy', import.meta.url).href
    )
    guard(name, copy.guardObjects)
  },

  /** Returns the number of signal listeners in that thread. */
  async guardInThread(): Promise<number> {
    const [count] = await once(new Worker(new URL(import.meta.url)), 'message')
    return count
  },

  finish: (name: string) => stopped.get(name)?.(),
  end: () => over.abort(),
  exit: () => void setImmediate(() => process.exit(0)),
  emit: () => void process.emit('SIGINT'),
  isKillOriginal: () => process.kill === originalKill,
  listenerCount: (event: string) => process.listenerCount(event),

  /** Sends the second SIGINT when the first one has been handled. */
  signalTwice(): void {
    process.kill(process.pid, 'SIGINT')
    onStop = () => queueMicrotask(() => process.kill(process.pid, 'SIGINT'))
  },

  listen(how: 'on' | 'once' | 'prependListener' | 'prependOnceListener'): void {
    const emitter: NodeJS.EventEmitter = process
    emitter[how]('SIGTERM', () => print('heard'))
  },

  /** As signal-exit does, it kills the process only if it is the sole listener. */
  listenAndCount(how: 'on' | 'prependListener'): void {
    const emitter: NodeJS.EventEmitter = process
    const listener = () => {
      if (process.listenerCount('SIGTERM') > 1) return print('saw another listener')
      process.off('SIGTERM', listener)
      process.kill(process.pid, 'SIGTERM')
    }
    emitter[how]('SIGTERM', listener)
  },
}

export type GuardedFunctions = typeof functions

if (isMainThread) serveCalls(functions)
else {
  guard('thread')
  parentPort?.on('message', () => undefined).postMessage(process.listenerCount('SIGTERM'))
}

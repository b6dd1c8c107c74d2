/**
 * A relay in a thread of its own. Node.js accepts one connection per turn, so in the thread of a busy
 * client, a burst of connections would wait for seconds.
 */
import { once } from 'node:events'
import { parentPort, Worker, workerData } from 'node:worker_threads'
import type { Scope } from './programs.ts'
import { relayTo } from './relay.ts'

export interface RelayThread {
  readonly url: string
  /** From now on, holds back only the requests that match. */
  setDelay(milliseconds: number, pattern?: RegExp): Promise<void>
}

export async function startRelayThread(t: Scope, relayedUrl: string): Promise<RelayThread> {
  const worker = new Worker(new URL(import.meta.url), { workerData: { relayedUrl } })
  t.after(() => worker.terminate())
  const [url] = await once(worker, 'message')
  return {
    url,
    async setDelay(milliseconds, pattern = /^/) {
      worker.postMessage({ milliseconds, pattern })
      await once(worker, 'message')
    },
  }
}

if (workerData?.relayedUrl !== undefined) {
  const relay = await relayTo({ after: () => undefined }, workerData.relayedUrl)
  parentPort?.on('message', ({ milliseconds, pattern }: { milliseconds: number; pattern: RegExp }) => {
    relay.delayOf = (request) => (pattern.test(request) ? milliseconds : 0)
    parentPort?.postMessage('set')
  })
  parentPort?.postMessage(relay.url)
}

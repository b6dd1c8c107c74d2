/** The HTTP health check of a service. Each check opens a connection, as a kubelet does. */
import { once } from 'node:events'
import { createServer, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

const HOST = '127.0.0.1'
const CHECK_INTERVAL_MS = 50

/** Returns the port. */
export async function serveHealth(): Promise<number> {
  const server = createServer((_, response) => response.end('ok'))
  await once(server.listen(0, HOST), 'listening')
  const address = server.address()
  return typeof address === 'object' ? (address?.port ?? 0) : 0
}

/** The slowest check in ms until `work` has settled. One that is still open then counts with its age. */
export async function slowestCheck(port: number, work: Promise<unknown>): Promise<number> {
  const ended = new AbortController()
  const end = () => ended.abort()
  work.then(end, end)
  const { signal } = ended
  let slowest = 0
  for (; !signal.aborted; await sleep(CHECK_INTERVAL_MS)) {
    const sentAt = performance.now()
    await new Promise<void>((resolve, reject) => {
      get({ host: HOST, port, agent: false, signal }, (response) =>
        response.resume().on('close', resolve),
      ).on('error', (error) => (signal.aborted ? resolve() : reject(error)))
    })
    slowest = Math.max(slowest, performance.now() - sentAt)
  }
  return slowest
}

/** The responder's own HTTP traffic, which competes with its handlers for the main thread. */
import { once } from 'node:events'
import { Agent, createServer, get } from 'node:http'
import { closedLoop } from '../../test/support/overload/loops.ts'
import { HOST } from '../../test/support/processes/brokers.ts'
import { listen } from '../messaging/clients/client.ts'

export const PAGE_MS = 3

/** Returns the port. */
export function servePages(): Promise<number> {
  const server = createServer((_, response) => {
    for (const endsAt = performance.now() + PAGE_MS; performance.now() < endsAt; );
    response.end('page')
  })
  server.keepAliveTimeout = 0
  return listen(server, HOST)
}

/** Each client requests one page after another until `work` has settled. Returns the pages a second. */
export async function requestPages(port: number, clients: number, work: Promise<unknown>): Promise<number> {
  const agent = new Agent({ keepAlive: true })
  const startedAt = performance.now()
  let [pages, isOver] = [0, false]
  const requestPage = async () => {
    const [response] = await once(get({ host: HOST, port, agent }), 'response')
    await once(response.resume(), 'close')
    pages += 1
  }
  try {
    // The responder can take minutes for the last pages, so the end of `work` does not wait for them.
    await (clients === 0 ? work : Promise.race([work, closedLoop(clients, () => !isOver, requestPage)]))
    return (1_000 * pages) / (performance.now() - startedAt)
  } finally {
    isOver = true
    agent.destroy()
  }
}

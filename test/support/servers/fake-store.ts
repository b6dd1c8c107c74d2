/**
 * A store over HTTP that answers as a test says: for what no server of the packages does, and for
 * proxies in front of it.
 */
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { StoreAnswer } from '../../../src/stores/lead/requests.ts'
import { freshIp } from '../networks/addresses.ts'
import type { Scope } from './programs.ts'

export interface Asked {
  readonly method: string
  readonly path: string
  readonly body: unknown
  readonly headers: IncomingHttpHeaders
}

/**
 * `answer`: undefined while the request waits for a change; `cut` ends the connection.
 * Gives the address.
 */
export async function standIn(
  t: Scope,
  answer: (asked: Asked) => StoreAnswer | 'cut' | undefined,
): Promise<string> {
  const server = createServer(async (request, response) => {
    const chunks: Buffer[] = []
    for await (const chunk of request) chunks.push(chunk)
    const text = Buffer.concat(chunks).toString()
    const { method = '', url: path = '', headers } = request
    const asked = { method, path, body: text === '' ? undefined : JSON.parse(text), headers }
    const tried = setInterval(() => {
      const found = response.destroyed ? 'cut' : answer(asked)
      if (found === undefined) return
      clearInterval(tried)
      if (found === 'cut') return void request.socket.destroy()
      const { status, body, index } = found
      response.writeHead(status, index > 0 ? { 'x-consul-index': index } : {})
      response.end(typeof body === 'string' ? body : `${JSON.stringify(body)}\n`)
    }, 2)
  }).listen(0, freshIp())
  await once(server, 'listening')
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  const address = server.address()
  return typeof address === 'object' && address !== null ? `http://${address.address}:${address.port}` : ''
}

/** A logger that keeps what it hears. */
export function keptLog(): {
  lines: string[]
  logger: Record<'debug' | 'info' | 'warn' | 'error', (line: string) => void>
} {
  const lines: string[] = []
  const note = (line: string) => void lines.push(line)
  return { lines, logger: { debug: note, info: note, warn: note, error: note } }
}

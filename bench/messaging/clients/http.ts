/** `node:http` with undici's `dispatch()`, over connections that stay open. */
import { createServer, type IncomingMessage } from 'node:http'
import type { Pool } from 'undici'
import { Bytes, type Incoming, listen, type Open, type Outgoing, whenReady } from './client.ts'

/** With 64 requests in flight, pipelining halves the CPU time. */
export const POOL_OPTIONS = { connections: 4, pipelining: 16, keepAliveTimeout: 600_000 }

const joined = (chunks: Buffer[]) => new Bytes(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks))

export function onBody(request: IncomingMessage, listener: (body: Incoming) => void): void {
  const chunks: Buffer[] = []
  request.on('data', (chunk: Buffer) => chunks.push(chunk))
  request.on('end', () => listener(joined(chunks)))
}

export function post(
  pool: Pool,
  path: string,
  body: Outgoing,
  headers?: Record<string, string>,
): Promise<Incoming> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    pool.dispatch(
      { path, method: 'POST', body, headers: headers ?? null, idempotent: true, blocking: false },
      {
        onConnect: () => undefined,
        onHeaders: () => true,
        onData: (chunk) => chunks.push(chunk) > 0,
        onComplete: () => resolve(joined(chunks)),
        onError: reject,
      },
    )
  })
}

export const http: Open = async ({ ip, onRequest }) => {
  const undici = await import('undici')
  const server = createServer((request, response) =>
    onBody(request, (received) => whenReady(onRequest(received), (body) => response.end(body))),
  )
  // The connections stay open while the other systems are measured.
  server.keepAliveTimeout = 0
  let pools: Pool[] = []
  return {
    port: await listen(server, ip),
    connect(all) {
      pools = all.map(({ ip, port }) => new undici.Pool(`http://${ip}:${port}`, POOL_OPTIONS))
    },
    request: (to, body) => post(pools[to], '/', body),
  }
}

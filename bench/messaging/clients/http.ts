/** `node:http` with undici's `dispatch()`, over connections that stay open. */
import { createServer } from 'node:http'
import type { Pool } from 'undici'
import { Bytes, listen, type Open, whenReady } from './client.ts'

/** With 64 requests in flight, pipelining halves the CPU time. */
const POOL_OPTIONS = { connections: 4, pipelining: 16, keepAliveTimeout: 600_000 }

const joined = (chunks: Buffer[]) => new Bytes(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks))

export const http: Open = async ({ ip, onRequest }) => {
  const undici = await import('undici')
  const server = createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => whenReady(onRequest(joined(chunks)), (body) => response.end(body)))
  })
  // The connections stay open while the other systems are measured.
  server.keepAliveTimeout = 0
  let pools: Pool[] = []
  return {
    port: await listen(server, ip),
    connect(all) {
      pools = all.map(({ ip, port }) => new undici.Pool(`http://${ip}:${port}`, POOL_OPTIONS))
    },
    request: (to, body) =>
      new Promise((resolve, reject) => {
        const chunks: Buffer[] = []
        pools[to].dispatch(
          { path: '/', method: 'POST', body, idempotent: true, blocking: false },
          {
            onConnect: () => undefined,
            onHeaders: () => true,
            onData: (chunk) => chunks.push(chunk) > 0,
            onComplete: () => resolve(joined(chunks)),
            onError: reject,
          },
        )
      }),
  }
}

/** `node:https` with undici's `dispatch()`, over connections that stay open. */
import { once } from 'node:events'
import type { RequestListener } from 'node:http'
import { createServer } from 'node:https'
import { Pool } from 'undici'
import { HOST } from '../../../test/support/processes/brokers.ts'
import { listen, whenReady } from '../../messaging/clients/client.ts'
import { onBody, POOL_OPTIONS, post } from '../../messaging/clients/http.ts'
import type { Row } from '../rows.ts'
import { codecOf, isBinary, partsOf, type Value } from '../values.ts'
import { callerOf, responderOf } from './plumbing.ts'
import type { Open, Operation } from './system.ts'

/** Larger requests are faster without pipelining. */
const MAX_PIPELINED_BYTES = 16_384

/** Parts other than bytes are lines, which the reader has to separate. */
async function streamWriter(row: Row, value: Value): Promise<RequestListener> {
  const { encode } = await codecOf(row)
  return async (_, response) => {
    for await (const part of partsOf(row, value))
      if (!response.write(isBinary(row) ? part : `${encode(part)}\n`)) await once(response, 'drain')
    response.end()
  }
}

async function streamReader(row: Row, pool: Pool, path: string): Promise<Operation> {
  const { decode } = await codecOf(row)
  return async () => {
    const { body } = await pool.request({ path, method: 'GET' })
    const decoder = new TextDecoder()
    let rest = ''
    for await (const chunk of body) {
      if (isBinary(row)) continue
      const lines = decoder.decode(chunk, { stream: true }).split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop() ?? ''
      for (const line of lines) decode(line)
    }
  }
}

async function responder(row: Row): Promise<RequestListener> {
  const respond = await responderOf(row)
  return (request, response) =>
    onBody(request, ({ payload }) =>
      whenReady(
        respond(payload, () => request.headers),
        (body) => response.end(body),
      ),
    )
}

export const open: Open = async ({ certificate }) => {
  const routes = new Map<string | undefined, RequestListener>()
  const server = createServer(certificate, (request, response) =>
    routes.get(request.url)?.(request, response),
  )
  server.keepAliveTimeout = 0
  return {
    port: await listen(server, HOST),
    serve: async (row, value) =>
      routes.set(`/${row.topic}`, await (row.parts ? streamWriter(row, value) : responder(row))),
    caller(row, ports) {
      const pool = new Pool(`https://${HOST}:${ports[row.via === 'self' ? 0 : 1]}`, {
        ...POOL_OPTIONS,
        ...((row.parts || row.size > MAX_PIPELINED_BYTES) && { pipelining: 1 }),
        connect: { ca: certificate.cert },
      })
      const path = `/${row.topic}`
      if (row.parts) return streamReader(row, pool, path)
      return callerOf(row, (body, headers) => post(pool, path, body, headers))
    },
  }
}

/** NATS with one inbox for all responses. The client's `request()` takes up to twice the CPU time. */
import type { MsgHdrs, NatsConnection } from '@nats-io/transport-node'
import { Bytes, type Incoming, type Open, type Outgoing, PendingRequests, whenReady } from './client.ts'

interface NatsClient {
  connection: NatsConnection
  request(subject: string, payload: Outgoing, headers?: MsgHdrs): Promise<Incoming>
}

export async function connectNats(
  servers: string,
  index: number,
  protocol: 'TCP' | 'TLS',
): Promise<NatsClient> {
  const { connect } = await import('@nats-io/transport-node')
  // The benchmark's own server has a self-signed certificate.
  const security: object = protocol === 'TLS' ? { tls: { rejectUnauthorized: false } } : {}
  const connection = await connect({ servers, noAsyncTraces: true, ...security })
  const pending = new PendingRequests()
  const inbox = `inbox.${index}.`
  connection.subscribe(`${inbox}*`, {
    callback: (_, { subject, data }) => pending.resolve(Number(subject.slice(inbox.length)), data),
  })
  return {
    connection,
    request: (subject, payload, headers) =>
      pending.add((id) =>
        connection.publish(
          subject,
          payload,
          headers ? { reply: inbox + id, headers } : { reply: inbox + id },
        ),
      ),
  }
}

export const nats: Open = async ({ index, ip, brokerPort, onRequest, onMessage }) => {
  const { connection, request } = await connectNats(`${ip}:${brokerPort}`, index, 'TCP')
  connection.subscribe(`request.${index}`, {
    callback: (_, message) =>
      whenReady(onRequest(new Bytes(message.data)), (response) => message.respond(response)),
  })
  if (index > 0) connection.subscribe('message', { callback: (_, { data }) => onMessage(new Bytes(data)) })
  await connection.flush()
  return {
    request: (to, payload) => request(`request.${to}`, payload),
    publish: (payload) => void connection.publish('message', payload),
  }
}

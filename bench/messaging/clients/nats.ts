/** NATS with one inbox for all responses. The client's `request()` takes up to twice the CPU time. */
import { Bytes, type Open, PendingRequests, whenReady } from './client.ts'

export const nats: Open = async ({ index, ip, brokerPort, onRequest, onMessage }) => {
  const { connect } = await import('@nats-io/transport-node')
  const connection = await connect({ servers: `${ip}:${brokerPort}`, noAsyncTraces: true })
  const pending = new PendingRequests()
  const inbox = `inbox.${index}.`
  connection.subscribe(`request.${index}`, {
    callback: (_, message) =>
      whenReady(onRequest(new Bytes(message.data)), (response) => message.respond(response)),
  })
  connection.subscribe(`${inbox}*`, {
    callback: (_, { subject, data }) => pending.resolve(Number(subject.slice(inbox.length)), data),
  })
  if (index > 0) connection.subscribe('message', { callback: (_, { data }) => onMessage(new Bytes(data)) })
  await connection.flush()
  return {
    request: (to, payload) =>
      pending.add((id) => connection.publish(`request.${to}`, payload, { reply: inbox + id })),
    publish: (payload) => void connection.publish('message', payload),
  }
}

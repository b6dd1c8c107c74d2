/** Redis with node-redis. It has no requests, so a header names the caller and the request. */
import { Bytes, type Client, type Outgoing, PendingRequests, type Setup, whenReady } from './client.ts'

const HEADER_BYTES = 5

export function frameOf(caller: number, id: number, payload: Outgoing): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + Buffer.byteLength(payload))
  frame[0] = caller
  frame.writeUInt32BE(id, 1)
  if (typeof payload === 'string') frame.write(payload, HEADER_BYTES)
  else frame.set(payload, HEADER_BYTES)
  return frame
}

export const idOf = (frame: Buffer): number => frame.readUInt32BE(1)
export const bodyOf = (frame: Buffer): Buffer => frame.subarray(HEADER_BYTES)

/** The client is not connected yet. */
export async function redisClient(host: string, port: number, protocol: 'TCP' | 'TLS') {
  // The benchmark's own server has a self-signed certificate.
  const socket =
    protocol === 'TCP' ? { host, port } : ({ host, port, tls: true, rejectUnauthorized: false } as const)
  const { createClient } = await import('redis')
  // By default each command has its own timer.
  return createClient({ socket, commandOptions: { timeout: 0 } })
}

export async function redis(setup: Setup, protocol: 'TCP' | 'TLS'): Promise<Client> {
  const { index, ip, brokerPort, onRequest, onMessage } = setup
  const publisher = await redisClient(ip, brokerPort, protocol)
  const subscriber = publisher.duplicate()
  await subscriber.connect()
  // The first message opens its connection, as it opens a link. The client queues commands meanwhile.
  const publish = (channel: string, payload: Outgoing) => {
    if (!publisher.isOpen) void publisher.connect()
    return publisher.publish(channel, payload)
  }
  const subscribe = (channel: string, listener: (bytes: Buffer) => void) =>
    subscriber.subscribe(channel, listener, true)
  const pending = new PendingRequests()
  await subscribe(`request.${index}`, (frame) =>
    whenReady(onRequest(new Bytes(bodyOf(frame))), (response) =>
      publish(`inbox.${frame[0]}`, frameOf(index, idOf(frame), response)),
    ),
  )
  await subscribe(`inbox.${index}`, (frame) => pending.resolve(idOf(frame), bodyOf(frame)))
  await subscribe(`ping.${index}`, (frame) => publish(`inbox.${frame[0]}`, frame))
  if (index > 0) await subscribe('message', (bytes) => onMessage(new Bytes(bytes)))
  return {
    request: (to, payload) => pending.add((id) => publish(`request.${to}`, frameOf(index, id, payload))),
    publish: (payload) => void publish('message', payload),
    instance: {
      enter: () => publisher.connect(),
      ping: (to) => pending.add((id) => publish(`ping.${to}`, frameOf(index, id, ''))),
    },
  }
}

/** A Socket.IO server. Each receiving server has one client, which runs in the server's process. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect, type Socket } from 'socket.io-client'
import { HOST } from '../../../test/support/processes/brokers.ts'
import { listen } from '../../messaging/clients/client.ts'
import type { Endpoint } from './system.ts'

export async function socketIo(adapter: ServerOptions['adapter']): Promise<Endpoint> {
  const http = createServer()
  const server = new Server(http, { adapter })
  const port = await listen(http, HOST)
  server.on('connection', (socket) => socket.join('room'))
  let client: Socket | undefined
  const connected = async (): Promise<Socket> => {
    if (client !== undefined) return client
    client = connect(`http://${HOST}:${port}`, { transports: ['websocket'] })
    await once(server.sockets, 'connection')
    return client
  }
  return {
    async serve({ topic }) {
      await connected()
      server.on(topic, (value, respond) => respond(value))
    },
    listen: async ({ topic }, onMessage) => (await connected()).on(topic, onMessage),
    caller: ({ via, topic }) =>
      via === 'fetch'
        ? () => server.in('room').fetchSockets()
        : (value) => server.serverSideEmitWithAck(topic, value),
    publisher:
      ({ topic }) =>
      (value) =>
        server.to('room').emit(topic, value),
  }
}

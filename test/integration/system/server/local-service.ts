/** A member, a server and its clients, all in the process of the test. */
import { once } from 'node:events'
import { Agent, createServer, get, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { type AddressInfo, connect, type Server as NetServer, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { handleSignals, type SignalOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { tolerantMember } from '../../../support/members.ts'

export const portOf = (server: NetServer) => (server.address() as AddressInfo).port
export const listen = (server: NetServer) => once(server.listen(0, '127.0.0.1'), 'listening')
export const closeOf = (socket: Socket) => new Promise((resolve) => socket.resume().once('close', resolve))

export async function member(t: TestContext) {
  const warnings: string[] = []
  const ignore = () => undefined
  // On a busy machine, the actors warn too.
  const warn = (line: string) => /^(drain|shutdown|handleSignals):/.test(line) && warnings.push(line)
  const logger = { debug: ignore, info: ignore, warn, error: ignore }
  const cluster = await tolerantMember(t, { threads: 'one', leavePropagateDelay: 0, logger })
  const handle = (options: SignalOptions) => {
    const handlers = handleSignals(cluster, { signals: [], ...options })
    t.after(() => handlers())
    return handlers
  }
  return { cluster, warnings, handle }
}

/** A server whose responses the test ends, and its clients. */
export async function service(t: TestContext, server: Server = createServer()) {
  const agent = new Agent({ keepAlive: true })
  t.after(() => {
    agent.destroy()
    server.close().closeAllConnections()
  })
  server.keepAliveTimeout = 72_000
  server.on('upgrade', (_, socket) => socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n'))
  if (!server.listening) await listen(server)
  const port = portOf(server)
  const send = (path: string) =>
    new Promise<IncomingMessage>((resolve, reject) =>
      get({ host: '127.0.0.1', port, path, agent }, resolve).on('error', reject),
    )
  const request = async (path = '/') => {
    const body = send(path).then(text, (error) => error.code)
    const [, response] = await once(server, 'request')
    return { response: response as ServerResponse, body }
  }
  const socket = async () => {
    const client = connect(port, '127.0.0.1').on('error', () => undefined)
    t.after(() => client.destroy())
    await once(server, 'connection')
    return client
  }
  const webSocket = async () => {
    const client = await socket()
    client.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
    await once(client, 'data')
    return client
  }
  const stoppedAccepting = () => eventually('the server is closing', () => !server.listening, { every: 10 })
  return { server, send, request, socket, webSocket, stoppedAccepting }
}

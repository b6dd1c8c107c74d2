/** A TCP relay in front of a server of the test, which delays data, or loses it without closing connections. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Scope } from './programs.ts'

export interface Relay {
  /** The server's URL, with the address of the relay. */
  readonly url: string
  /** While true, each connection that carries data becomes silent for good. */
  isCut: boolean
  /** A request for which this returns true is delivered, and then its connection becomes silent. */
  losesResponse(request: string): boolean
  /** The milliseconds for which a request is held back. */
  delayOf(request: string): number
  /** All that the server has sent to clients that were still connected. */
  responseBytes: number
  /** The connections of clients that are open. */
  connections: number
  /** Closes the open connections, also the silent ones, so that their clients need not wait for a timeout. */
  reset(): void
  /** Leads new connections to another server, as after a failover. The open ones remain. */
  switchTo(serverUrl: string): void
}

/** `delayMs` is added to each round trip. */
export async function relayTo(t: Scope, serverUrl: string, delayMs = 0): Promise<Relay> {
  const url = new URL(serverUrl)
  let target = new URL(serverUrl)
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: target.hostname, port: Number(target.port), noDelay: true })
    relay.connections += 1
    near.on('close', () => relay.connections--)
    let isSilent = false
    let forwarded: Promise<unknown> = Promise.resolve()
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      sockets.add(from)
      from.on('error', () => undefined)
      from.on('close', () => isSilent || relay.isCut || to.end())
      from.on('data', (data) => {
        isSilent ||= relay.isCut
        if (isSilent) return
        if (from === far) {
          if (near.writable) relay.responseBytes += data.length
          return void to.write(data)
        }
        const request = data.toString('latin1')
        const delay = relay.delayOf(request)
        // The parts of a request keep their order.
        forwarded = Promise.all([forwarded, delay > 0 && sleep(delay)]).then(() => to.write(data))
        isSilent = relay.losesResponse(request)
      })
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.close()
    relay.reset()
  })
  const address = server.address()
  url.host = `127.0.0.1:${typeof address === 'object' ? address?.port : 0}`
  const relay: Relay = {
    url: url.href,
    isCut: false,
    losesResponse: () => false,
    delayOf: () => delayMs,
    responseBytes: 0,
    connections: 0,
    reset() {
      for (const socket of sockets) socket.destroy()
      sockets.clear()
    },
    switchTo(otherUrl) {
      target = new URL(otherUrl)
    },
  }
  return relay
}

/** A TCP relay in front of a server of the test, which loses data without closing connections. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import type { Scope } from './programs.ts'

export interface Relay {
  /** The server's URL, with the address of the relay. */
  readonly url: string
  /** While true, each connection that carries data becomes silent for good. */
  isCut: boolean
  /** A request for which this returns true is delivered, and then its connection becomes silent. */
  losesResponse(request: string): boolean
}

/** `delayMs` is added to each round trip. */
export async function relayTo(t: Scope, serverUrl: string, delayMs = 0): Promise<Relay> {
  const url = new URL(serverUrl)
  const target = { host: url.hostname, port: Number(url.port), noDelay: true }
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect(target)
    let isSilent = false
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
        if (from === near && delayMs > 0) setTimeout(() => to.write(data), delayMs)
        else to.write(data)
        isSilent = from === near && relay.losesResponse(data.toString('latin1'))
      })
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const address = server.address()
  url.host = `127.0.0.1:${typeof address === 'object' ? address?.port : 0}`
  const relay: Relay = { url: url.href, isCut: false, losesResponse: () => false }
  return relay
}

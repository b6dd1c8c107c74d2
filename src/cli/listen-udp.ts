/**
 * Listens on a UDP port for `decode -listen`. It is a separate file because no other command needs
 * UDP.
 */
import { createSocket } from 'node:dgram'
import { splitHostPort } from '../agent/go/addresses.ts'

/**
 * Receives datagrams at `ip:port`. Resolves with a function that closes the port. Rejects if the
 * port cannot be bound.
 */
export async function listenUdp(
  address: string,
  packet: (bytes: Uint8Array, from: string) => void,
): Promise<() => void> {
  const { host: ip, port } = splitHostPort(address)
  const socket = createSocket(ip.includes(':') ? 'udp6' : 'udp4')
  socket.on('message', (bytes, from) => packet(bytes, `${from.address}:${from.port}`))
  return new Promise((resolve, reject) => {
    socket.once('error', reject)
    socket.bind(port, ip === '' ? '0.0.0.0' : ip, () => resolve(() => socket.close()))
  })
}

/** A write can fail while the last bytes of the peer still wait in the kernel. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { TcpConnections } from '../../../../workers/network/tcp-connections.ts'
import { keepReadingAfterWriteErrors } from '../../../../workers/network/write-errors.ts'
import { eventually } from '../../../support/eventually.ts'

const skip = process.platform !== 'linux' && 'other kernels can discard unread bytes at a reset'
const BYTE = Uint8Array.of(1)

async function connected(t: TestContext) {
  const log: string[] = []
  const server = createServer()
  const tcp = new TcpConnections({
    accepted: () => undefined,
    connected: () => undefined,
    data: (_stream, bytes) => log.push(String(bytes)),
    closed: (_stream, error) => log.push(`closed: ${error}`),
  })
  t.after(() => Promise.all([tcp.close(), server.close()]))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = tcp.dial(1, '127.0.0.1', (server.address() as AddressInfo).port)
  const [[peer]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')])
  const writeUntilItFails = (pieces: Uint8Array[]) => {
    while (socket.errored === null && tcp.writev(1, pieces));
    return eventually('the socket is closed', () => socket.closed)
  }
  return { log, peer: peer as Socket, writeUntilItFails }
}

for (const [end, code] of [
  ['destroy', 'EPIPE'],
  ['resetAndDestroy', 'ECONNRESET'],
] as const)
  for (const pieces of [[BYTE], [BYTE, BYTE]])
    test(`reads the last bytes after ${code} in a write of ${pieces.length} piece(s)`, {
      skip,
    }, async (t) => {
      const { log, peer, writeUntilItFails } = await connected(t)
      peer.write('goodbye')
      peer[end]()
      await writeUntilItFails(pieces)
      assert.deepEqual(log, ['goodbye', `closed: write ${code}`])
    })

test('a failed write closes a socket that was read to its end', { skip }, async (t) => {
  const { log, peer, writeUntilItFails } = await connected(t)
  peer.destroy()
  await eventually('the end is read', () => log.length > 0)
  await writeUntilItFails([BYTE])
  assert.deepEqual(log, ['closed: '])
})

test('any other error of a write is reported at once', () => {
  const socket = new Socket().on('error', () => undefined)
  keepReadingAfterWriteErrors(socket)
  socket.write(BYTE)
  assert.equal(Object(socket.errored).code, 'ERR_SOCKET_CLOSED')
})

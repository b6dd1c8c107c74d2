/** Messages over a local socket. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesOf, FakeSocket, framesOf } from '../../../support/fake-socket.ts'

test('frames arrive wherever the stream is split', () => {
  const messages = [{ type: 'first', bytes: Uint8Array.of(1, 2, 3) }, { state: 'second' }]
  const bytes = bytesOf(...messages)
  for (let at = 1; at < bytes.length; at++) {
    const socket = new FakeSocket()
    const received: object[] = []
    framesOf(socket, (message) => received.push(message))
    socket.emit('data', bytes.subarray(0, at))
    socket.emit('data', bytes.subarray(at))
    assert.deepEqual(received, messages, `split at ${at}`)
  }
})

for (const code of ['EPIPE', 'ECONNRESET', 'ENOTCONN', 'EOF'])
  test(`a write that fails with ${code} does not discard what can still be read`, async () => {
    const socket = new FakeSocket()
    const received: object[] = []
    const closed = new Promise((resolve) => socket.once('close', resolve))
    socket.writeError = Object.assign(new Error(`write ${code}`), { code })
    framesOf(socket, (message) => received.push(message)).send({})
    assert.equal(socket.errored, null)
    socket.push(bytesOf({ type: 'last' }))
    socket.push(null)
    await closed
    assert.deepEqual(received, [{ type: 'last' }])
  })

test('a write that fails for another reason ends the connection, since a frame is missing', () => {
  const socket = new FakeSocket()
  socket.writeError = Object.assign(new Error('write ENOBUFS'), { code: 'ENOBUFS' })
  framesOf(socket).send({})
  assert.equal(socket.errored, socket.writeError)
})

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

test('a failed write does not discard what can still be read', () => {
  const socket = new FakeSocket()
  socket.writeError = new Error('EPIPE')
  framesOf(socket).send({})
  assert.equal(socket.errored, null)
})

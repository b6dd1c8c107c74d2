import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { test } from 'node:test'
import { MAX_UNREAD_LINK_BYTES } from '../../../src/mail/link-window.ts'
import { TlsWriter } from '../../../workers/main-thread/tls-writer.ts'
import { fake } from '../links/parts.ts'

/** A socket that reads each write only when the test finishes it. */
function slowSocket() {
  const pending: (() => void)[] = []
  const written: Buffer[] = []
  const errors: unknown[] = []
  const socket = Object.assign(fake<Socket>({}), {
    write: (chunk: Buffer, done: () => void) =>
      pending.push(() => {
        written.push(Buffer.from(chunk))
        done()
      }),
    destroy: (error: Error) => errors.push(error.message),
  })
  return { writer: new TlsWriter(socket), pending, written, errors }
}

test('writes copies of all pieces in order, while another socket shares its buffers', () => {
  const sockets = [slowSocket(), slowSocket()].map((one) => ({ ...one, expected: Buffer.alloc(0) }))
  for (const sizes of [[1], [0, 10, 0], [10, 65_526], [131_072], [131_071, 2], [10, 300_000, 10], [65_535]])
    for (const socket of sockets) {
      const pieces = sizes.map((size) => randomBytes(size))
      socket.expected = Buffer.concat([socket.expected, ...pieces])
      socket.writer.write(pieces)
      for (const piece of pieces) piece.fill(0)
      assert.equal(socket.pending.length, 1)
      socket.pending.shift()?.()
    }
  for (const { writer, pending, written, expected } of sockets) {
    while (writer.hasBacklog) pending.shift()?.()
    assert.ok(Buffer.concat(written).equals(expected))
  }
})

test('closes the socket of a peer that does not read', () => {
  const { writer, errors } = slowSocket()
  for (const bytes of [MAX_UNREAD_LINK_BYTES, 1]) writer.write([new Uint8Array(bytes)])
  assert.deepEqual(errors, [])
  writer.write([new Uint8Array(1)])
  assert.deepEqual(errors, ['the peer does not read'])
})

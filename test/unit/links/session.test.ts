/** The key that a session exports for TLS. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Handshake } from '../../../src/links/connection/noise.ts'
import { Session } from '../../../src/links/connection/session.ts'

const TERMS = { secret: Buffer.alloc(32, 1), dialer: 'a', acceptor: 'b', greeting: Buffer.from('L') }

/** Runs a handshake with these ephemeral keys, and returns the key of each end. */
function tlsKeys(dialerSeed: number, acceptorSeed: number): (Uint8Array | undefined)[] {
  const written: Uint8Array[] = []
  const write = (pieces: Uint8Array[]) => void written.push(Buffer.concat(pieces))
  const dialer = new Session('initiator', TERMS, Buffer.alloc(32, dialerSeed), write)
  const acceptor = new Session('responder', TERMS, Buffer.alloc(32, acceptorSeed), write)
  acceptor.read(written[0])
  dialer.read(written[1])
  return [dialer.tlsKey, acceptor.tlsKey]
}

test('gives both ends the same key', () => {
  const [dialer, acceptor] = tlsKeys(2, 3)
  assert.equal(dialer?.length, 32)
  assert.deepEqual(dialer, acceptor)
})

test('derives the key from both ephemeral keys, and not from the secret alone', () => {
  const keys = [tlsKeys(2, 3), tlsKeys(4, 3), tlsKeys(2, 4)].map(([key]) => String(key))
  assert.equal(new Set(keys).size, 3)
})

test('derives another key for another purpose', () => {
  const handshake = new Handshake('initiator', TERMS.secret, TERMS.greeting, Buffer.alloc(32, 2))
  assert.notDeepEqual(handshake.exportKey('one'), handshake.exportKey('two'))
})

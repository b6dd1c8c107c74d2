/** The digest is part of the wire format, so it is computed here as the manual describes it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, dead, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

function digestOf(incarnations: Record<string, number>): number {
  let digest = 0
  for (const [name, incarnation] of Object.entries(incarnations)) {
    let hash = 0x811c9dc5 ^ Math.imul(incarnation, 0x9e3779b1)
    for (const byte of utf8(name)) hash = Math.imul(hash ^ byte, 0x01000193)
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d)
    digest ^= hash ^ (hash >>> 12)
  }
  return digest >>> 0
}

test('keeps the digest of the detector in step with the live members', () => {
  const lone = new LoneGossip()
  const steps: [Uint8Array, Record<string, number>][] = [
    [alive({ incarnation: 1, name: 'a' }), { self: 1, a: 1 }],
    [alive({ incarnation: 4, name: 'b' }), { self: 1, a: 1, b: 4 }],
    [suspect('a', 2, 'b'), { self: 1, a: 2, b: 4 }],
    [suspect('self', 1, 'b'), { self: 2, a: 2, b: 4 }],
    [dead('a', 3, 'b'), { self: 2, b: 4 }],
    // A member that is alone sends none.
    [dead('b', 4, 'b'), {}],
    [alive({ incarnation: 5, name: 'a' }), { self: 2, a: 5 }],
  ]
  for (const [message, incarnations] of steps) {
    lone.receive(message)
    assert.equal(lone.toDetector.findLast((mail) => mail.type === 'peers')?.digest, digestOf(incarnations))
  }
})

/** Which evidence confirms a join, and how a join that was not confirmed is explained. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  isConfirmed,
  type JoinEvidence,
  type Peer,
  resultAfterTimeout,
} from '../../../../src/gossip/join/join-result.ts'
import type { EntryState } from '../../../../src/gossip/table/own-entry.ts'
import { LoneGossip } from '../../../support/actors/gossip-alone.ts'

type Scope = JoinEvidence['scope']

/** A peer whose state lists this member in this way, by default at its own address. */
function peer(state: EntryState, given: Partial<Peer> = {}, listedAt = '127.0.0.1:7946'): Peer {
  const entry = { state, address: listedAt }
  const address = { ip: '127.0.0.2', port: 7946 }
  return { address, hasAcked: false, entry, pushPulls: 1, states: 1, error: '', ...given }
}

function evidence(scope: Scope, peers: Peer[], given: Partial<JoinEvidence> = {}): JoinEvidence {
  return { scope, peers, hasPacket: false, hasEcho: false, isListed: false, ...given }
}

function explain(scope: Scope, ...peers: Peer[]): string {
  const { self, settings } = new LoneGossip().gossip.context
  const result = resultAfterTimeout(evidence(scope, peers), self, settings.confirmedBy)
  return result.kind === 'confirmed' ? result.kind : `${result.kind}, ${result.reason}: ${result.detail}`
}

test('confirms a first join by an echo, or by a listing together with any packet', () => {
  assert.equal(isConfirmed(evidence('any', [], { hasEcho: true })), true)
  assert.equal(isConfirmed(evidence('any', [], { isListed: true, hasPacket: true })), true)
  assert.equal(isConfirmed(evidence('any', [peer('current'), peer('absent', { hasAcked: true })])), true)
  assert.equal(isConfirmed(evidence('any', [peer('current')], { isListed: true })), false)
  assert.equal(isConfirmed(evidence('any', [peer('absent', { hasAcked: true })])), false)
})

test('confirms a later join only by a seed that both acknowledges and lists this member', () => {
  assert.equal(isConfirmed(evidence('seeds', [peer('current', { hasAcked: true })])), true)
  const apart = [peer('current'), peer('absent', { hasAcked: true })]
  assert.equal(isConfirmed(evidence('seeds', apart, { hasEcho: true })), false)
})

test('needs no ack from a member that matches confirmedBy', () => {
  assert.equal(isConfirmed(evidence('required', [peer('absent'), peer('current')])), true)
  assert.equal(isConfirmed(evidence('required', [peer('gone')], { hasEcho: true })), false)
})

test('does not count an older entry in the state of the join itself', () => {
  assert.equal(isConfirmed(evidence('required', [peer('older', { states: 0 })])), false)
  assert.equal(isConfirmed(evidence('required', [peer('current', { states: 0 })])), true)
  assert.equal(isConfirmed(evidence('required', [peer('older')])), true)
})

test('explains that no member matches confirmedBy', () => {
  assert.match(explain('required'), /^unconfirmed, missing: no live member matches confirmedBy/)
})

test('names the member that has its name', () => {
  assert.equal(
    explain('any', peer('elsewhere', {}, '127.0.0.3:7946')),
    'refused, name: our name "self" is taken by the member at 127.0.0.3:7946',
  )
})

test('blames a failed member with its name only at another address, and only for confirmedBy', () => {
  const elsewhere = peer('gone', {}, '127.0.0.3:7946')
  assert.match(explain('required', elsewhere), /^refused, name/)
  assert.match(explain('required', peer('gone')), /^unconfirmed, silent/)
  assert.match(explain('seeds', elsewhere), /^unconfirmed, silent/)
})

test('suspects a firewall if a peer lists this member', () => {
  assert.match(explain('any', peer('absent'), peer('current')), /^unconfirmed, firewall: .* is UDP blocked/)
})

test('blames an admission rule if a later state lacks this member', () => {
  assert.match(explain('any', peer('absent')), /^refused, rule: 127.0.0.2:7946 responds and does not list/)
  assert.match(explain('required', peer('absent')), /^refused, rule: 127.0.0.2:7946 matches confirmedBy and/)
})

test('otherwise reports the errors of the peers, or that they list this member as gone', () => {
  const silent = peer('absent', { states: 0, error: 'timeout' })
  assert.equal(explain('any', silent, peer('gone')), 'unconfirmed, silent: 127.0.0.2:7946: timeout')
  assert.equal(explain('any', peer('gone')), 'unconfirmed, silent: 127.0.0.2:7946 lists us as failed or left')
})

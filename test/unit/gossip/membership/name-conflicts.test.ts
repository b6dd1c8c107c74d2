/**
 * One name at two addresses. memberlist reports a conflict at once;
 * here both addresses are pinged first.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, dead, LoneGossip } from '../../../support/actors/gossip-alone.ts'

const OLD = 7_001
const NEW = 7_002
const old = (incarnation: number) => alive({ incarnation, name: 'pod', port: OLD })
const moved = (incarnation: number) => alive({ incarnation, name: 'pod', port: NEW })

function withPod(options: ConstructorParameters<typeof LoneGossip>[0] = {}): LoneGossip {
  // Only name conflicts dial.
  const lone = new LoneGossip({ reconnectInterval: 0, ...options })
  lone.receive(old(5), alive({ incarnation: 1, name: 'third', address: [127, 0, 0, 3] }))
  lone.newEvents()
  return lone
}

test('frees the name of a left member at once, for any address', () => {
  const lone = withPod()
  lone.receive(dead('pod', 5, 'pod'))
  lone.newEvents()
  lone.receive(moved(6))
  assert.deepEqual(lone.newEvents(), ['join pod alive'])
  assert.ok(lone.peers.includes('pod alive 6'))
  assert.deepEqual([lone.answerPings(), lone.notices], [[], []], 'nothing is pinged')
})

test('moves a name at once when its old address does not answer', () => {
  const lone = withPod()
  lone.receive(moved(6))
  assert.deepEqual(lone.newEvents(), [])
  assert.deepEqual(lone.answerPings(), [OLD])
  assert.deepEqual(lone.newEvents(), ['update pod alive'])
  assert.ok(lone.peers.includes('pod alive 6'))
  lone.advance(300)
  assert.ok(lone.hasGossiped(moved(6)), 'and passed on')
  assert.deepEqual(lone.notices, [], 'with no conflict')
})

test('ignores claims with the address before the move', () => {
  const lone = withPod()
  lone.receive(moved(6))
  lone.answerPings()
  lone.newEvents()
  lone.receive(old(5), old(6), old(7))
  assert.deepEqual([lone.newEvents(), lone.answerPings(), lone.notices], [[], [], []])
  assert.equal(lone.stats()['folkmoot.stale-address'], 3)
})

test('reports a conflict when both addresses answer', () => {
  const lone = withPod()
  lone.receive(moved(9))
  assert.deepEqual(lone.answerPings(OLD, NEW), [OLD])
  assert.deepEqual(lone.answerPings(OLD, NEW), [NEW])
  assert.deepEqual(lone.notices, [`conflict about member pod: 127.0.0.2:${OLD}, 127.0.0.2:${NEW}`])
  lone.advance(2_000)
  lone.receive(moved(9))
  lone.answerPings(OLD, NEW)
  lone.answerPings(OLD, NEW)
  assert.equal(lone.stats()['memberlist.conflict'], 2)
  assert.equal(lone.notices.length, 1)
  assert.ok(lone.peers.includes('pod alive 5'))
})

test('ignores a claim whose address does not answer', () => {
  const lone = withPod()
  lone.receive(moved(9))
  lone.answerPings(OLD)
  assert.deepEqual(lone.answerPings(OLD), [NEW])
  assert.deepEqual(lone.notices, [])
})

test('reports a conflict about its own name only if the other answers', () => {
  const lone = withPod()
  const rival = alive({ incarnation: 9, name: 'self', port: NEW })
  lone.receive(rival)
  assert.deepEqual(lone.answerPings(), [NEW])
  assert.deepEqual(lone.notices, [])
  lone.advance(2_000)
  lone.receive(rival)
  lone.answerPings(NEW)
  assert.deepEqual(lone.notices, [`conflict about self self: 127.0.0.1:7946, 127.0.0.2:${NEW}`])
  assert.equal(lone.stats()['folkmoot.refuted'] ?? 0, 0, 'and nothing to refute')
})

test('gives the name of a long dead member away without a ping', () => {
  const lone = withPod({ deadNodeReclaimTime: 5_000 })
  lone.receive(dead('pod', 5, 'third'))
  lone.advance(5_001)
  lone.newEvents()
  lone.receive(moved(6))
  assert.deepEqual(lone.newEvents(), ['join pod alive'])
  assert.deepEqual(lone.answerPings(), [])
})

test('keeps the name of a recently dead member while its address answers', () => {
  const lone = withPod({ deadNodeReclaimTime: 5_000 })
  lone.receive(dead('pod', 5, 'third'))
  lone.advance(4_000)
  lone.newEvents()
  lone.receive(moved(1))
  assert.deepEqual(lone.newEvents(), [])
  assert.deepEqual(lone.answerPings(OLD), [OLD])
  assert.ok(!lone.newEvents().includes('join pod alive'))
})

// This is what memberlist does when DeadNodeReclaimTime is 0.
test('reports a conflict without pings when reclaiming is off', () => {
  const lone = withPod({ deadNodeReclaimTime: 0 })
  lone.receive(moved(9))
  assert.equal(lone.notices.length, 1)
  lone.receive(dead('pod', 5, 'third'))
  lone.advance(20_000)
  lone.receive(moved(9))
  assert.deepEqual(lone.answerPings(OLD, NEW), [])
  assert.ok(!lone.newEvents().includes('join pod alive'))
  assert.equal(lone.stats()['memberlist.conflict'], 2)
})

test('sees no conflict between 4 and 16 bytes of one IPv4 address', () => {
  const lone = withPod({ deadNodeReclaimTime: 0 })
  const mapped = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 127, 0, 0, 2]
  lone.receive(alive({ incarnation: 6, name: 'pod', port: OLD, address: mapped }))
  assert.deepEqual([lone.newEvents(), lone.notices], [['change pod alive'], []])
})

test('pings each address once a second, and at most 32 at once', () => {
  const lone = new LoneGossip()
  for (let i = 0; i < 200; i++) lone.receive(alive({ incarnation: 1, name: `n${i}`, port: 10_000 + i }))
  for (let i = 0; i < 200; i++) {
    for (let again = 0; again < 3; again++)
      lone.receive(alive({ incarnation: 1, name: `n${i}`, port: 20_000 + i }))
  }
  assert.equal(lone.dialled.length, 32)
  assert.ok(lone.stats()['drop.verify-busy'] > 0)
  lone.answerPings()
  assert.ok(lone.peers.includes('n0 alive 1'))
  lone.advance(10_000)
})

test('pings the owner of a name again if this node was too slow to see a response in time', () => {
  const lone = withPod()
  lone.receive(moved(6))
  lone.dialled.length = 0
  lone.now += 1_400
  lone.gossip.wake(lone.now)
  assert.deepEqual(lone.newEvents(), [])
  assert.deepEqual(lone.answerPings(OLD, NEW), [OLD])
  lone.answerPings(OLD, NEW)
  assert.deepEqual(lone.notices, [`conflict about member pod: 127.0.0.2:${OLD}, 127.0.0.2:${NEW}`])
})

test('lets the silence of an owner count for two seconds, and only for the address that asked', () => {
  const movesAtOnce = (claim: Uint8Array, afterMs = 0) => {
    const lone = withPod()
    // The claimant still has to exceed the owner's incarnation.
    lone.receive(moved(5))
    lone.answerPings()
    lone.advance(afterMs)
    lone.receive(claim)
    return lone.newEvents().includes('update pod alive')
  }
  assert.equal(movesAtOnce(moved(6), 2_000), true)
  assert.equal(movesAtOnce(moved(6), 2_001), false)
  assert.equal(movesAtOnce(alive({ incarnation: 6, name: 'pod', port: NEW, address: [127, 0, 0, 9] })), false)
  assert.equal(movesAtOnce(alive({ incarnation: 6, name: 'pod', port: NEW + 1 })), false)
})

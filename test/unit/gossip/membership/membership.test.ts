/**
 * How alive, suspect and dead messages change members, as in memberlist's aliveNode,
 * suspectNode and deadNode.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { Claim, readAlive } from '../../../../src/wire/messages/claim.ts'
import { alive, dead, hex, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const MAX_INCARNATION = 0xffff_fffe

function withPeer(incarnation = 5): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(
    alive({ incarnation, name: 'peer' }),
    alive({ incarnation: 1, name: 'third', address: [127, 0, 0, 3] }),
  )
  lone.newEvents()
  return lone
}

test('begins as the only member, at incarnation 1', () => {
  const lone = new LoneGossip()
  assert.deepEqual(lone.events, ['join self alive'])
  assert.deepEqual(lone.peers, [], 'a node does not probe itself')
  lone.receive(alive({ incarnation: 1, name: 'peer' }))
  lone.advance(300)
  assert.ok([...lone.gossiped].some((hex) => hex.includes(Buffer.from('self').toString('hex'))))
})

test('adds a new alive member', () => {
  const lone = new LoneGossip()
  const message = alive({ incarnation: 7, name: 'peer' })
  lone.receive(message)
  assert.deepEqual(lone.events.slice(1), ['join peer alive'])
  assert.deepEqual(lone.peers, ['peer alive 7'])
  lone.advance(300)
  assert.ok(lone.hasGossiped(message))
})

test('ignores equal and older alive messages', () => {
  const lone = withPeer()
  lone.advance(5_000)
  lone.toDetector.length = 0
  lone.receive(
    alive({ incarnation: 5, name: 'peer' }),
    alive({ incarnation: 4, name: 'peer', meta: utf8('x') }),
  )
  assert.equal(lone.sentTo(7946).length, 1, 'the member itself is told that it is known')
  lone.advance(1_000)
  assert.deepEqual(lone.events, [])
  assert.equal(lone.gossiped.size, 0)
})

test('reports an update for new tags with a higher incarnation', () => {
  const lone = withPeer()
  lone.receive(alive({ incarnation: 6, name: 'peer', meta: utf8('role') }))
  assert.deepEqual(lone.events, ['update peer alive'])
})

test('ends a suspicion without an event when the incarnation rises', () => {
  const lone = withPeer()
  lone.receive(suspect('peer', 5, 'third'))
  assert.ok(lone.peers.includes('peer suspect 5'))
  lone.receive(alive({ incarnation: 6, name: 'peer' }))
  assert.ok(lone.peers.includes('peer alive 6'))
  assert.deepEqual(lone.events, ['change peer alive'])
  lone.advance(60_000)
  assert.deepEqual(lone.events, ['change peer alive'], 'the suspicion came to nothing')
})

test('declares a suspect dead when nothing refutes the suspicion', () => {
  const lone = withPeer()
  lone.receive(suspect('peer', 5, 'third'))
  lone.advance(3_900)
  assert.deepEqual(lone.events, [])
  lone.advance(200)
  assert.deepEqual(lone.events, ['failed peer failed'])
  lone.advance(300)
  assert.ok(lone.hasGossiped(dead('peer', 5, 'self')))
  assert.ok(lone.peers.includes('peer gone 5'))
})

test('ignores suspicions at older incarnations and of unknown members', () => {
  const lone = withPeer()
  lone.receive(suspect('peer', 4, 'third'), suspect('nobody', 4, 'third'))
  lone.advance(60_000)
  assert.deepEqual(lone.events, [])
  assert.equal(lone.stats()['drop.accused-unknown'], 1)
})

test('revives a dead member only at a higher incarnation', () => {
  const lone = withPeer()
  lone.receive(dead('peer', 5, 'third'))
  assert.deepEqual(lone.newEvents(), ['failed peer failed'])
  lone.receive(alive({ incarnation: 5, name: 'peer' }), suspect('peer', 9, 'third'), dead('peer', 9, 'peer'))
  assert.deepEqual(lone.newEvents(), [])
  lone.receive(alive({ incarnation: 6, name: 'peer' }))
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
})

test('frees the name of a member that declares itself dead', () => {
  const lone = withPeer()
  lone.receive(dead('peer', 5, 'peer'))
  assert.deepEqual(lone.newEvents(), ['leave peer left'])
  lone.receive(alive({ incarnation: 6, name: 'peer', port: 7000 }))
  assert.deepEqual(lone.newEvents(), ['join peer alive'], 'a left name is free at once at another address')
})

test('treats an IPv4 address in 4 and in 16 bytes as equal', () => {
  const lone = withPeer()
  const mapped = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 127, 0, 0, 2]
  lone.receive(alive({ incarnation: 6, name: 'peer', address: mapped, meta: utf8('m') }))
  assert.deepEqual(lone.events, ['update peer alive'])
})

for (const [what, message] of [
  ['suspect', suspect('self', 1, 'peer')],
  ['dead', dead('self', 1, 'peer')],
  ['dead in its own name', dead('self', 1, 'self')],
  [
    'alive with other tags',
    alive({ incarnation: 1, name: 'self', address: [127, 0, 0, 1], meta: utf8('lie') }),
  ],
] as const) {
  test(`refutes a message "${what}" about itself at a higher incarnation`, () => {
    const lone = withPeer()
    lone.advance(5_000)
    lone.toDetector.length = 0
    lone.receive(message)
    assert.deepEqual(lone.toDetector.filter(({ type }) => type === 'refuted').length, 1)
    lone.advance(1_000)
    assert.equal(lone.hasGossiped(message), false)
    assert.equal(lone.stats()['folkmoot.refuted'], 1)
  })
}

test('replaces its waiting alive message with a newer refutation', () => {
  const lone = withPeer()
  lone.advance(5_000)
  lone.toDetector.length = 0
  lone.command({ type: 'set-tags', tags: { role: 'web' } })
  lone.receive(suspect('self', 2, 'peer'))
  lone.advance(5_000)
  const ours = [...lone.gossiped].flatMap((message) => {
    const claim = new Claim()
    const bytes = Buffer.from(message, 'hex')
    if (bytes[0] !== MESSAGE.alive || !readAlive(claim, bytes, 1, bytes.length)) return []
    const name = bytes.subarray(claim.nodeStart, claim.nodeEnd).toString()
    return name === 'self' ? [claim.incarnation] : []
  })
  assert.deepEqual(ours, [3])
})

test('repeats a refutation for a member that missed it', () => {
  const lone = withPeer()
  lone.receive(suspect('self', 1, 'peer'))
  lone.advance(5_000)
  lone.toDetector.length = 0
  lone.receive(suspect('self', 1, 'third'), suspect('self', 1, 'peer'), dead('self', 1, 'third'))
  assert.equal(lone.stats().membership_queue, 1)
  lone.advance(1_000)
  assert.equal(lone.gossiped.size, 1)
  assert.equal(lone.stats()['folkmoot.refuted'], 1, 'our incarnation stays')
})

test('answers a suspicion above its incarnation with a higher one', () => {
  const lone = withPeer()
  lone.receive(suspect('self', 1_000, 'peer'))
  lone.receive(suspect('self', 1_000, 'peer'))
  lone.advance(1_000)
  assert.equal(lone.stats()['folkmoot.refuted'], 1, 'the second is older than our answer')
})

test('refuses the highest incarnation, which could not be refuted', () => {
  const lone = withPeer()
  lone.receive(suspect('self', 0xffff_ffff, 'peer'), suspect('peer', 0xffff_ffff, 'third'))
  lone.receive(alive({ incarnation: 0xffff_ffff, name: 'peer' }))
  assert.equal(lone.stats()['drop.incarnation'], 3)
  lone.receive(suspect('self', MAX_INCARNATION, 'peer'))
  assert.equal(lone.stats()['folkmoot.refuted'] ?? 0, 0)
  lone.advance(60_000)
  assert.deepEqual(lone.events, [])
})

test('never declares a live member dead for one suspicion near the maximum', () => {
  for (const incarnation of [
    0xffff_ffff,
    MAX_INCARNATION,
    MAX_INCARNATION - 1,
    MAX_INCARNATION - 1_000,
    MAX_INCARNATION - 65_536,
  ]) {
    for (const accusation of [suspect, dead]) {
      const lone = withPeer()
      lone.receive(accusation('peer', incarnation, 'third'))
      assert.equal(lone.stats()['drop.incarnation'], 1, `${incarnation}`)
      lone.advance(60_000)
      assert.deepEqual(lone.events, [])
    }
  }
})

test('answers a suspicion at a high incarnation as memberlist does', () => {
  const lone = withPeer()
  lone.receive(suspect('self', MAX_INCARNATION - 2, 'peer'))
  assert.equal(lone.stats()['folkmoot.refuted'], 1)
  lone.receive(alive({ incarnation: MAX_INCARNATION - 1, name: 'peer', meta: utf8('new') }))
  assert.deepEqual(lone.newEvents().slice(-1), ['update peer alive'])
  lone.receive(dead('peer', MAX_INCARNATION - 1, 'third'))
  assert.deepEqual(
    lone.newEvents(),
    ['failed peer failed'],
    'it can be accused where it is, and could answer',
  )
})

test('keeps its incarnation at the maximum instead of wrapping', () => {
  const lone = withPeer()
  lone.receive(suspect('self', MAX_INCARNATION - 1, 'peer'))
  lone.command({ type: 'set-tags', tags: { role: 'web' } })
  lone.command({ type: 'set-tags', tags: { role: 'db' } })
  lone.advance(1_000)
  const incarnations = [...lone.gossiped].flatMap((text) => {
    const claim = new Claim()
    const bytes = Buffer.from(text, 'hex')
    return readAlive(claim, bytes, 1, bytes.length) && text.includes(hex(utf8('self')))
      ? [claim.incarnation]
      : []
  })
  assert.deepEqual([...new Set(incarnations)], [MAX_INCARNATION])
})

test('refuses malformed claims before it adds a member', () => {
  const lone = new LoneGossip()
  lone.receive(
    alive({ incarnation: 0, name: 'zero' }),
    alive({ incarnation: 1, name: '' }),
    alive({ incarnation: 1, name: 'short', versions: Uint8Array.of(1, 5, 2) }),
    alive({ incarnation: 1, name: 'odd', versions: Uint8Array.of(5, 1, 2, 2, 5, 5) }),
    alive({ incarnation: 1, name: 'where', address: [1, 2, 3] }),
    alive({ incarnation: 1, name: 'x'.repeat(1_025) }),
    alive({ incarnation: 1, name: 'big', meta: new Uint8Array(16_385) }),
  )
  assert.deepEqual(lone.events, ['join self alive'])
  const stats = lone.stats()
  assert.equal(stats.listed, 1)
  assert.deepEqual(
    [
      'incarnation',
      'alive-no-name',
      'alive-versions',
      'alive-address',
      'alive-long-name',
      'alive-long-meta',
    ].map((reason) => stats[`drop.${reason}`]),
    [1, 1, 2, 1, 1, 1],
  )
})

test('ignores failed probes of an earlier incarnation or instance', () => {
  const lone = withPeer()
  const roster = lone.peers
  assert.deepEqual(roster, ['peer alive 5', 'third alive 1'])
  lone.gossip.receive({ type: 'probe-failed', row: 1, instance: 99, incarnation: 5 }, lone.now)
  lone.gossip.receive({ type: 'probe-failed', row: 1, instance: 1, incarnation: 4 }, lone.now)
  lone.gossip.receive({ type: 'probe-failed', row: 77, instance: 1, incarnation: 5 }, lone.now)
  assert.equal(lone.stats().suspicions, 0)
  lone.gossip.receive({ type: 'probe-failed', row: 1, instance: 1, incarnation: 5 }, lone.now)
  assert.equal(lone.stats().suspicions, 1)
})

test('extends suspicions by the time that the process was stopped', () => {
  const lone = withPeer()
  lone.receive(suspect('peer', 5, 'third'))
  lone.advance(1_000)
  lone.now += 30_000
  lone.gossip.wake(lone.now)
  lone.advance(2_000)
  assert.deepEqual(lone.events, [])
  lone.advance(3_000)
  assert.deepEqual(lone.events, ['failed peer failed'])
})

/**
 * How alive, suspect and dead messages are applied, as in memberlist's aliveNode, suspectNode and
 * deadNode: branches that no other test here covers.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import {
  type AliveFields,
  alive,
  dead,
  hex,
  LoneGossip,
  suspect,
  VERSIONS,
} from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const PEER = 2
/** Messages stay in the queue until there is a peer to receive them, and nothing probes. */
const quiet = { pushPullInterval: 0, reconnectInterval: 0 }

function withPeers(count: number, words: Partial<AliveFields> = {}): LoneGossip {
  const lone = new LoneGossip(quiet)
  for (let i = 0; i < count; i++) lone.receive(peer(i, words))
  lone.advance(10_000)
  lone.newEvents()
  lone.toDetector.length = 0
  return lone
}

const peer = (i: number, words: Partial<AliveFields> = {}) =>
  alive({ incarnation: PEER, name: `p${i}`, address: [127, 0, 0, 10 + i], port: 7000 + i, ...words })

/** The incarnation of a member that the detector last received. */
const told = (lone: LoneGossip, name: string) => lone.peers.find((line) => line.startsWith(`${name} `))

test('ignores alive messages about itself after leave()', () => {
  const lone = withPeers(1)
  lone.command({ type: 'leave' })
  lone.advance(10_000)
  lone.toDetector.length = 0
  lone.receive(alive({ incarnation: 50, name: 'self', address: [127, 0, 0, 1] }))
  lone.advance(1_000)
  assert.equal(lone.gossiped.size, 0)
})

test('refuses empty ranges of protocol versions', () => {
  const lone = new LoneGossip(quiet)
  for (const [pmin, pmax] of [
    [0, 5],
    [1, 0],
    [4, 3],
  ])
    lone.receive(alive({ incarnation: 1, name: 'peer', versions: Uint8Array.of(pmin, pmax, 2, 2, 5, 5) }))
  assert.deepEqual([lone.stats()['drop.alive-versions'], lone.stats().members], [3, 1])
})

test('replaces port 0 with its own bind port', () => {
  const lone = withPeers(1)
  lone.receive(alive({ incarnation: 1, name: 'portless', address: [127, 0, 0, 50], port: 0 }))
  lone.advance(1_000)
  assert.ok(
    lone.hasGossiped(alive({ incarnation: 1, name: 'portless', address: [127, 0, 0, 50], port: 7946 })),
  )
})

test('refutes an alive message with its incarnation and other tags', () => {
  const own = { incarnation: 1, name: 'self', address: [127, 0, 0, 1], meta: Uint8Array.of(255, 0x80) }
  const lone = withPeers(1)
  lone.receive(alive(own))
  lone.advance(1_000)
  assert.equal(lone.gossiped.size, 0)
  lone.receive(alive({ ...own, meta: utf8('stolen') }))
  lone.advance(1_000)
  assert.ok(lone.hasGossiped(alive({ ...own, incarnation: 2 })))
  lone.receive(alive({ ...own, incarnation: 2, versions: Uint8Array.of(1, 5, 2, 2, 5, 4) }))
  lone.advance(1_000)
  assert.ok(lone.hasGossiped(alive({ ...own, incarnation: 3 })))
})

test('passes changed versions on, and reports them as an update', () => {
  const lone = withPeers(1)
  const news = peer(0, { incarnation: PEER + 1, versions: Uint8Array.of(1, 5, 2, 2, 5, 4) })
  lone.receive(news)
  lone.advance(1_000)
  assert.deepEqual(lone.newEvents(), ['update p0 alive'])
  assert.ok(lone.hasGossiped(news))
})

test('passes a confirmation on once for each accuser', () => {
  const lone = withPeers(5)
  lone.receive(suspect('p0', PEER, 'p1'), suspect('p0', PEER + 3, 'p2'))
  lone.advance(1_000)
  assert.ok(lone.hasGossiped(suspect('p0', PEER + 3, 'p2')))
  assert.equal(told(lone, 'p0'), `p0 suspect ${PEER}`)
  lone.toDetector.length = 0
  lone.receive(suspect('p0', PEER, 'p2'), suspect('p0', PEER, 'p1'))
  lone.advance(1_000)
  const words = [suspect('p0', PEER, 'p2'), suspect('p0', PEER, 'p1')]
  assert.deepEqual(
    words.map((word) => lone.hasGossiped(word)),
    [false, false],
  )
})

test('does not suspect dead or left members', () => {
  const lone = withPeers(3)
  lone.receive(dead('p0', PEER, 'p2'), dead('p1', PEER, 'p1'))
  lone.newEvents()
  lone.receive(suspect('p0', PEER + 1, 'p2'), suspect('p1', PEER + 1, 'p2'))
  assert.deepEqual(lone.newEvents(), [])
  assert.equal(lone.stats().suspicions, 0)
})

test('ends the suspicion of a member that is declared dead', () => {
  const lone = withPeers(3)
  lone.receive(suspect('p0', PEER, 'p1'))
  assert.equal(lone.stats().suspicions, 1)
  lone.receive(dead('p0', PEER, 'p1'))
  assert.equal(lone.stats().suspicions, 0)
  const failed = lone.newEvents()
  lone.receive(dead('p0', PEER + 7, 'p0'))
  lone.advance(1_000)
  assert.deepEqual([failed, lone.newEvents()], [['failed p0 failed'], []])
  // One above the incarnation of the first death is enough to return.
  lone.receive(peer(0, { incarnation: PEER + 1 }))
  assert.deepEqual(lone.newEvents(), ['join p0 alive'])
})

test('refutes a leave in its own name while it is alive', () => {
  const lone = withPeers(1)
  lone.receive(dead('self', 4, 'self'))
  lone.advance(1_000)
  const words = { incarnation: 5, name: 'self', address: [127, 0, 0, 1], meta: Uint8Array.of(255, 0x80) }
  assert.ok(lone.hasGossiped(alive(words)))
  assert.equal(lone.stats().members, 2)
})

for (const [accused, answered] of [
  [1, 2],
  [2, 3],
  [100, 101],
]) {
  test(`answers a suspicion at incarnation ${accused} with ${answered}`, () => {
    const lone = withPeers(1)
    lone.receive(suspect('self', accused, 'p0'))
    lone.advance(1_000)
    const words = { name: 'self', address: [127, 0, 0, 1], meta: Uint8Array.of(255, 0x80) }
    assert.ok(lone.hasGossiped(alive({ incarnation: answered, ...words })))
    assert.equal(lone.toDetector.filter(({ type }) => type === 'refuted').length, 1)
  })
}

interface Sent {
  port: number
  crc: string
  bytes: Uint8Array
}

function sent(lone: LoneGossip): Sent[] {
  const all: Sent[] = []
  for (const mail of lone.toDetector.splice(0)) {
    if (mail.type !== 'send') continue
    eachOutgoing(mail.bytes, (message, _ip, port, crc) => all.push({ port, crc, bytes: message.slice() }))
  }
  return all
}

const ports = (packets: readonly Sent[]) => new Set(packets.map(({ port }) => port))

test('gossips to alive, suspect and newly dead members only', () => {
  const lone = withPeers(4)
  lone.receive(suspect('p1', PEER, 'p0'), dead('p2', PEER, 'p0'), dead('p3', PEER, 'p3'))
  lone.advance(2_000)
  // A left member is told so by a correction, not by gossip. So a false leave is refuted at once.
  const farewell = hex(dead('p3', PEER, 'p3'))
  const soon = ports(sent(lone).filter(({ port, bytes }) => port !== 7003 || hex(bytes) !== farewell))
  assert.deepEqual([...soon].sort(), [7000, 7001, 7002])
  // Later than gossipToTheDeadTime of 30 s, with a live member left to gossip to.
  lone.advance(32_000)
  lone.toDetector.length = 0
  for (let i = 0; i < 5; i++) {
    lone.receive(peer(9 + i))
    lone.advance(1_000)
  }
  const later = ports(sent(lone))
  for (const gone of [7002, 7003, 7946]) assert.ok(!later.has(gone), `${gone} was gossiped to`)
})

test('gossips to at most gossipNodes members at a time', () => {
  const lone = withPeers(20)
  lone.receive(peer(0, { incarnation: PEER + 1 }))
  lone.advance(200)
  const packets = sent(lone).filter(({ bytes }) => bytes.length > 0)
  assert.ok(packets.length >= 1 && packets.length <= 3, `${packets.length} packets`)
  assert.equal(ports(packets).size, packets.length)
})

test('sends one message bare, and several as one compound', () => {
  const lone = new LoneGossip(quiet)
  lone.receive(peer(0, { versions: Uint8Array.of(1, 4, 2, 2, 5, 5) }), peer(1))
  lone.advance(10_000)
  lone.toDetector.length = 0
  const one = peer(1, { incarnation: PEER + 1 })
  lone.receive(one)
  lone.advance(200)
  const bare = sent(lone)
  assert.ok(bare.length > 0)
  for (const { bytes } of bare) assert.equal(hex(bytes), hex(one))
  lone.advance(10_000)
  lone.toDetector.length = 0
  lone.receive(
    peer(0, { incarnation: PEER + 2, versions: Uint8Array.of(1, 4, 2, 2, 5, 5) }),
    peer(1, { incarnation: PEER + 2 }),
  )
  lone.advance(200)
  const several = sent(lone)
  assert.ok(several.length > 0)
  for (const { bytes } of several) assert.deepEqual([bytes[0], bytes[1]], [MESSAGE.compound, 2])
  const crc = (packets: readonly Sent[]) => new Set(packets.map(({ port, crc: kind }) => `${port} ${kind}`))
  const kinds = crc([...bare, ...several])
  for (const kind of kinds) assert.ok(kind === '7000 plain' || kind === '7001 crc', kind)
  assert.equal(VERSIONS[1], 5)
})

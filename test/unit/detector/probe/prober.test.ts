/** All ways in which a probe can go, in virtual time with the default options. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { writeSuspect } from '../../../../src/wire/messages/claim.ts'
import { writeAck, writeNack } from '../../../../src/wire/messages/pings.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import { utf8 } from '../../../support/text.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }

/** A detector during a probe of its only peer. */
function probing(options = {}, peers = 1) {
  const lone = new LoneDetector(options)
  lone.peers(peers)
  const [{ to, seqNo, ping }] = lone.nextProbe()
  return { lone, seqNo, to, ping }
}

test('sends a ping with the address for the ack', () => {
  const { lone, seqNo, to, ping } = probing()
  assert.equal(to, '10.0.0.1:7946')
  assert.deepEqual(
    [ping?.node, ping?.sourceIp, ping?.sourcePort, ping?.sourceNode].map((part) =>
      part instanceof Uint8Array ? String.fromCharCode(...part) : part,
    ),
    ['p1', '10.0.0.99', 7946, 'self'],
  )
  lone.advance(100)
  lone.receive(writeAck(seqNo, null))
  lone.advance(800)
  assert.deepEqual(lone.sent(), [])
  assert.deepEqual(lone.failed, [])
  assert.equal(lone.health, 0)
})

test('asks relays and pings over TCP when no ack comes', () => {
  const { lone, seqNo, to } = probing({}, 5)
  lone.advance(510)
  const asked = lone.sent().filter(({ type }) => type === MESSAGE.indirectPing)
  assert.equal(asked.length, 3)
  for (const { indirect, to: relay } of asked) {
    assert.notEqual(relay, to)
    assert.deepEqual(
      [indirect?.seqNo, indirect?.nack, `${indirect?.targetIp}:${indirect?.port}`],
      [seqNo, true, to],
    )
  }
  assert.deepEqual(lone.dialled, [{ seqNo, to }])
  lone.receive(writeAck(seqNo, null), '10.0.0.5')
  lone.advance(600)
  assert.deepEqual(lone.failed.length, 0)
  assert.ok(lone.closed.includes(seqNo), 'the stream is given up')
  assert.equal(lone.stats()['probe.acked-relayed'], 1)
})

test('accepts a late ack before the end of the probe', () => {
  const { lone, seqNo } = probing()
  lone.advance(900)
  lone.receive(writeAck(seqNo, null))
  lone.advance(600)
  assert.deepEqual(lone.failed, [])
})

test('accepts an answer over TCP', () => {
  const { lone, seqNo } = probing()
  lone.advance(510)
  lone.mail({ type: 'ping-stream-data', seqNo, bytes: writeStream(writeAck(seqNo, null), FRAMING) })
  lone.advance(600)
  assert.deepEqual(lone.failed, [])
  assert.equal(lone.stats()['probe.acked-stream'], 1)
})

test('refuses an answer over TCP with another number', () => {
  for (const bytes of [
    writeStream(writeAck(1, null), FRAMING),
    Uint8Array.of(13, 129),
    Uint8Array.of(255, 1, 2),
  ]) {
    const { lone, seqNo } = probing()
    lone.advance(510)
    lone.mail({ type: 'ping-stream-data', seqNo, bytes })
    lone.advance(600)
    assert.equal(lone.failed.length, 1)
  }
})

test('reports a peer that does not answer', () => {
  const { lone } = probing()
  lone.advance(1_010)
  assert.deepEqual(lone.failed, [{ type: 'probe-failed', row: 1, instance: 1, incarnation: 5 }])
  assert.equal(lone.health, 1)
})

test('adds each missing nack to the health score', () => {
  for (const nacks of [3, 1, 0]) {
    const { lone, seqNo } = probing({ tcpFallbackPings: false }, 5)
    lone.advance(510)
    for (let i = 0; i < nacks; i++) lone.receive(writeNack(seqNo), `10.0.0.${i + 2}`)
    lone.advance(500)
    assert.equal(lone.failed.length, 1)
    assert.equal(lone.health, 3 - nacks)
    assert.equal(lone.dialled.length, 0, 'TCP pings are off')
  }
})

test('sends no TCP ping to members in tcpFallbackExcept', () => {
  const lone = new LoneDetector({ tcpFallbackExcept: ['p1', 'não'] })
  lone.peers(2)
  lone.advance(20_000)
  assert.ok(lone.dialled.length > 0)
  assert.ok(lone.dialled.every(({ to }) => to === '10.0.0.2:7946'))
})

test('waits longer for an answer with a poor health score', () => {
  const lone = new LoneDetector()
  for (let i = 0; i < 20; i++) lone.mail({ type: 'refuted' })
  assert.equal(lone.health, 7)
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.advance(7_000)
  assert.deepEqual(lone.failed, [], 'eight intervals to answer')
  lone.receive(writeAck(seqNo, null))
  assert.equal(lone.health, 6)
  assert.ok(lone.stats()['memberlist.degraded.probe'] > 0)
})

test('ends a longer wait with the nack of a relay, which it asks again next time', () => {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  for (let i = 0; i < 20; i++) lone.mail({ type: 'refuted' })
  lone.peers(9)
  const relaysOf = () => lone.sent().flatMap(({ type, to }) => (type === MESSAGE.indirectPing ? [to] : []))
  const probe = () => {
    // What comes first may belong to a probe that began before.
    let [{ type, seqNo, to }] = lone.nextProbe()
    while (type !== MESSAGE.ping) [{ type, seqNo, to }] = lone.nextProbe()
    lone.advance(510)
    return { seqNo, to, relays: relaysOf() }
  }
  const first = probe()
  const [relay] = first.relays
  lone.advance(490)
  lone.receive(writeNack(first.seqNo), '10.9.9.9')
  lone.advance(200)
  assert.deepEqual(lone.failed, [], 'a nack of somebody who was not asked says nothing')
  lone.receive(writeNack(first.seqNo), relay.split(':')[0])
  lone.advance(90)
  assert.deepEqual(lone.failed, [])
  lone.advance(30)
  assert.equal(lone.failed.length, 1)
  for (let i = 0; i < 5; i++) {
    const { seqNo, to, relays } = probe()
    if (to === relay) {
      lone.receive(writeAck(seqNo, null), to.split(':')[0])
      continue
    }
    assert.ok(relays.includes(relay))
    lone.receive(writeNack(seqNo), relay.split(':')[0])
    lone.advance(600)
  }
})

test('asks each peer only for what its protocol has', () => {
  const lone = new LoneDetector()
  lone.peer(1, 'alive', { protocolMax: 2 })
  lone.peer(2, 'alive', { protocolMax: 3 })
  let [probe] = lone.nextProbe()
  while (probe.to !== '10.0.0.1:7946') {
    lone.receive(writeAck(probe.seqNo, null), '10.0.0.2')
    ;[probe] = lone.nextProbe()
  }
  lone.advance(510)
  const [ask] = lone.sent()
  assert.deepEqual([ask.to, ask.indirect?.nack], ['10.0.0.2:7946', false], 'below 4 nobody sends nacks')
  assert.ok(
    !lone.dialled.some((dial) => dial.to === '10.0.0.1:7946'),
    'below 3 nobody reads pings on streams',
  )
})

test('asks relays at once when the ping cannot be sent', () => {
  const { lone, seqNo } = probing({}, 4)
  lone.mail({ type: 'refuted' })
  lone.mail({ type: 'unsent', seqNo })
  assert.equal(lone.sent().filter(({ type }) => type === MESSAGE.indirectPing).length, 3)
  lone.receive(writeAck(seqNo, null), '10.0.0.4')
  assert.equal(lone.health, 1)
})

test('sends the suspicion with the ping to a suspect', () => {
  const lone = new LoneDetector()
  lone.peer(1, 'suspect', { incarnation: 9 })
  lone.advance(999)
  lone.piggyback([Uint8Array.of(8, 1, 2, 3)])
  const writer = new Writer()
  writeSuspect(writer, MESSAGE.suspect, { incarnation: 9, name: utf8('p1'), from: utf8('self') })
  const heard = lone.nextProbe()
  assert.deepEqual(
    heard.map(({ type }) => type),
    [MESSAGE.ping, MESSAGE.suspect],
  )
})

test('reports no peer before the socket was read once more', () => {
  const { lone, seqNo } = probing({ tcpFallbackPings: false })
  lone.advance(510)
  // The thread was busy until after the end of the probe. The ack waits in the socket.
  lone.now += 700
  lone.detector.wake(lone.now)
  assert.deepEqual(lone.failed, [])
  assert.ok(lone.detector.wakeAt <= lone.now, 'it wants to go on at once')
  lone.receive(writeAck(seqNo, null))
  lone.detector.wake(lone.now)
  lone.advance(500)
  assert.deepEqual(lone.failed, [])
})

test('reports no peer after the process was stopped', () => {
  const { lone } = probing({}, 3)
  lone.advance(510)
  lone.now += 30_000
  lone.detector.wake(lone.now)
  lone.detector.wake(lone.now)
  lone.advance(900)
  assert.deepEqual(lone.failed, [])
  assert.equal(lone.health, 1)
  assert.equal(lone.stats()['detector.paused'], 1)
})

test('ends the probe of a peer that is gone', () => {
  const { lone } = probing()
  lone.peer(1, 'gone')
  lone.advance(10_000)
  assert.deepEqual(lone.failed, [])
  assert.deepEqual(lone.sent(), [])
})

test('ignores updates about an earlier member of a row', () => {
  const lone = new LoneDetector()
  lone.peer(1, 'alive', { instance: 2 })
  lone.peer(1, 'gone', { instance: 1 })
  assert.equal(lone.stats()['ring.peers'], 1)
})

test('probes each peer once per round, in changing order', () => {
  const lone = new LoneDetector()
  lone.peers(12)
  const rounds: string[][] = []
  for (let round = 0; round < 4; round++) {
    const order: string[] = []
    while (order.length < 12) {
      const [{ to, seqNo }] = lone.nextProbe()
      lone.receive(writeAck(seqNo, null), to.split(':')[0])
      order.push(to)
    }
    rounds.push(order)
  }
  for (const order of rounds) assert.equal(new Set(order).size, 12)
  assert.ok(new Set(rounds.map(String)).size > 1)
})

test('accepts an ack from an unknown address with a warning', () => {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  lone.peers(2)
  const [{ seqNo, to }] = lone.nextProbe()
  lone.advance(600)
  const relay = to.startsWith('10.0.0.1:') ? '10.0.0.2' : '10.0.0.1'
  lone.receive(writeAck(seqNo, null), relay)
  assert.equal(lone.stats()['ack.unexpected-source'], undefined)
  assert.equal(lone.stats()['paths.impaired'], 1)
  const [next] = lone.nextProbe()
  lone.receive(writeAck(next.seqNo, null), '10.9.9.9')
  assert.equal(lone.stats()['ack.unexpected-source'], 1)
  assert.match(lone.logged.join('\n'), /10\.9\.9\.9/)
  assert.deepEqual(lone.failed, [])
})

test('does not warn about an ack in the other IP family', () => {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  lone.peers(1)
  lone.receive(writeAck(lone.nextProbe()[0].seqNo, null), 'fd00::7')
  assert.deepEqual(lone.logged, [])
})

// A host with temporary addresses (RFC 8981) sends from them, although it advertises a stable one.
test("does not warn about an ack from the peer's IPv6 network", () => {
  const lone = new LoneDetector({ tcpFallbackPings: false })
  lone.peer(1, 'alive', { address: Uint8Array.from(Buffer.from('fd000000000000010000000000000007', 'hex')) })
  lone.receive(writeAck(lone.nextProbe()[0].seqNo, null), 'fd00:0:0:1:aaaa:bbbb:cccc:dddd')
  assert.deepEqual(lone.logged, [])
  lone.receive(writeAck(lone.nextProbe()[0].seqNo, null), 'fd00:0:0:2::7')
  assert.match(lone.logged.join('\n'), /came from \[fd00:0:0:2::7\]:7946/)
})

test('switches off suspicions in pings and the health score', () => {
  const lone = new LoneDetector({ buddy: false, awarenessMaxMultiplier: 1, tcpFallbackPings: false })
  lone.peers(1, 'suspect')
  assert.deepEqual(
    lone.nextProbe().map(({ type }) => type),
    [MESSAGE.ping],
  )
  lone.advance(2_000)
  for (let i = 0; i < 5; i++) lone.mail({ type: 'refuted' })
  assert.equal(lone.health, 0)
})

for (const [profile, interval, timeout, relays] of [
  ['lan', 1_000, 500, 3],
  ['wan', 5_000, 3_000, 3],
  ['local', 1_000, 200, 1],
] as const) {
  test(`probes with the times of the profile ${profile}`, () => {
    const lone = new LoneDetector({ profile, tcpFallbackPings: false })
    lone.peers(6)
    const askedAt = () => {
      const [{ seqNo }] = lone.nextProbe()
      return seqNo
    }
    const first = askedAt()
    lone.advance(timeout - 20)
    assert.deepEqual(lone.sent(), [])
    lone.advance(30)
    assert.deepEqual(
      lone.sent().map(({ type, seqNo }) => [type, seqNo]),
      Array.from({ length: relays }, () => [MESSAGE.indirectPing, first]),
    )
    for (let i = 1; i <= relays; i++) lone.receive(writeNack(first), `10.0.0.${i}`)
    lone.advance(interval - timeout - 30)
    assert.deepEqual(lone.failed, [])
    lone.advance(40)
    assert.equal(lone.failed.length, 1)
    assert.equal(lone.health, 0, 'all nacks came')
    const doubting = new LoneDetector({ profile, tcpFallbackPings: false })
    for (let i = 0; i < 2; i++) doubting.mail({ type: 'refuted' })
    doubting.peers(1)
    doubting.nextProbe()
    doubting.advance(3 * interval - 30)
    assert.deepEqual(doubting.failed, [], 'three intervals now')
    doubting.advance(60)
    assert.equal(doubting.failed.length, 1)
  })
}

test('counts a probe as degraded only while the health score is raised', () => {
  const lone = new LoneDetector()
  lone.peers(5)
  const degraded = () => lone.stats()['memberlist.degraded.probe'] ?? 0
  lone.nextProbe()
  assert.equal(degraded(), 0)
  lone.advance(1_500)
  assert.equal(degraded(), 1)
})

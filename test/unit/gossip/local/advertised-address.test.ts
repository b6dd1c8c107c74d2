/**
 * The advertised address, given by name or left to the system: resolved again while this node is
 * alone, and replaced in a cluster when it is gone.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachOutgoing } from '../../../../src/mail/message-batches.ts'
import { Counters } from '../../../../src/util/counters.ts'
import { PacketReader } from '../../../../src/wire/framing/packet.ts'
import { alive, dead, hex, LoneGossip, suspect, withoutStamp } from '../../../support/actors/gossip-alone.ts'

const NAMED = { advertise: 'me.example.org', rejoin: { seeds: ['127.0.0.9'] } }

test('resolves the address again at each rejoin while alone', () => {
  const lone = new LoneGossip(NAMED)
  assert.deepEqual(lone.advertised, ['127.0.0.1'])
  lone.advance(20_000)
  assert.equal(lone.advertised.length, 1, 'the first question is not answered yet')
  lone.gossip.receive({ type: 'advertised', ip: '' }, lone.now)
  lone.advance(40_000)
  assert.equal(lone.advertised.length, 2)
  lone.newEvents()
  lone.gossip.receive({ type: 'advertised', ip: '127.0.0.7' }, lone.now)
  assert.deepEqual(lone.newEvents(), ['update self alive', 'change self alive'])
  const told = lone.toDetector.flatMap((mail) => (mail.type === 'self' ? [mail.self.ip] : []))
  assert.deepEqual(told, ['127.0.0.7'])
  lone.advance(60_000)
  assert.equal(lone.advertised.at(-1), '127.0.0.7')
})

test('does not resolve the address again in a cluster', () => {
  const lone = new LoneGossip(NAMED)
  lone.receive(alive({ incarnation: 1, name: 'peer' }))
  lone.advance(120_000)
  lone.newEvents()
  lone.gossip.receive({ type: 'advertised', ip: '127.0.0.7' }, lone.now)
  assert.deepEqual(lone.newEvents(), [])
  assert.equal(lone.advertised.length, 1)
})

test('never resolves a literal or bound address', () => {
  for (const options of [{ advertise: '127.0.0.1' }, {}]) {
    const lone = new LoneGossip({ ...options, rejoin: { seeds: ['127.0.0.9'] } })
    lone.advance(120_000)
    assert.deepEqual(lone.advertised, [])
  }
})

test('ignores alive messages with its own old address', () => {
  const lone = new LoneGossip(NAMED)
  lone.gossip.receive({ type: 'advertised', ip: '127.0.0.7' }, lone.now)
  lone.receive(alive({ incarnation: 1, name: 'peer' }))
  lone.advance(10 * 60_000)
  lone.dialled.length = 0
  lone.receive(alive({ incarnation: 9, name: 'self', address: [127, 0, 0, 1] }))
  assert.deepEqual([lone.notices, lone.answerPings()], [[], []])
  assert.equal(lone.stats()['folkmoot.stale-address'], 1)
  lone.receive(suspect('self', 9, 'peer'))
  lone.advance(1_000)
  const versions = Uint8Array.of(1, 5, 2, 1, 5, 5)
  assert.ok(
    lone.hasGossiped(
      alive({
        incarnation: 10,
        name: 'self',
        address: [127, 0, 0, 7],
        meta: Uint8Array.of(255, 0x80),
        versions,
      }),
    ),
  )
  lone.receive(alive({ incarnation: 9, name: 'self', address: [127, 0, 0, 4] }))
  lone.answerPings(7946)
  assert.equal(lone.notices.length, 1, 'another place is a conflict as ever')
})

const PEER = { name: 'peer', port: 8001 }
const META = Uint8Array.of(255, 0x80)
/** The field `Node` with the name of this node. */
const ABOUT_US = Buffer.from('Node\u{a4}self', 'latin1').toString('hex')

/** Messages about this node, by incarnation and the last byte of the address. */
const aliveAt = (last: number, incarnation: number) =>
  hex(alive({ incarnation, name: 'self', address: [127, 0, 0, last], meta: META }))
const endedBySelf = (incarnation: number) => hex(dead('self', incarnation, 'self'))

function inPool(): LoneGossip {
  const lone = new LoneGossip(NAMED)
  lone.receive(alive({ incarnation: 1, ...PEER }))
  lone.advance(10_000)
  lone.sentTo(PEER.port)
  return lone
}

function change(lone: LoneGossip, goneFor: number | undefined): void {
  lone.gossip.receive(
    { type: 'address-changed', ip: '127.0.0.7', goneFor, boundIps: ['127.0.0.7'] },
    lone.now,
  )
}

/**
 * Messages about this node that the peer gets within this time, each once, in order of
 * their first appearance.
 */
function told(lone: LoneGossip, milliseconds: number): string[] {
  lone.advance(milliseconds)
  const messages = new Set<string>()
  const framing = { compression: true, label: new Uint8Array(0) }
  const packetReader = new PacketReader(framing, new Counters(), (_type, bytes, start, end) => {
    messages.add(hex(withoutStamp(bytes.subarray(start - 1, end))))
  })
  for (const mail of lone.toDetector.splice(0)) {
    if (mail.type !== 'send') continue
    eachOutgoing(mail.bytes, (message, _ip, port) => {
      if (port === PEER.port) packetReader.read(message)
    })
  }
  return [...messages].filter((message) => message.includes(ABOUT_US))
}

test('declares itself dead at the old address, then alive at the new one', () => {
  const lone = inPool()
  change(lone, 500)
  assert.deepEqual(told(lone, 900), [endedBySelf(1)])
  // A peer that did not believe it sends the old entry back. An answer would restore the
  // old address.
  lone.receive(dead('self', 1, 'self'), suspect('self', 4, 'peer'))
  assert.deepEqual(told(lone, 2_000), [aliveAt(7, 5)])
  assert.equal(lone.stats()['folkmoot.address-changed'], 1)
  lone.receive(suspect('self', 5, 'peer'))
  assert.ok(told(lone, 1_000).includes(aliveAt(7, 6)), 'from now on accusations are answered again')
})

test('declares itself alive at the old address first if it may be suspected', () => {
  const lone = inPool()
  change(lone, 8_000)
  assert.deepEqual(told(lone, 3_500), [aliveAt(1, 2), endedBySelf(2), aliveAt(7, 3)])
})

test('keeps its address in a cluster while it is still valid', () => {
  const lone = inPool()
  change(lone, undefined)
  assert.deepEqual(told(lone, 5_000), [])
})

test('dials failed members after an address change', () => {
  const lone = inPool()
  lone.receive(dead('peer', 1, 'other'))
  lone.dialled.length = 0
  change(lone, 8_000)
  lone.advance(1_500)
  assert.ok(lone.dialled.some(({ port }) => port === PEER.port))
  assert.equal(told(lone, 2_000).includes(aliveAt(7, 2)), false)
  lone.receive(alive({ incarnation: 2, ...PEER }))
  assert.deepEqual(told(lone, 3_500), [aliveAt(1, 2), endedBySelf(2), aliveAt(7, 3)])
})

test('tries seeds and failed members at once when an alone node has a network again', () => {
  for (const ip of ['127.0.0.7', '127.0.0.1']) {
    const lone = new LoneGossip({ bind: '0.0.0.0:7946', rejoin: { seeds: ['127.0.0.2:8002'] } })
    lone.receive(alive({ incarnation: 1, ...PEER }))
    lone.receive(dead('peer', 1, 'other'))
    const report = (boundIps: string[], current = '127.0.0.1') =>
      lone.gossip.receive({ type: 'address-changed', ip: current, goneFor: 10 * 60_000, boundIps }, lone.now)
    report([])
    for (let second = 0; second < 10 * 60; second++) {
      lone.advance(1_000)
      lone.answerPings()
    }
    report([ip], ip)
    lone.advance(50)
    assert.deepEqual(lone.answerPings().sort(), [PEER.port, 8002], ip)
  }
})

for (const [own, peer, status, found, expected] of [
  ['10.0.0.1', '10.0.0.2', 'failed', '127.0.0.1', '10.0.0.1'],
  ['10.0.0.1', '10.0.0.2', 'left', '127.0.0.1', '127.0.0.1'],
  ['10.0.0.1', '10.0.0.1', 'failed', '127.0.0.1', '127.0.0.1'],
  ['10.0.0.1', '127.0.0.1', 'failed', '127.0.0.1', '127.0.0.1'],
  ['10.0.0.1', '10.0.0.2', 'failed', '10.0.0.7', '10.0.0.7'],
  ['127.0.0.1', '10.0.0.2', 'failed', '127.0.0.7', '127.0.0.7'],
]) {
  test(`advertises ${expected} after ${own} if it finds ${found}, and its peer at ${peer} has ${status}`, () => {
    const lone = new LoneGossip({ bind: '0.0.0.0:7946' })
    lone.gossip.receive({ type: 'advertised', ip: own }, lone.now)
    lone.receive(alive({ incarnation: 1, ...PEER, address: peer.split('.').map(Number) }))
    lone.receive(dead('peer', 1, status === 'left' ? 'peer' : 'other'))
    lone.advance(10 * 60_000)
    lone.gossip.receive({ type: 'advertised', ip: found }, lone.now)
    assert.equal(lone.gossip.context.self.ip, expected)
  })
}

test('tells no unknown peer of a loopback address that only stands in', () => {
  const piggybacks = (bind: string, ip: string) => {
    const lone = new LoneGossip({ bind })
    lone.gossip.receive({ type: 'advertised', ip }, lone.now)
    lone.advance(1_000)
    return lone.toDetector.some(({ type }) => type === 'piggyback')
  }
  assert.equal(piggybacks('0.0.0.0:7946', '127.0.0.1'), false)
  assert.equal(piggybacks('0.0.0.0:7946', '10.0.0.1'), true)
  assert.equal(piggybacks('127.0.0.1:7946', '127.0.0.1'), true)
})

test('announces only the new address when no member lists this node', () => {
  const lone = inPool()
  lone.receive(dead('peer', 1, 'other'))
  lone.advance(10 * 60_000)
  lone.sentTo(PEER.port)
  change(lone, 8_000)
  lone.receive(alive({ incarnation: 2, ...PEER }))
  assert.deepEqual(told(lone, 2_000), [aliveAt(7, 2)])
})

test('announces only the new address after a long time without one', () => {
  const lone = inPool()
  change(lone, 5 * 60_000)
  assert.deepEqual(told(lone, 3_500), [aliveAt(7, 2)])
})

test('leaves during an address change', () => {
  const lone = inPool()
  change(lone, 500)
  lone.command({ type: 'leave' })
  const last = told(lone, 10_000).filter((message) => message === aliveAt(7, 2) || message === endedBySelf(2))
  assert.deepEqual(last, [aliveAt(7, 2), endedBySelf(2)])
})

test('shows a first peer the address of the family that they meet in', () => {
  const both = (peer: string) => {
    const lone = new LoneGossip({ bind: '[::]:7946' })
    const self = { name: 'self', ip: 'fd00::1', port: 7946, bindPort: 7946, otherIp: '10.0.0.1' }
    lone.gossip.receive({ type: 'address-changed', goneFor: undefined, boundIps: [], ...self }, lone.now)
    lone.toDetector.length = 0
    lone.gossip.receive({ type: 'stream-accepted', stream: 1, ip: peer, port: 4_000 }, lone.now)
    return lone.toDetector.flatMap((mail) => (mail.type === 'self' ? [mail.self.ip] : []))
  }
  assert.deepEqual([both('10.0.0.2'), both('fd00::2'), both('127.0.0.1')], [['10.0.0.1'], [], []])
})

test('keeps its address while a slow peer has its state, and no longer', () => {
  const lone = new LoneGossip({ bind: '[::]:7946' })
  const self = { name: 'self', ip: '10.0.0.1', port: 7946, bindPort: 7946, otherIp: 'fd00::1' }
  lone.gossip.receive({ type: 'address-changed', goneFor: undefined, boundIps: [], ...self }, lone.now)
  lone.command({ type: 'join', seeds: ['10.0.0.2'] })
  lone.gossip.receive({ type: 'stream-connected', stream: -1 }, lone.now)
  const newAddresses = (stream: number) => {
    lone.toDetector.length = 0
    lone.gossip.receive({ type: 'stream-accepted', stream, ip: 'fd00::3', port: 4_000 }, lone.now)
    return lone.toDetector.flatMap((mail) => (mail.type === 'self' ? [mail.self.ip] : []))
  }
  lone.advance(3_000)
  assert.deepEqual(newAddresses(1), [])
  lone.advance(20_000)
  assert.deepEqual(newAddresses(2), ['fd00::1'])
})

test('ignores a new address after it has left', () => {
  const lone = new LoneGossip({ bind: '0.0.0.0:7946' })
  lone.command({ type: 'leave' })
  lone.advance(10_000)
  lone.newEvents()
  lone.gossip.receive({ type: 'address-changed', ip: '127.0.0.7', goneFor: 600_000, boundIps: [] }, lone.now)
  assert.deepEqual(lone.newEvents(), [])
  assert.equal(lone.gossip.context.self.ip, '127.0.0.1')
})

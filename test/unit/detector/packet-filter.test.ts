/** The options `cidrsAllowed` and `requireNodeNames` for single packets. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DUPLICATE_BATCH_DELAY_MS } from '../../../src/detector/handoff-queue.ts'
import { eachMessage } from '../../../src/mail/message-batches.ts'
import { makeCompound } from '../../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import type { Body } from '../../../src/wire/messages/table-codec.ts'
import { encodeTree } from '../../../src/wire/trees/encode.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { alive, dead, suspect } from '../../support/actors/gossip-alone.ts'

/** The types of the messages that gossip got. */
function overheard(lone: LoneDetector): number[] {
  const types: number[] = []
  lone.advance(20)
  for (const mail of lone.toGossip) {
    if (mail.type === 'messages') eachMessage(mail.bytes, (bytes, start) => types.push(bytes[start]))
  }
  lone.toGossip.length = 0
  return types
}

const NEWS = alive({ incarnation: 1, name: 'peer', address: [10, 0, 0, 7] })
const ping = (fields: Body) => message('ping', { Node: 'self', SeqNo: 7, ...fields })
const relay = (fields: Body) =>
  message('indirectPing', {
    Nack: true,
    Node: 'p2',
    Port: 7946,
    SeqNo: 7,
    Target: Uint8Array.of(10, 0, 0, 2),
    ...fields,
  })

function message(name: 'ping' | 'indirectPing', fields: Body): Uint8Array {
  return encodeTree({ type: 'message', name, fields })
}

test('takes alive messages only from allowed networks', () => {
  const lone = new LoneDetector({ cidrsAllowed: ['10.0.0.0/8', 'fd00::/8'] })
  for (const [source, taken] of [
    ['10.0.0.1', true],
    ['11.0.0.1', false],
    ['10.255.255.255', true],
    ['fd00::7', true],
    ['fe80::1%eth0', false],
    ['::ffff:10.0.0.9', true],
    ['11.0.0.1', false],
    ['10.0.0.1', true],
  ] as const) {
    lone.receive(NEWS, source)
    lone.advance(DUPLICATE_BATCH_DELAY_MS)
    assert.deepEqual(overheard(lone), taken ? [MESSAGE.alive] : [], source)
  }
  assert.equal(lone.stats()['drop.alive-source'], 3)
  lone.receive(makeCompound([NEWS, suspect('peer', 1, 'x'), NEWS, dead('peer', 1, 'x')]), '11.0.0.1')
  assert.deepEqual(overheard(lone), [MESSAGE.suspect, MESSAGE.dead], 'the rest of the packet is heard')
  assert.equal(lone.stats()['drop.alive-source'], 5)
  lone.sent()
  lone.receive(ping({ SourceNode: 'x' }), '11.0.0.1')
  assert.deepEqual(
    lone.sent().map(({ to, type }) => [to, type]),
    [['11.0.0.1:7946', MESSAGE.ack]],
    'a foreigner still gets its acks, as in memberlist',
  )
})

test('takes alive messages from all networks by default', () => {
  const lone = new LoneDetector()
  lone.receive(NEWS, '11.0.0.1')
  assert.deepEqual(overheard(lone), [MESSAGE.alive])
})

test('sends nothing to nameless nodes with requireNodeNames', () => {
  const lone = new LoneDetector({ requireNodeNames: true })
  const nameless = [ping({}), ping({ SourceNode: '' }), relay({}), relay({ SourceNode: 'p1', Node: '' })]
  for (const packet of nameless) lone.receive(packet)
  lone.advance(600)
  const kinds = () => lone.sent().map(({ to, type }) => `${to} ${type}`)
  assert.deepEqual(kinds(), [], 'no ack, no ping, no nack')
  assert.equal(lone.stats()['drop.nameless'], nameless.length)
  lone.receive(ping({ SourceNode: 'p1' }))
  lone.receive(relay({ SourceNode: 'p1' }))
  assert.deepEqual(kinds(), [`10.0.0.1:7946 ${MESSAGE.ack}`, `10.0.0.2:7946 ${MESSAGE.ping}`])
})

test('answers nameless nodes by default', () => {
  const lone = new LoneDetector()
  for (const packet of [ping({}), relay({}), relay({ SourceNode: 'p1', Node: '' })]) lone.receive(packet)
  assert.deepEqual(
    lone.sent().map(({ type }) => type),
    [MESSAGE.ack, MESSAGE.ping, MESSAGE.ping],
  )
})

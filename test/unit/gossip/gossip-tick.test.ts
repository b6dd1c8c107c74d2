/** Rounds of gossip at the ticks and between them, as the actor plans them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eachMessage, eachOutgoing } from '../../../src/mail/message-batches.ts'
import { alive, dead, hex, LoneGossip, OLD_VERSIONS, suspect } from '../../support/actors/gossip-alone.ts'

const AT_ONCE = { extraGossipRounds: 200 }
const EVENT = { type: 'user-event', name: 'deploy', payload: null, coalesce: false } as const

test('waits for ticks while it is alone', () => {
  const lone = new LoneGossip(AT_ONCE)
  // Longer than a quarter of a packet, so that a round for it would be free.
  const payload = new Uint8Array(400)
  lone.gossip.receive({ type: 'command', id: 1, command: { ...EVENT, payload } }, lone.now)
  let wakes = 0
  while (lone.now < 2_000) {
    lone.now = Math.max(lone.now, Math.min(2_000, lone.gossip.wakeAt))
    lone.gossip.wake(lone.now)
    wakes += 1
  }
  assert.ok(wakes < 40, `${wakes} in 2 s`)
})

test('sends an event in the turn after it, and the last of its sends at a later tick', () => {
  const lone = new LoneGossip(AT_ONCE)
  // Too many for a fan-out, and Serf agents get no direct events.
  for (let i = 2; i < 40; i++)
    lone.receive(
      alive({ incarnation: 1, name: `peer-${i}`, address: [127, 0, 0, i], versions: OLD_VERSIONS }),
    )
  lone.advance(30_000)
  const from = lone.now
  lone.toDetector.length = 0
  lone.gossip.receive({ type: 'command', id: 1, command: EVENT }, from)
  const times: number[] = []
  while (lone.now < from + 1_000) {
    lone.now = Math.max(lone.now, Math.min(from + 1_000, lone.gossip.wakeAt))
    lone.gossip.wake(lone.now)
    for (const mail of lone.toDetector.splice(0))
      if (mail.type === 'send') eachOutgoing(mail.bytes, () => times.push(lone.now - from))
  }
  assert.deepEqual(times.slice(0, 6), [0, 0, 0, 0, 0, 0])
  assert.ok(times.length === 8 && times[6] >= 400 && times[7] <= 600, times.join())
})

/** How often a message was handed to the detector for piggybacking. */
function copiesOf(lone: LoneGossip, message: Uint8Array): number {
  let copies = 0
  for (const mail of lone.toDetector) {
    if (mail.type !== 'piggyback') continue
    eachMessage(mail.bytes, (bytes, start, end) => {
      if (hex(bytes.subarray(start, end)) === hex(message)) copies += 1
    })
  }
  return copies
}

test('hands the messages of each tick to the detector, for piggybacking', () => {
  const lone = new LoneGossip()
  const peer = alive({ incarnation: 1, name: 'peer' })
  lone.receive(peer)
  lone.advance(10_000)
  assert.equal(copiesOf(lone, peer), 4, 'one for each of its four sends')
})

test('piggybacks its refutation while it lists no other member, and keeps its sends', () => {
  const lone = new LoneGossip()
  lone.receive(suspect('self', 1, 'stranger'))
  const { members, self, broadcasts } = lone.gossip.context
  const refutation = broadcasts.membership.message(self.row)
  assert.ok(refutation !== undefined && members.incarnation.get(self.row) === 2)
  lone.advance(2_000)
  assert.equal(copiesOf(lone, refutation), 10)
  assert.equal(broadcasts.membership.bytesSentLess(1, 'first'), refutation.length)
})

test('sends a dead member only its own dead message', () => {
  for (const extraGossipRounds of [0, 200]) {
    const lone = new LoneGossip({ extraGossipRounds, pushPullInterval: 0, reconnectInterval: 0 })
    for (const i of [2, 3]) {
      lone.receive(
        alive({ incarnation: 1, name: `peer-${i}`, address: [127, 0, 0, i], versions: OLD_VERSIONS }),
      )
    }
    lone.advance(10_000)
    lone.toDetector.length = 0
    lone.receive(dead('peer-2', 1, 'peer-3'))
    // Its death leaves the queue long before the last event.
    for (let id = 1; id <= 20; id++) {
      lone.gossip.receive({ type: 'command', id, command: EVENT }, lone.now)
      lone.advance(500)
    }
    const heard = new Set<string>()
    let events = 0
    for (const mail of lone.toDetector) {
      if (mail.type !== 'send') continue
      eachOutgoing(mail.bytes, (message, ip) => {
        if (ip === '127.0.0.2') heard.add(hex(message))
        else events += 1
      })
    }
    assert.deepEqual([...heard], [hex(dead('peer-2', 1, 'peer-3')), hex(dead('peer-2', 1, 'self'))])
    assert.ok(events >= 20, `${events} packets to the living member`)
  }
})

/** The ticks with packets, of six in which one member after another joins a large cluster. */
function sendingTicks(lateMs: number): number {
  const lone = new LoneGossip({ profile: 'lan' })
  const arrive = (i: number) =>
    lone.receive(alive({ incarnation: 1, name: `peer-${i}`, address: [127, 0, 0, i] }))
  for (let i = 2; i < 40; i++) arrive(i)
  lone.advance(30_000)
  for (let i = 40; i < 60; i++) {
    arrive(i)
    lone.advance(200)
  }
  lone.wakeLate(lateMs)
  let ticks = 0
  for (let tick = -3; tick < 6; tick++) {
    lone.toDetector.length = 0
    arrive(70 + tick)
    lone.advance(200)
    if (tick >= 0 && lone.toDetector.some(({ type }) => type === 'piggyback')) ticks += 1
  }
  return ticks
}

for (const [state, lateMs] of [
  ['punctual', 0],
  ['late', 600],
] as const)
  test(`forwards the arrivals of a burst at each tick while it is ${state}`, () => {
    assert.equal(sendingTicks(lateMs), 6)
  })

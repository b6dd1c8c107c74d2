/**
 * How members end: forced leaves, prunes, reaping, tombstones and reconnects, as in
 * Serf.handlePrune, Serf.reap and Serf.reconnect.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { writeLeave } from '../../../../src/wire/messages/user-events.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import {
  alive,
  dead,
  hex,
  joinIntent,
  LoneGossip,
  leaveIntent,
} from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const PEER = alive({ incarnation: 1, name: 'peer' })
const OTHER = alive({ incarnation: 1, name: 'other', address: [127, 0, 0, 3] })
const HOUR = 3_600_000

function withPeer(options: ClusterOptions = {}): LoneGossip {
  const lone = new LoneGossip({ reconnectInterval: 0, pushPullInterval: 0, ...options })
  lone.receive(PEER)
  lone.newEvents()
  return lone
}

function prune(name: string, lamportTime: number): Uint8Array {
  const writer = new Writer()
  writer.byte(MESSAGE.user)
  writeLeave(writer, { lamportTime, name: utf8(name), prune: true })
  return writer.copy()
}

function forceLeave(lone: LoneGossip, name: string, afterwards: 'keep' | 'prune' = 'keep'): number {
  return lone.command({ type: 'force-leave', name, prune: afterwards === 'prune' })
}

/** The answer to a command: the value, or the code of the error. */
function answer(lone: LoneGossip, id: number): unknown {
  const outcome = lone.replies.get(id)
  if (outcome === undefined) return 'nothing yet'
  return outcome.ok ? outcome.value : outcome.error.code
}

test('broadcasts a leave intent for a failed member that is forced to leave', () => {
  const lone = withPeer()
  lone.receive(OTHER, dead('peer', 1, 'other'))
  lone.newEvents()
  const id = forceLeave(lone, 'peer')
  assert.deepEqual(lone.newEvents(), ['leave peer left'])
  assert.equal(answer(lone, id), 'nothing yet')
  lone.advance(5_000)
  assert.deepEqual(answer(lone, id), { status: 'left' })
  assert.ok(lone.hasGossiped(leaveIntent('peer', 1)))
})

test('refuses to force out unknown members or this node', () => {
  const lone = withPeer()
  assert.equal(answer(lone, forceLeave(lone, 'nobody')), 'ERR_UNKNOWN_MEMBER')
  assert.equal(answer(lone, forceLeave(lone, 'self')), 'ERR_INVALID_ARGUMENT')
  lone.advance(5_000)
  assert.equal(lone.hasGossiped(leaveIntent('nobody', 1)), false)
  assert.equal(lone.stats().member_time, 1)
})

test('resolves forceLeave() at once without other members', () => {
  const lone = withPeer()
  lone.receive(dead('peer', 1, 'peer'))
  const id = forceLeave(lone, 'peer', 'prune')
  assert.deepEqual(answer(lone, id), { status: 'erased' })
})

test('applies a forced leave even if its broadcast times out', () => {
  const lone = withPeer({ gossipInterval: 4_000, broadcastTimeout: 5_000, retransmitMult: 8 })
  lone.receive(OTHER, dead('peer', 1, 'other'))
  const id = forceLeave(lone, 'peer')
  lone.advance(5_000)
  assert.equal(answer(lone, id), 'ERR_BROADCAST_TIMEOUT')
  assert.ok(lone.events.includes('leave peer left'))
})

test('reports leave and reap for a failed member that is pruned', () => {
  const lone = withPeer()
  lone.receive(dead('peer', 1, 'other'), prune('peer', 5))
  assert.deepEqual(lone.newEvents(), ['failed peer failed', 'leave peer left', 'reap peer left'])
  const left = withPeer()
  left.receive(leaveIntent('peer', 5), dead('peer', 1, 'peer'), prune('peer', 6))
  const events = ['change peer leaving', 'leave peer left', 'change peer left', 'reap peer left']
  assert.deepEqual(left.newEvents(), events)
  assert.equal(left.stats().members, 1)
})

test('keeps a live member that is pruned', () => {
  const lone = withPeer()
  lone.receive(prune('peer', 5))
  assert.deepEqual(lone.newEvents(), ['change peer leaving'])
  lone.receive(OTHER)
  assert.deepEqual(lone.newEvents(), ['join other alive'], 'nothing waits for the prune')
  lone.advance(7_000)
  assert.deepEqual(lone.newEvents(), [])
  assert.equal(lone.stats()['folkmoot.prune.kept'], 1)
  lone.receive(joinIntent('peer', 6))
  assert.deepEqual(lone.newEvents(), ['change peer alive'])
})

test('erases a leaving member six seconds after its prune', () => {
  const lone = withPeer()
  lone.receive(leaveIntent('peer', 5), prune('peer', 6))
  lone.advance(1_000)
  lone.receive(dead('peer', 1, 'peer'))
  assert.deepEqual(lone.newEvents(), ['change peer leaving', 'change peer leaving', 'leave peer left'])
  lone.advance(6_000)
  assert.deepEqual(lone.newEvents(), ['reap peer left'])
})

test('keeps a member that refutes its prune', () => {
  const lone = withPeer()
  lone.receive(prune('peer', 5), joinIntent('peer', 6))
  lone.advance(7_000)
  assert.deepEqual(lone.newEvents(), ['change peer leaving', 'change peer alive'])
})

test('refutes a prune of this node like a leave', () => {
  const lone = withPeer()
  lone.receive(prune('self', 5))
  lone.advance(10_000)
  assert.deepEqual(lone.newEvents(), ['change self alive'], 'the time of its join alone')
  assert.ok(lone.hasGossiped(joinIntent('self', 6)))
  assert.equal(lone.hasGossiped(prune('self', 5)), false)
})

test('ignores late messages about a pruned member', () => {
  const lone = withPeer()
  lone.advance(5_000)
  lone.receive(joinIntent('peer', 4), dead('peer', 1, 'other'), prune('peer', 5))
  lone.advance(5_000)
  lone.newEvents()
  lone.toDetector.length = 0
  const late = [PEER, joinIntent('peer', 5), leaveIntent('peer', 5), prune('peer', 4), dead('peer', 1, 'x')]
  for (let round = 0; round < 3; round++) {
    lone.receive(...late)
    lone.advance(1_000)
  }
  assert.deepEqual(lone.newEvents(), [])
  // Only the sender of the late message gets an answer: the dead message about itself.
  assert.deepEqual([...lone.gossiped], [hex(dead('peer', 1, 'self'))])
})

test('keeps a tombstone for a member that memberlist had already forgotten', () => {
  const lone = withPeer()
  lone.receive(dead('peer', 1, 'other'))
  lone.advance(HOUR)
  assert.equal(lone.stats().listed, 1)
  lone.receive(prune('peer', 5), PEER)
  assert.deepEqual(lone.newEvents().slice(-2), ['leave peer left', 'reap peer left'])
  lone.advance(40_000)
  assert.equal(lone.stats().listed, 1, 'and it is no longer than the dead are gossiped to')
})

test('accepts a pruned member that starts again', () => {
  const lone = withPeer()
  lone.receive(dead('peer', 1, 'other'), prune('peer', 5))
  lone.newEvents()
  lone.receive(alive({ incarnation: 2, name: 'peer' }))
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
  const elsewhere = withPeer()
  elsewhere.receive(dead('peer', 1, 'other'), prune('peer', 5))
  elsewhere.newEvents()
  elsewhere.advance(HOUR)
  elsewhere.receive(alive({ incarnation: 1, name: 'peer', address: [127, 0, 0, 9] }))
  assert.deepEqual(elsewhere.newEvents(), ['join peer alive'])
})

test('reuses the rows of erased members', () => {
  const lone = withPeer({ reconnectTimeout: 1_000, tombstoneTimeout: 1_000, gossipToTheDeadTime: 1_000 })
  for (let i = 0; i < 500; i++) {
    const name = `guest-${i}`
    lone.receive(alive({ incarnation: 1, name, address: [127, 0, 1, i % 250] }), dead(name, 1, name))
    if (i % 50 === 49) lone.advance(60_000)
  }
  const events = lone.newEvents()
  assert.equal(events.filter((event) => event.startsWith('reap')).length, 500)
  const { listed, members, rows } = lone.stats()
  assert.deepEqual({ listed, members }, { listed: 2, members: 2 })
  assert.ok(rows < 120, `${rows} rows for at most 50 members at a time`)
})

test('reaps failed and left members after their own timeouts', () => {
  const lone = withPeer({ reconnectTimeout: 60_000, tombstoneTimeout: 120_000 })
  lone.receive(OTHER, dead('peer', 1, 'other'), dead('other', 1, 'other'))
  lone.newEvents()
  lone.advance(55_000)
  assert.deepEqual(lone.newEvents(), [])
  lone.advance(25_000)
  assert.deepEqual(lone.newEvents(), ['reap peer failed'])
  lone.advance(60_000)
  assert.deepEqual(lone.newEvents(), ['reap other left'])
})

test('reaps only left members older than the tombstone timeout', () => {
  const lone = withPeer({ tombstoneTimeout: 6_000, reapInterval: 10_000 })
  const guest = (name: string, host: number) => alive({ incarnation: 1, name, address: [127, 0, 2, host] })
  lone.receive(guest('ten', 1), guest('five', 2), guest('zero', 3))
  lone.receive(dead('ten', 1, 'ten'))
  lone.advance(5_000)
  lone.receive(dead('five', 1, 'five'))
  lone.advance(4_900)
  lone.receive(dead('zero', 1, 'zero'))
  lone.newEvents()
  lone.advance(100)
  assert.deepEqual(lone.newEvents(), ['reap ten left'])
  assert.equal(lone.stats().left, 2)
})

test('keeps a member whose timeout ends right now until the next reap', () => {
  const lone = withPeer({ tombstoneTimeout: 10_000, reapInterval: 1_000 })
  lone.advance(1_000 - lone.now)
  lone.receive(dead('peer', 1, 'peer'))
  const left = lone.newEvents()
  lone.advance(11_500 - lone.now)
  assert.deepEqual([...left, ...lone.newEvents()], ['leave peer left'])
  lone.advance(1_000)
  assert.deepEqual(lone.newEvents(), ['reap peer left'])
})

test('applies the timeout of the first reap rule that matches the tags', () => {
  const lone = withPeer({
    reconnectTimeout: HOUR,
    reapRules: [
      { tags: { class: 'job', keep: 'yes' }, after: HOUR },
      { tags: { class: 'job' }, after: 30_000 },
    ],
  })
  const tagged = (name: string, host: number, tags: Record<string, string>) =>
    alive({ incarnation: 1, name, address: [127, 0, 3, host], meta: encodeTags(tags, 5) })
  lone.receive(tagged('job', 1, { class: 'job' }), tagged('kept', 2, { class: 'job', keep: 'yes' }))
  lone.receive(tagged('db', 3, { class: 'db' }), tagged('gone', 4, { class: 'job' }))
  for (const name of ['job', 'kept', 'db']) lone.receive(dead(name, 1, 'peer'))
  lone.receive(dead('gone', 1, 'gone'))
  lone.newEvents()
  lone.advance(50_000)
  assert.deepEqual(lone.newEvents().sort(), ['reap gone left', 'reap job failed'])
})

test('counts a member as flapping when it returns within the flap timeout', () => {
  const lone = withPeer({ flapTimeout: 10_000 })
  lone.receive(dead('peer', 1, 'other'))
  lone.advance(9_000)
  lone.receive(alive({ incarnation: 2, name: 'peer' }))
  assert.equal(lone.stats()['serf.member.flap'], 1)
  lone.receive(dead('peer', 2, 'other'))
  lone.advance(11_000)
  lone.receive(alive({ incarnation: 3, name: 'peer' }))
  assert.equal(lone.stats()['serf.member.flap'], 1)
})

test('reconnects to failed members as often as their share of the cluster', () => {
  const lone = new LoneGossip({ pushPullInterval: 0, reconnectInterval: 30_000 })
  lone.receive(PEER, OTHER)
  lone.advance(10 * 60_000)
  assert.equal(lone.dialled.length, 0, 'no member failed')
  lone.receive(dead('peer', 1, 'other'))
  lone.advance(100 * 30_000)
  for (const { stream } of lone.dialled)
    lone.gossip.receive({ type: 'stream-closed', stream, error: 'no' }, lone.now)
  assert.ok(lone.dialled.every(({ ip }) => ip === '127.0.0.2'))
  const { 'folkmoot.reconnect.attempts': attempts } = lone.stats()
  // One of two members failed, so each tick dials it with a probability of one half.
  assert.ok(attempts > 30 && attempts < 70, `${attempts} attempts of 100`)
  assert.equal(lone.hasGossiped(joinIntent('self', 1)), false)
})

test('does not count left members in the reconnect probability', () => {
  const lone = new LoneGossip({ pushPullInterval: 0, reconnectInterval: 30_000 })
  const members = Array.from({ length: 8 }, (_, i) => `guest-${i}`)
  lone.receive(
    PEER,
    ...members.map((name, i) => alive({ incarnation: 1, name, address: [127, 0, 2, i + 1] })),
    ...members.map((name) => dead(name, 1, name)),
    dead('peer', 1, 'other'),
  )
  lone.advance(20 * 30_000)
  assert.equal(lone.stats()['folkmoot.reconnect.attempts'], 20)
})

test('stops reconnecting after leave()', () => {
  const lone = new LoneGossip({ pushPullInterval: 0, reconnectInterval: 30_000 })
  lone.receive(PEER, dead('peer', 1, 'other'))
  lone.command({ type: 'leave' })
  lone.advance(HOUR)
  assert.equal(lone.dialled.length, 0)
})

test('sends prunes in a burst, then one a second', () => {
  const lone = new LoneGossip({ reconnectInterval: 0, pushPullInterval: 0 })
  lone.receive(PEER)
  const names = Array.from({ length: 100 }, (_, i) => `gone-${i}`)
  for (const [i, name] of names.entries()) {
    lone.receive(alive({ incarnation: 1, name, address: [127, 0, 4, i] }), dead(name, 1, 'peer'))
  }
  lone.newEvents()
  const ids = names.map((name) => forceLeave(lone, name, 'prune'))
  assert.equal(lone.newEvents().filter((event) => event.startsWith('reap')).length, 64)
  lone.receive(OTHER)
  assert.deepEqual(lone.newEvents(), ['join other alive'])
  lone.advance(10_000)
  assert.equal(lone.newEvents().filter((event) => event.startsWith('reap')).length, 10)
  lone.advance(35_000)
  assert.deepEqual(
    ids.map((id) => answer(lone, id)),
    ids.map(() => ({ status: 'erased' })),
  )
  assert.equal(lone.stats().members, 3)
})

test('rejects invalid reap rules by name', () => {
  for (const rules of [{}, [1], [{ tags: {}, after: -1 }], [{ tags: { a: 1 }, after: 1 }], [{ after: 1 }]]) {
    assert.throws(() => new LoneGossip(Object.fromEntries([['reapRules', rules]])), /option reapRules/)
  }
})

test('treats prunes beyond 256 at once and 16 a second as plain leaves', () => {
  const lone = withPeer({ retransmitMult: 1 })
  const names = Array.from({ length: 300 }, (_, i) => `job-${i}`)
  for (const name of names) {
    lone.receive(alive({ incarnation: 1, name }), dead(name, 1, name))
  }
  lone.newEvents()
  lone.receive(...names.map((name, i) => prune(name, 10 + i)))
  const reaped = (events: string[]) => events.filter((event) => event.startsWith('reap')).length
  assert.equal(reaped(lone.newEvents()), 256)
  assert.equal(lone.stats()['drop.prune-rate'], 44)
  assert.equal(lone.logged.filter((line) => line.includes('prunes a second')).length, 1)
  assert.equal(lone.stats().left, 44, 'those are remembered as members that left')
  lone.advance(1_000)
  lone.receive(...names.slice(260).map((name, i) => prune(name, 1_000 + i)))
  assert.equal(reaped(lone.newEvents()), 16)
})

test('ends its own leave early when the only peer has left meanwhile', () => {
  const lone = withPeer()
  const id = lone.command({ type: 'leave' })
  lone.receive(leaveIntent('peer', 5), dead('peer', 1, 'peer'))
  lone.advance(1_000)
  assert.deepEqual(answer(lone, id), { told: 0 })
})

test('ends its own leave right after two broadcast timeouts and the delay, if the peer is silent', () => {
  const lone = withPeer({ broadcastTimeout: 450, leavePropagateDelay: 170 })
  const id = lone.command({ type: 'leave' })
  lone.advance(2 * 450 + 170 - 1)
  assert.equal(answer(lone, id), 'nothing yet')
  lone.advance(1)
  assert.deepEqual(answer(lone, id), { told: 0 })
})

/**
 * Member statuses and intents, as in Serf's handleNodeLeave, handleNodeLeaveIntent and
 * handleNodeJoinIntent.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queryMessage } from '../../../support/actors/dispatch-alone.ts'
import {
  alive,
  dead,
  joinIntent,
  LoneGossip,
  leaveIntent,
  userEvent,
} from '../../../support/actors/gossip-alone.ts'

const PEER = alive({ incarnation: 1, name: 'peer' })

function withPeer(): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(PEER)
  lone.newEvents()
  return lone
}

test('reports a death as a failure, or as a leave after a leave intent', () => {
  const lone = withPeer()
  lone.receive(leaveIntent('peer', 5))
  assert.deepEqual(lone.newEvents(), ['change peer leaving'])
  lone.receive(dead('peer', 1, 'peer'))
  assert.deepEqual(lone.newEvents(), ['leave peer left'])
  const other = withPeer()
  other.receive(dead('peer', 1, 'other'))
  assert.deepEqual(other.newEvents(), ['failed peer failed'])
  const missed = withPeer()
  missed.receive(dead('peer', 1, 'peer'))
  assert.deepEqual(
    missed.newEvents(),
    ['leave peer left'],
    'the intent was missed, its own dead message was not',
  )
})

test('turns a failure into a leave when a leave intent follows', () => {
  const lone = withPeer()
  lone.receive(dead('peer', 1, 'other'), leaveIntent('peer', 5))
  assert.deepEqual(lone.newEvents(), ['failed peer failed', 'leave peer left'])
})

test('makes a leaving member alive again by a newer join intent', () => {
  const lone = withPeer()
  lone.receive(leaveIntent('peer', 12), joinIntent('peer', 11))
  assert.deepEqual(lone.newEvents(), ['change peer leaving'])
  lone.receive(joinIntent('peer', 14))
  assert.deepEqual(lone.newEvents(), ['change peer alive'])
  assert.equal(lone.stats().member_time, 15)
})

test('prefers a join to a leave of the same Lamport time', () => {
  const [leave, join] = [leaveIntent('peer', 12), joinIntent('peer', 12)]
  for (const order of [
    [leave, join],
    [join, leave],
  ]) {
    const lone = withPeer()
    lone.receive(...order)
    assert.equal(lone.newEvents().at(-1), 'change peer alive')
    lone.advance(5_000)
    assert.ok(lone.hasGossiped(join))
    const unknown = new LoneGossip()
    unknown.receive(...order, PEER)
    assert.deepEqual(unknown.newEvents().at(-1), 'join peer alive')
  }
})

test('passes an intent on once', () => {
  const lone = withPeer()
  lone.advance(5_000)
  const leave = leaveIntent('peer', 10)
  lone.receive(leave)
  lone.advance(5_000)
  assert.ok(lone.hasGossiped(leave))
  lone.toDetector.length = 0
  lone.receive(leave)
  lone.advance(5_000)
  assert.equal(lone.hasGossiped(leave), false)
})

test('ignores intents older than the last one', () => {
  const lone = withPeer()
  lone.receive(joinIntent('peer', 12))
  lone.advance(5_000)
  lone.newEvents()
  lone.toDetector.length = 0
  lone.receive(leaveIntent('peer', 10), joinIntent('peer', 10))
  lone.advance(5_000)
  assert.equal(lone.gossiped.size, 0)
  assert.deepEqual(lone.events, [])
})

test('keeps intents about unknown members until they join', () => {
  const lone = new LoneGossip()
  lone.newEvents()
  lone.receive(joinIntent('peer', 5), leaveIntent('peer', 6), joinIntent('other', 5))
  assert.deepEqual(lone.newEvents(), [])
  lone.receive(PEER, alive({ incarnation: 1, name: 'other', address: [127, 0, 0, 3] }))
  assert.deepEqual(lone.newEvents(), ['join peer leaving', 'join other alive'])
})

test('keeps the newest intent about an unknown member', () => {
  const lone = new LoneGossip()
  lone.newEvents()
  lone.receive(joinIntent('peer', 4), leaveIntent('peer', 3), joinIntent('peer', 4))
  lone.receive(PEER)
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
})

test('forgets intents about members that never join', () => {
  const lone = new LoneGossip({ recentIntentTimeout: 10_000 })
  lone.newEvents()
  lone.receive(leaveIntent('peer', 6))
  lone.advance(16_000)
  lone.receive(PEER)
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
})

test('ignores intents about invalid names', () => {
  const lone = new LoneGossip()
  lone.receive(joinIntent('a'.repeat(1_025), 6), joinIntent('b'.repeat(1_024), 7))
  assert.equal(lone.stats().intent_queue, 1)
})

test('refutes a leave intent about itself', () => {
  const lone = withPeer()
  lone.advance(5_000)
  lone.toDetector.length = 0
  const leave = leaveIntent('self', 500)
  lone.receive(leave)
  lone.advance(1_000)
  assert.ok(lone.hasGossiped(joinIntent('self', 501)))
  assert.equal(lone.hasGossiped(leave), false)
  assert.equal(lone.stats().member_time, 502)
})

test('refutes a leave intent with the time of its own join', () => {
  const lone = withPeer()
  lone.receive(leaveIntent('self', 500))
  lone.advance(5_000)
  lone.toDetector.length = 0
  lone.receive(leaveIntent('self', 501))
  lone.advance(1_000)
  assert.ok(lone.hasGossiped(joinIntent('self', 502)))
})

// The time may be that of a leave intent that this node has missed.
test('answers a join intent about itself with an unknown time', () => {
  const lone = withPeer()
  lone.advance(5_000)
  lone.toDetector.length = 0
  lone.receive(joinIntent('self', 700))
  lone.advance(1_000)
  assert.ok(lone.hasGossiped(joinIntent('self', 701)))
  lone.toDetector.length = 0
  lone.advance(5_000)
  lone.receive(joinIntent('self', 701))
  lone.advance(1_000)
  assert.equal(lone.hasGossiped(joinIntent('self', 702)), false, 'its own intent changes nothing')
})

test('refuses Lamport times that would wrap or lose precision', () => {
  const lone = withPeer()
  lone.receive(leaveIntent('peer', Number.MAX_SAFE_INTEGER))
  assert.deepEqual(lone.events, [])
  assert.equal(lone.stats()['drop.intent'], 1)
  assert.equal(lone.stats().member_time, 1)
})

test('ignores the old leave of a member that returned', () => {
  const lone = withPeer()
  lone.receive(leaveIntent('peer', 50), dead('peer', 1, 'peer'))
  lone.newEvents()
  lone.receive(alive({ incarnation: 2, name: 'peer' }), leaveIntent('peer', 50))
  assert.deepEqual(lone.newEvents(), ['join peer alive'])
})

test('declares itself dead after the leave intent was sent', () => {
  const alone = new LoneGossip()
  const id = alone.command({ type: 'leave' })
  assert.deepEqual(alone.replies.get(id), { ok: true, value: { told: 0 }, after: 3 })
  assert.deepEqual(alone.events, ['join self alive', 'change self leaving', 'leave self left'])

  const lone = withPeer()
  const leave = lone.command({ type: 'leave' })
  lone.advance(999)
  assert.equal(lone.replies.has(leave), false)
  // The detector sends the intent to the peers itself, and reports which of them acknowledged it.
  const leaving = lone.toDetector.find((mail) => mail.type === 'leaving')
  assert.deepEqual(leaving, { type: 'leaving', messages: [leaveIntent('self', 1)], isNews: false })
  lone.gossip.receive({ type: 'leave-acked', count: 1, awaited: 0 }, lone.now)
  lone.advance(5_000)
  const outcome = lone.replies.get(leave)
  assert.deepEqual(outcome?.ok && outcome.value, { told: 1 })
  assert.ok(lone.hasGossiped(leaveIntent('self', 1)))
  assert.ok(lone.hasGossiped(dead('self', 1, 'self')))
})

// A peer that has not received the leave would report a failure.
test('declares itself dead only when no ack of its leave is awaited', () => {
  const lone = withPeer()
  lone.command({ type: 'leave' })
  lone.gossip.receive({ type: 'leave-acked', count: 0, awaited: 1 }, lone.now)
  lone.advance(3_000)
  assert.ok(lone.hasGossiped(leaveIntent('self', 1)))
  assert.ok(!lone.hasGossiped(dead('self', 1, 'self')))
  lone.gossip.receive({ type: 'leave-acked', count: 1, awaited: 0 }, lone.now)
  lone.advance(1_000)
  assert.ok(lone.hasGossiped(dead('self', 1, 'self')))
})

test('stores the time of a leave before it answers leave()', () => {
  const lone = new LoneGossip({ snapshotPath: '/snapshot' })
  const id = lone.command({ type: 'leave' })
  while (!lone.replies.has(id)) lone.gossip.wake(lone.now)
  const told = lone.toDispatch.filter(({ type }) => type === 'leaving' || type === 'clock')
  assert.deepEqual(told, [{ type: 'leaving' }, { type: 'clock', memberTime: 2 }])
})

test('stores the member clock at most every half second', () => {
  const lone = new LoneGossip({ snapshotPath: '/snapshot' })
  const times = () =>
    lone.toDispatch.splice(0).flatMap((mail) => (mail.type === 'clock' ? [mail.memberTime] : []))
  lone.advance(600)
  assert.deepEqual(times(), [1])
  lone.receive(joinIntent('peer', 7))
  lone.advance(500)
  assert.deepEqual(times(), [8])
  lone.advance(2_000)
  assert.deepEqual(times(), [])
})

test('continues each clock after a restart', () => {
  const restored = { memberTime: 100, eventTime: 77, queryTime: 50, members: [] }
  const lone = new LoneGossip({}, undefined, restored)
  const { member_time, event_time, query_time } = lone.stats()
  assert.deepEqual([member_time, event_time, query_time], [101, 78, 51])
  lone.newEvents()
  lone.receive(userEvent('seen', 77), userEvent('new', 78))
  lone.receive(queryMessage({ lamportTime: 50, id: 1 }), queryMessage({ lamportTime: 51, id: 2 }))
  assert.deepEqual(
    lone.newEvents().map((event) => event.trim()),
    ['user new@78', 'query uptime@51'],
  )
})

test('resolves setTags() at once without other members', () => {
  const lone = new LoneGossip()
  const id = lone.command({ type: 'set-tags', tags: { role: 'web' } })
  lone.advance(10)
  assert.equal(lone.replies.get(id)?.ok, true)
})

test('finishes a leave whose broadcast times out', () => {
  const lone = withPeer()
  // No packet is ever sent when the only peer is dead for good, so the broadcast cannot finish.
  const leave = lone.command({ type: 'leave' })
  lone.receive(dead('peer', 1, 'other'))
  lone.advance(20_000)
  assert.equal(lone.replies.get(leave)?.ok, true)
})

test('does not refute its own death while it leaves', () => {
  const lone = withPeer()
  lone.command({ type: 'leave' })
  lone.gossip.receive({ type: 'leave-acked', count: 1, awaited: 0 }, lone.now)
  lone.advance(3_000)
  assert.ok(lone.newEvents().includes('leave self left'))
  lone.receive(dead('self', 1, 'peer'))
  assert.equal(lone.stats()['folkmoot.refuted'] ?? 0, 0)
})

test('reports the new time of an intent that changes no status', () => {
  const lone = new LoneGossip()
  lone.receive(alive({ incarnation: 1, name: 'peer' }))
  lone.newEvents()
  lone.receive(joinIntent('peer', 9))
  assert.deepEqual(lone.newEvents(), ['change peer alive'])
  lone.receive(joinIntent('peer', 9))
  assert.deepEqual(lone.newEvents(), [], 'one that is not newer changes nothing')
})

// An alive message with new tags would bring the member back.
test('rejects setTags() after leave()', () => {
  const lone = withPeer()
  lone.command({ type: 'leave' })
  lone.advance(20_000)
  const outcome = lone.replies.get(lone.command({ type: 'set-tags', tags: { role: 'db' } }))
  assert.equal(outcome?.ok, false)
  assert.equal(outcome?.ok === false && outcome.error.code, 'ERR_CLUSTER_LEFT')
})

test('reaps a failed member of the snapshot when the reconnect timeout has passed since the start', () => {
  const members = [{ name: 'peer', address: '127.0.0.2:7946', status: 'failed' as const }]
  const restored = { memberTime: 0, eventTime: 0, queryTime: 0, members }
  const lone = new LoneGossip({ reconnectTimeout: 60_000, reapInterval: 1_000 }, undefined, restored)
  lone.advance(59_000)
  assert.equal(lone.stats().failed, 1)
  lone.newEvents()
  lone.advance(3_000)
  assert.deepEqual(lone.newEvents(), ['reap peer failed'])
})

test('counts a flap only for a failed member that returns within flapTimeout', () => {
  const flapsAfter = (accuser: string, milliseconds: number) => {
    const lone = new LoneGossip({ flapTimeout: 5_000 })
    lone.receive(PEER)
    lone.receive(dead('peer', 1, accuser))
    lone.advance(milliseconds)
    lone.receive(alive({ incarnation: 2, name: 'peer' }))
    lone.answerMemberPings(7946)
    lone.answerPings(7946)
    assert.equal(lone.stats()['serf.member.join'], 3)
    return lone.stats()['serf.member.flap'] ?? 0
  }
  // A dead message from the member itself is a leave.
  assert.deepEqual(
    [flapsAfter('self', 4_000), flapsAfter('self', 6_000), flapsAfter('peer', 4_000)],
    [1, 0, 0],
  )
})

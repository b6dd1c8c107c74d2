/** Numbered user events arrive once and in sender order, and losses are reported in their place. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  answer,
  EventMember,
  inState,
  newest,
  numbered,
  sequence,
  watermarks,
} from '../../../support/actors/event-member.ts'
import { userEvent } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

test('delivers events in the order of their numbers, and each once', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1), numbered('b', 1))
  assert.deepEqual(member.heard(), ['a-1', 'b-1'])
  member.receive(numbered('a', 3), numbered('a', 4), numbered('a', 4), numbered('b', 2))
  assert.deepEqual(member.heard(), ['b-2'], 'a gap of one sender does not delay others')
  assert.equal(member.stats()['events.held'], 2)
  member.receive(numbered('a', 2))
  member.receive(numbered('a', 3), numbered('a', 2))
  assert.deepEqual(member.heard(), ['a-2', 'a-3', 'a-4'])
  assert.equal(member.stats()['events.held'], 0)
  assert.equal(member.stats()['serf.events'], 6)
})

test('tells equal events of two senders apart, and treats those of Serf agents as Serf does', () => {
  const member = new EventMember()
  const same = (sender: string, processNumber: number) =>
    userEvent('tick', 5, '', { source: utf8(sender), processNumber, seq: 1 })
  member.receive(same('a', 7), same('b', 9), same('a', 7))
  assert.deepEqual(member.heard(), ['tick', 'tick'])
  member.receive(userEvent('plain', 9), userEvent('plain', 9))
  member.receive(userEvent('earlier', 8))
  assert.deepEqual(member.heard(), ['plain', 'earlier'])
})

test('reports the events that the sender no longer keeps', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1), numbered('a', 7), numbered('a', 3))
  member.heard()
  member.receive(answer({ first: 6 }))
  assert.deepEqual(member.heard(), ['1 of a lost', 'a-3', '2 of a lost'])
  member.receive(answer({ first: 2, events: [numbered('a', 5), numbered('a', 6)] }))
  assert.deepEqual(member.heard(), ['a-6', 'a-7'])
})

test('gives up gaps for which nobody responds, and holds nothing afterwards', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1), numbered('a', 3), numbered('a', 5))
  member.advance(1_900)
  assert.deepEqual(member.heard(), ['a-1'])
  member.advance(100)
  assert.deepEqual(member.heard(), ['1 of a lost', 'a-3', '1 of a lost', 'a-5'])
  member.receive(numbered('a', 2))
  assert.deepEqual(member.heard(), [], 'it was reported as lost')
  assert.deepEqual([member.stats()['events.lost'], member.stats()['events.held']], [2, 0])
})

test('delivers the events of a new process after those of the previous one', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1), numbered('a', 3))
  member.heard()
  member.receive(numbered('a', 1, 8, 10))
  assert.deepEqual(member.heard(), [])
  member.receive(answer({ first: 0, events: [numbered('a', 2)] }))
  assert.deepEqual(member.heard(), ['a-2', 'a-3', 'a-1'])
  member.receive(numbered('a', 4))
  assert.deepEqual(member.heard(), ['1 of a lost'], 'it would be out of order')
  member.receive(numbered('a', 2, 8, 11))
  assert.deepEqual(member.heard(), ['a-2'])
})

test('waits for the previous process for 2.5 s at most', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1), numbered('a', 9))
  member.heard()
  member.receive(numbered('a', 1, 8, 10))
  for (const number of [2, 3, 4]) {
    member.advance(800)
    member.receive(answer({ first: 0, events: [numbered('a', number)] }))
  }
  assert.deepEqual(member.heard(), ['a-2', 'a-3', 'a-4'])
  member.advance(100)
  assert.deepEqual(member.heard(), ['4 of a lost', 'a-9', 'a-1'])
})

test('orders two processes by the ages of their events, whichever is learned of first', () => {
  const member = new EventMember()
  member.advance(20_000)
  member.receive(numbered('a', 1, 8, 1))
  member.merge({ sequences: [sequence('a', watermarks([1, 30_000], [2, 9_000]))] })
  member.receive(numbered('a', 2, 8, 2))
  assert.deepEqual(member.heard(), ['a-1'], 'the second event waits for the older process')
  member.receive(answer({ first: 0, poll: 1, watermarks: watermarks([2, 9_000]) }))
  member.receive(answer({ first: 0, events: [numbered('a', 2, 7, 50)] }))
  assert.deepEqual(member.heard(), ['a-2', 'a-2'])
})

test('reports a late event of a process after any later process has delivered one', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1))
  member.advance(10)
  member.receive(numbered('a', 1, 8, 10))
  member.receive(numbered('a', 2, 8, 11))
  member.advance(10)
  member.heard()
  member.merge({ sequences: [sequence('a', watermarks([1, 0]), 9)] })
  member.advance(10)
  member.receive(numbered('a', 1, 10, 30))
  member.advance(3_000)
  assert.deepEqual(member.heard(), ['1 of a lost', 'a-1'], 'nothing of the third process has arrived')
  member.receive(numbered('a', 3, 8, 12))
  assert.deepEqual(member.heard(), ['1 of a lost'])
})

test('puts a process that it learns of late between the two others', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1), numbered('a', 3))
  member.advance(200)
  member.heard()
  member.receive(numbered('a', 1, 9, 20))
  member.merge({ sequences: [sequence('a', watermarks([1, 100]), 8)] })
  member.receive(numbered('a', 1, 8, 10))
  assert.deepEqual(member.heard(), [], 'both wait for the first process')
  member.receive(answer({ first: 0, events: [numbered('a', 2)] }))
  assert.deepEqual(member.heard(), ['a-2', 'a-3', 'a-1', 'a-1'])
})

test('puts a process that it learns of late before the two others', () => {
  const member = new EventMember()
  member.advance(200)
  member.receive(numbered('a', 1, 8, 10), numbered('a', 3, 8, 12))
  member.advance(10)
  member.receive(numbered('a', 1, 9, 20))
  member.heard()
  member.merge({ sequences: [sequence('a', watermarks([1, 100]))] })
  member.receive(numbered('a', 1))
  assert.deepEqual(member.heard(), ['1 of a lost'], 'the second process has delivered an event')
  member.receive(numbered('a', 2, 8, 11))
  assert.deepEqual(member.heard(), ['a-2', 'a-3', 'a-1'])
})

test('does not wait long for a previous process whose start is unknown', () => {
  const member = new EventMember()
  member.receive(newest('b', 'a', 3))
  member.advance(10)
  member.receive(numbered('a', 1, 8, 10))
  for (let i = 0; i < 5; i++) {
    member.receive(answer({ first: 0, events: [userEvent('junk', 0).subarray(0, 3)] }))
    member.advance(510)
  }
  assert.deepEqual(member.heard(), ['a-1'])
})

test('delivers own events immediately, whatever is missing of an earlier process of this member', () => {
  for (const isOwnFirst of [true, false]) {
    const member = new EventMember()
    if (isOwnFirst) member.send()
    member.advance(10)
    member.receive(numbered('self', 1), numbered('self', 3))
    member.heard()
    member.send()
    assert.deepEqual(member.heard(), ['own'])
    assert.equal(member.gossip.events.order.latest.get('self'), member.gossip.events.order.own)
  }
})

test('does not report an event of a previous process that the application has from an agent', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1))
  member.merge({ events: [inState(userEvent('a-2', 2))] })
  assert.deepEqual(member.heard(), ['a-1'], 'the copy waits for the event itself')
  member.advance(5_000)
  member.receive(numbered('a', 1, 8, 10))
  member.receive(numbered('a', 2))
  assert.deepEqual(member.heard(), ['a-2', 'a-1'])
})

test('bounds the held events of each sequence and of all, but takes those that it requests', () => {
  const member = new EventMember()
  const held = () => member.stats()['events.held']
  const flood = (sender: string) => {
    member.receive(numbered(sender, 1))
    member.receive(...Array.from({ length: 8_200 }, (_, i) => numbered(sender, i + 1_000)))
  }
  flood('a')
  assert.equal(held(), 8_192)
  member.receive(numbered('a', 3))
  assert.equal(held(), 8_193)
  for (const sender of ['b', 'c', 'd']) flood(sender)
  member.receive(numbered('e', 5))
  assert.equal(held(), 32_768)
  member.heard()
  member.receive(numbered('d', 2))
  assert.deepEqual(member.heard(), ['d-2'])
})

test('forgets the sequence that was silent for longest, and delivers none of its events again', () => {
  const member = new EventMember({ options: { eventBuffer: 8 } })
  const { order } = member.gossip.events
  member.send()
  member.advance(10)
  member.receive(numbered('b', 1, 7, 2))
  member.advance(10)
  member.receive(numbered('a', 1, 7, 3), numbered('a', 3, 7, 4))
  member.advance(10)
  member.receive(numbered('b', 1, 8, 5), numbered('b', 2, 7, 6))
  member.advance(10)
  member.receive(...Array.from({ length: 4_092 }, (_, i) => numbered(`job-${i}`, 1, 100 + i, 7 + i)))
  member.heard()
  member.receive(numbered('c', 1, 9, 5_000))
  assert.deepEqual(member.heard(), ['1 of a lost', 'a-3', 'c-1'])
  assert.deepEqual([order.table.all.size, order.latest.has('a'), order.held], [4_096, false, 0])
  member.merge({ sequences: [sequence('a', watermarks([3, 20]))] })
  assert.equal(order.table.find(utf8('a'), 0, 1, 7), undefined, 'an old sequence replaces no other')
  member.receive(numbered('a', 4, 7, 5_001))
  member.receive(answer({ poll: 1, watermarks: watermarks([3, 20], [4, 0]) }))
  assert.deepEqual(member.heard(), ['a-4'])
  assert.ok(order.latest.has('b'), 'only the earlier process of b is forgotten')
  member.merge({
    sequences: [sequence('new', watermarks([1, 0]), 11), sequence('c', watermarks([2, 20]), 9)],
  })
  assert.ok(order.latest.has('new'))
  assert.equal(order.latest.get('c')?.newest, 2)
  assert.ok(order.table.all.has(order.own))
})

test('keeps a sequence whose process number a forgotten sequence shared', () => {
  const { table } = new EventMember().gossip.events.order
  const [a, b] = [table.add(utf8('a'), 7), table.add(utf8('b'), 7)]
  table.remove(a)
  assert.deepEqual([table.find(utf8('a'), 0, 1, 7), table.find(utf8('b'), 0, 1, 7)], [undefined, b])
})

test('reports every event that was dropped while dispatch was behind', () => {
  const member = new EventMember()
  member.dispatchBacklog = 100_000
  member.receive(numbered('a', 1), numbered('a', 2), numbered('a', 3), numbered('b', 1))
  member.dispatchBacklog = 0
  member.receive(numbered('a', 4))
  assert.deepEqual(member.heard(), ['3 of a lost', '1 of b lost', 'a-4'])
})

test('does not delay an event from the state of a Serf agent if this member is the only sender', () => {
  const member = new EventMember()
  member.send()
  member.heard()
  member.merge({ events: [inState(userEvent('of-agent', 50))] })
  assert.deepEqual(member.heard(), ['of-agent'])
})

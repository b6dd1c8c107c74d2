/** The state of a Serf agent has events without their sender. They must not break a sender's order. */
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

/** Event `n` of `a` has the Lamport time `10 × n`. */
const original = (seq: number) => numbered('a', seq, 7, 10 * seq)
const copy = (seq: number) => inState(userEvent(`a-${seq}`, 10 * seq))
const ofAgent = (lamportTime: number) => inState(userEvent(`agent@${lamportTime}`, lamportTime))

function afterFirstEvent(): EventMember {
  const member = new EventMember()
  member.receive(original(1))
  assert.deepEqual(member.heard(), ['a-1'])
  return member
}

test('holds a copy for as long as the repair of its sender lasts', () => {
  const member = afterFirstEvent()
  member.merge({ events: [ofAgent(5), ofAgent(25), copy(3)] })
  member.receive(newest('a', 'a', 3))
  member.advance(9_000)
  assert.deepEqual(member.heard(), ['agent@5'])
  member.receive(answer({ events: [original(2), original(3)] }))
  member.advance(10_000)
  assert.deepEqual(member.heard(), ['a-2', 'a-3', 'agent@25'])
})

for (const arrives of ['before', 'after'])
  test(`drops a copy that arrives ${arrives} its event is reported as lost`, () => {
    const member = afterFirstEvent()
    const state = { events: [ofAgent(10), copy(2), ofAgent(30), ofAgent(35)] }
    if (arrives === 'before') member.merge(state)
    member.receive(original(3), userEvent('plain', 40))
    member.advance(3_000)
    if (arrives === 'after') member.merge(state)
    member.advance(10_000)
    assert.deepEqual(member.heard(), ['plain', '1 of a lost', 'a-3', 'agent@10', 'agent@30', 'agent@35'])
  })

test('drops the copy of a last event that is reported as lost', () => {
  const member = afterFirstEvent()
  member.receive(newest('a', 'a', 2))
  member.merge({ events: [copy(2)] })
  member.advance(20_000)
  member.merge({ events: [ofAgent(21)] })
  member.advance(10_000)
  assert.deepEqual(member.heard(), ['1 of a lost', 'agent@21'])
})

test('delivers the original of a dropped copy, if it belongs to another sender', () => {
  const member = afterFirstEvent()
  member.merge({ events: [inState(userEvent('c-1', 20))] })
  member.receive(original(3))
  member.advance(10_000)
  member.receive(numbered('c', 1, 7, 20))
  assert.deepEqual(member.heard(), ['1 of a lost', 'a-3', 'c-1'])
})

test('drops the copy of an event that was skipped as old', () => {
  const member = new EventMember()
  member.merge({ sequences: [sequence('a', watermarks([2, 60_000]))] })
  member.receive(original(2), original(3))
  member.merge({ events: [copy(2)] })
  member.advance(10_000)
  assert.deepEqual(member.heard(), ['a-3'])
})

test('does not count the time for which it was starved toward the wait of a copy', () => {
  const member = afterFirstEvent()
  member.merge({ events: [copy(3)] })
  member.now += 6_000
  member.gossip.wake(member.now)
  member.receive(original(2), original(3))
  assert.deepEqual(member.heard(), ['a-2', 'a-3'])
})

test('drops the oldest of too many copies, so that its original is delivered only once', () => {
  const member = new EventMember({ options: { eventBuffer: 8_192 } })
  member.receive(original(1))
  member.merge({ events: [copy(2), ...Array.from({ length: 4_096 }, (_, i) => ofAgent(100 + i))] })
  member.receive(original(2))
  member.advance(10_000)
  const heard = member.heard()
  assert.deepEqual([heard.slice(0, 3), heard.length], [['a-1', 'a-2', 'agent@100'], 4_098])
})

test('delivers a copy from after the event that ends several losses in a row', () => {
  const member = afterFirstEvent()
  member.receive(original(4), userEvent('plain', 60))
  member.receive(answer({ first: 3 }))
  member.receive(answer({ first: 4 }))
  member.merge({ events: [copy(2), copy(3), ofAgent(50)] })
  member.advance(10_000)
  assert.deepEqual(member.heard(), ['plain', '1 of a lost', '1 of a lost', 'a-4', 'agent@50'])
})

test('remembers the times of the last 512 losses', () => {
  const member = new EventMember({ options: { eventBuffer: 16_384 } })
  for (let losses = 0; losses <= 513; losses++) member.receive(original(1 + 2 * losses))
  member.receive(answer({ first: 1_027 }))
  member.heard()
  member.merge({ events: [ofAgent(25), ofAgent(45)] })
  member.advance(10_000)
  assert.deepEqual(member.heard(), ['agent@25'])
})

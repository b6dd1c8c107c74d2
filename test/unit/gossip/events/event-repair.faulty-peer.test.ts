/** A wrong name, count or number of a peer is dropped, is not passed on, and heals. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeStream } from '../../../../src/wire/framing/stream-writer.ts'
import { MESSAGE, SERF } from '../../../../src/wire/message-types.ts'
import { EVIDENCE, writeSuspect } from '../../../../src/wire/messages/claim.ts'
import { newestEventsOf, readNewest, writeNewest } from '../../../../src/wire/messages/event-repair.ts'
import { writePing } from '../../../../src/wire/messages/pings.ts'
import { Reader } from '../../../../src/wire/msgpack/reader.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import {
  answer,
  EventMember,
  inState,
  newest,
  numbered,
  sequence,
  watermarks,
} from '../../../support/actors/event-member.ts'
import { utf8 } from '../../../support/text.ts'

const LONG_NAME = 'x'.repeat(1_025)
const HUGE = 2 ** 48 + 1
const WRONG = 1_000_000

/** Lets time pass while `a`, which has just sent the last of `sent` events, responds truthfully. */
function withSender(member: EventMember, sent: number, milliseconds = 500): void {
  for (let waited = 0; waited < milliseconds; waited += 10) {
    member.advance(10)
    for (const { to, poll, since, ranges } of member.questions()) {
      if (to !== 'a') continue
      const all = Array.from({ length: sent }, (_, i) => i + 1)
      const wanted = all.filter((seq) => poll === 0 && seq >= ranges[0] && seq <= Math.max(...ranges))
      const history = since > 0 ? watermarks([sent, 0]) : []
      member.receive(answer({ poll, watermarks: history, events: wanted.map((seq) => numbered('a', seq)) }))
    }
  }
}

function withFirstEvent(): EventMember {
  const member = new EventMember()
  member.receive(numbered('a', 1))
  member.heard()
  return member
}

const summaries = (member: EventMember) => member.gossip.events.starts.summarize()
const announced = (member: EventMember) => summaries(member).map((one) => one.watermarks.at(-1)?.seq)

const CLAIMS: Record<string, (member: EventMember, seq: number) => void> = {
  'a state': (member, seq) => member.merge({ sequences: [sequence('a', watermarks([seq, 0]))] }),
  'a ping': (member, seq) => member.receive(newest('b', 'a', seq)),
  'an event': (member, seq) => member.receive(numbered('a', seq, 7, 1)),
  'the watermarks of a response': (member, seq) =>
    member.receive(answer({ poll: 99, watermarks: watermarks([seq, 0]) })),
  'the first event of a response': (member, seq) => member.receive(answer({ first: seq + 1 })),
}

for (const [where, claim] of Object.entries(CLAIMS)) {
  test(`lets the sender refute a wrong number in ${where}`, () => {
    for (const seq of [5, WRONG]) {
      const member = withFirstEvent()
      claim(member, seq)
      withSender(member, 1, 11_000)
      assert.deepEqual(announced(member), [1])
      member.receive(numbered('a', 2))
      assert.deepEqual(member.heard(), ['a-2'])
      assert.equal(member.stats()['drop.event-number'], 1)
      assert.equal(member.stats()['events.held'], 0)
    }
  })

  test(`recovers from a wrong number in ${where} while the sender was unreachable`, () => {
    const member = withFirstEvent()
    claim(member, WRONG)
    member.advance(11_000)
    assert.match(member.heard()[0], /of a lost/)
    member.questions()
    member.receive(numbered('a', 2), numbered('a', 3))
    withSender(member, 3)
    assert.deepEqual(member.heard(), ['a-2', 'a-3'])
    assert.deepEqual(announced(member), [3])
  })
}

test('does not pass on a number that is far ahead', () => {
  const member = withFirstEvent()
  member.merge({ sequences: [sequence('a', watermarks([WRONG, 0]))] })
  member.advance(300)
  const mail = member.toDetector.findLast(({ type }) => type === 'newest-events')
  assert.ok(mail?.type === 'newest-events')
  assert.equal(readNewest(new Reader().reset(mail.bytes, 0))[0].seq, 1)
  assert.deepEqual(announced(member), [1])
  member.ask({ source: utf8('a'), processNumber: 7, poll: 1, since: 1 })
  assert.equal(member.answers()[0].watermarks.at(-1)?.seq, 1)
})

test('corrects a wrong start after an event or a ping of the sender', () => {
  for (const sign of [numbered('a', 2), newest('a', 'a', 2)]) {
    const member = new EventMember({ hasJoined: false })
    member.join({ sequences: [sequence('a', watermarks([WRONG, 60_000]))] })
    member.advance(1_000)
    member.receive(sign)
    withSender(member, 2)
    assert.deepEqual(member.heard().sort(), ['a-1', 'a-2'])
    assert.deepEqual(announced(member), [2])
  }
})

test('keeps events that have overtaken the response of their sender', () => {
  for (const [overtaking, rest] of [
    [2, 3],
    [3, 2],
  ]) {
    const member = withFirstEvent()
    member.receive(newest('b', 'a', WRONG), answer({}))
    const [{ poll }] = member.questions()
    // In one packet, the response would be read before the event.
    member.receive(numbered('a', overtaking))
    member.receive(answer({ poll, watermarks: watermarks([1, 0]) }))
    member.receive(numbered('a', rest))
    assert.deepEqual(member.heard(), ['a-2', 'a-3'])
    member.receive(numbered('a', overtaking))
    assert.deepEqual(member.heard(), [])
  }
})

test('takes a wrong number back while it holds an event that the sender confirms', () => {
  const member = withFirstEvent()
  member.receive(newest('b', 'a', WRONG), answer({}))
  const [{ poll }] = member.questions()
  member.receive(numbered('a', 3))
  member.receive(answer({ poll, watermarks: watermarks([3, 0]) }))
  assert.equal(member.stats()['drop.event-number'], 1)
  member.receive(numbered('a', 2))
  assert.deepEqual(member.heard(), ['a-2', 'a-3'])
})

test('takes nothing back for a response without a history', () => {
  const member = withFirstEvent()
  member.receive(newest('b', 'a', 3), answer({}))
  const [{ poll }] = member.questions()
  member.receive(answer({ poll }))
  assert.equal(member.stats()['drop.event-number'], undefined)
})

test('takes nothing back for a history that it has not asked for, or that confirms the number', () => {
  const member = withFirstEvent()
  member.receive(numbered('a', 2), newest('b', 'a', 3), answer({}), answer({}))
  const [{ poll }, ...more] = member.questions()
  member.receive(
    answer({ poll: poll + 1, watermarks: watermarks([1, 0]) }),
    answer({ poll, watermarks: watermarks([3, 0]) }),
  )
  assert.deepEqual(more, [])
  assert.deepEqual(announced(member), [3])
  assert.equal(member.stats()['drop.event-number'], undefined)
})

test('takes nothing back for the history of a member other than the sender', () => {
  const member = withFirstEvent()
  member.receive(newest('b', 'a', 3), answer({}))
  const [{ poll }] = member.questions()
  member.receive(answer({ first: 0, poll, watermarks: watermarks([1, 0]) }))
  assert.deepEqual(announced(member), [3])
})

test('doubts a number only if its sender withholds the events, or pings with a lower one', () => {
  const member = withFirstEvent()
  member.receive(answer({}), numbered('a', 2))
  member.advance(3_000)
  member.receive(newest('b', 'a', 1), newest('b', 'a', 3), answer({ first: 0 }))
  assert.deepEqual(member.questions(), [])
  member.receive(newest('a', 'a', 1))
  assert.equal(member.questions().length, 1)
})

test('does not date an event that is far ahead for other members', () => {
  const member = withFirstEvent()
  member.receive(numbered('a', WRONG, 7, 2))
  member.advance(500)
  member.ask({ source: utf8('a'), processNumber: 7, poll: 1, since: 1 })
  assert.equal(member.answers()[0].watermarks.at(-1)?.seq, 1)
})

test('returns to the start of a run of losses that reaches beyond a corrected number', () => {
  const { order } = withFirstEvent().gossip.events
  const [ofA] = order.table.all
  order.giveUp(ofA, 5)
  order.retract(ofA, 10)
  assert.equal(ofA.next, 5, 'the events that it lacks stay due')
  order.giveUp(ofA, 9)
  order.retract(ofA, 6)
  assert.equal(ofA.next, 2)
})

test('does not return to losses before a delivered event', () => {
  const member = withFirstEvent()
  const { order } = member.gossip.events
  const [ofA] = order.table.all
  order.giveUp(ofA, 3)
  member.receive(numbered('a', 3))
  order.giveUp(ofA, 9)
  order.retract(ofA, 6)
  assert.equal(ofA.next, 4)
  member.receive(...[4, 5, 6, 7].map((seq) => numbered('a', seq)))
  order.retract(ofA, 6)
  assert.equal(ofA.next, 7)
})

test('drops a sequence of a state that is out of bounds, and merges the others', () => {
  const member = new EventMember()
  const wrong = [
    sequence(LONG_NAME, watermarks([1, 0])),
    sequence('a', watermarks([HUGE, 0])),
    sequence('b', watermarks([1, 2 ** 40 + 1])),
    sequence('c', watermarks([9, 5], [2, 0])),
  ]
  member.merge({ sequences: [...wrong, sequence(LONG_NAME.slice(1), watermarks([1, 0], [4, 0]))] })
  member.merge({ from: utf8(LONG_NAME), sequences: [sequence('d', watermarks([1, 0]))] })
  assert.deepEqual(announced(member), [4])
  assert.equal(member.stats()['drop.event-stream'], 5)
})

test('drops events and repair messages that are out of bounds', () => {
  const member = withFirstEvent()
  const events = [numbered(LONG_NAME, 1), numbered('c', HUGE, 7, 1)]
  member.receive(...events)
  member.merge({ events: events.map(inState) })
  const entries = Array.from({ length: 65 }, (_, i) => ({ source: utf8('c'), processNumber: i, seq: 1 }))
  member.receive(
    newest(LONG_NAME, 'c', 1),
    newest('b', LONG_NAME, 1),
    newest('b', 'c', HUGE),
    newestEventsOf(utf8('b'), writeNewest(entries)),
    answer({ first: HUGE }),
    answer({ poll: 1, watermarks: watermarks([HUGE, 0]) }),
    answer({ events: Array.from({ length: 1_025 }, () => numbered('a', 2)) }),
  )
  member.ask({ source: utf8(LONG_NAME), poll: 1, since: 1 })
  member.ask({ from: utf8(LONG_NAME) })
  member.ask({ ranges: [1, HUGE] })
  assert.deepEqual(member.heard(), [])
  assert.deepEqual(announced(member), [1])
  assert.deepEqual(member.messages(SERF.eventAnswer), [])
  assert.equal(member.stats()['drop.user-event'], 4)
  assert.equal(member.stats()['drop.event-repair'], 10)
  assert.ok(!events.some((event) => member.hasGossiped(event)))
})

test('drops events and confirmations of its own sequence that it has not sent', () => {
  const member = new EventMember({ isDirect: true, options: { extraGossipRounds: 1 } })
  member.send(128)
  member.heard()
  const { source, processNumber } = member.gossip.events.order.own
  member.receive(numbered('self', 129, processNumber), numbered('self', WRONG, processNumber, 1))
  member.receive(answer({ source, processNumber, first: 0, poll: 16 * WRONG }))
  member.send()
  assert.deepEqual(member.heard(), ['own'])
  assert.deepEqual(announced(member), [129])
  assert.equal(member.stats()['drop.event-number'], 3)
})

test('repairs the sequences of senders that are gone within one budget, apart from running ones', () => {
  const member = withFirstEvent()
  member.advance(1_000)
  member.merge({
    sequences: Array.from({ length: 4_000 }, (_, i) => sequence(`job-${i}`, watermarks([1, 0], [5, 0]), i)),
  })
  // The request is then due right after the second round of polls, which empties the budget.
  member.advance(20)
  member.receive(numbered('a', 3))
  withSender(member, 3, 150)
  assert.deepEqual(member.heard(), ['a-2', 'a-3'])
  member.advance(12_000)
  const asked = member.stats()['events.asked']
  assert.ok(asked <= 8_192, `${asked} requests and polls`)
  member.advance(9_000)
  assert.equal(member.stats()['events.lost'], 5 * 4_000)
})

test('drops a suspicion or a death with an overlong witness', () => {
  const member = new EventMember()
  for (const type of [MESSAGE.suspect, MESSAGE.dead]) {
    const writer = new Writer()
    const evidence = { kind: EVIDENCE.connection, witness: utf8(LONG_NAME) }
    writeSuspect(writer, type, { incarnation: 1, name: utf8('a'), from: utf8('b'), evidence })
    member.receive(writer.copy())
  }
  assert.equal(member.stats()['drop.suspect'], 1)
  assert.equal(member.stats()['drop.dead'], 1)
})

test('keeps no watch connection for an overlong name', () => {
  const member = new EventMember()
  for (const [id, name] of ['a', LONG_NAME].entries()) {
    const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8(name) }
    const ping = writePing({ seqNo: 1, node: utf8('self'), watch: true, ...source })
    const bytes = writeStream(ping, { compression: false, label: new Uint8Array(0) }, 'opener')
    member.gossip.receive({ type: 'stream-accepted', stream: id + 1, ip: '127.0.0.2', port: 1 }, member.now)
    member.gossip.receive({ type: 'stream-data', stream: id + 1, bytes }, member.now)
    member.advance(0)
  }
  assert.deepEqual(member.closedStreams, [2])
  assert.equal(member.stats()['drop.stream-ping'], 1)
})

test('orders and repairs events whose numbers and times pass 32 bits', () => {
  const member = new EventMember({ hasJoined: false })
  const seqs = [2 ** 32 - 1, 2 ** 32, 2 ** 32 + 1]
  member.join({ eventTime: seqs[0], sequences: [sequence('a', watermarks([seqs[0] - 1, 60_000]))] })
  member.receive(numbered('a', seqs[0]), numbered('a', seqs[2]))
  member.advance(500)
  assert.ok(member.questions().some(({ ranges }) => ranges.join() === `${seqs[1]},${seqs[1]}`))
  member.receive(answer({ events: [numbered('a', seqs[1])] }))
  assert.deepEqual(
    member.heard(),
    seqs.map((seq) => `a-${seq}`),
  )
})

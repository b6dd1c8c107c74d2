/** Where a sender's stream begins for a member, whatever the Lamport times of its events are. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RestoredState } from '../../../../src/mail/commands.ts'
import {
  answer,
  EventMember,
  inState,
  marks,
  newest,
  numbered,
  stream,
} from '../../../helpers/actors/event-member.ts'
import { alive, userEvent, utf8 } from '../../../helpers/actors/gossip-alone.ts'

const SNAPSHOT: RestoredState = { memberTime: 1, eventTime: 20, queryTime: 1, members: [] }

/** A member that started a second ago and has not joined. */
function newcomer(setup: ConstructorParameters<typeof EventMember>[0] = {}): EventMember {
  const member = new EventMember({ hasJoined: false, ...setup })
  member.advance(1_000)
  return member
}

/** A member that has joined through a Serf agent, whose event clock was 100. */
function throughAgent(): EventMember {
  const member = newcomer()
  member.join({ eventTime: 100 })
  return member
}

const firstOfA = ({ gossip }: EventMember) => gossip.events.order.table.find(utf8('a'), 0, 1, 7)?.first
/** Event 4 is older than the process, and event 5 is from its first second. */
const BUSY = [stream('a', marks([4, 5_000], [5, 500], [6, 0]))]

test('begins after the numbers of the first state, also with low Lamport times', () => {
  const member = newcomer()
  member.join({ eventTime: 100, streams: BUSY, events: [inState(numbered('a', 6, 7, 99))] })
  member.receive(numbered('a', 5), numbered('a', 8), numbered('a', 7))
  assert.deepEqual(member.heard(), ['a-7', 'a-8'])
  assert.deepEqual(member.questions(), [])
})

test('decides by ages if another member may have listed this one already', () => {
  const twoSeeds = newcomer()
  twoSeeds.receive()
  twoSeeds.gossip.events.starts.summarize('join')
  twoSeeds.advance(600)
  twoSeeds.join({ streams: [stream('a', marks([3, 5_000], [4, 1_000], [5, 500]))] })
  assert.equal(firstOfA(twoSeeds), 5, 'from the first state that it sent')
  const restarted = newcomer()
  restarted.join({ listing: 'alive', streams: BUSY })
  assert.equal(firstOfA(restarted), 5, 'from the start of the process')
  const fromSnapshot = newcomer({ restored: SNAPSHOT })
  fromSnapshot.join({ listing: 'alive', streams: BUSY })
  assert.equal(firstOfA(fromSnapshot), 7, 'the previous process may have delivered these')
})

test('takes a pushed state for its entry only if it looks for a cluster, and a cluster pushes', () => {
  const first = (ignoreOldEvents: boolean, isOfCluster: boolean) => {
    const member = newcomer({ options: { ignoreOldEvents } })
    member.join({ isResponse: false, isOfCluster, streams: BUSY })
    return firstOfA(member)
  }
  assert.deepEqual([first(true, true), first(true, false), first(false, true)], [7, 5, 5])
})

test('moves no start with a later state', () => {
  const member = newcomer()
  member.join({ streams: [stream('a', marks([2, 9_000]))] })
  member.advance(1_000)
  member.merge({
    isResponse: true,
    listing: 'absent',
    streams: [...BUSY, stream('c', marks([1, 5_000], [3, 500]))],
  })
  member.receive(numbered('a', 3), numbered('c', 2))
  assert.deepEqual(member.heard().sort(), ['a-3', 'c-2'])
})

test('ignores the old events of another cluster that it joins, but not those of its own', () => {
  const first = (isResponse: boolean, listing: 'absent' | 'gone') => {
    const member = new EventMember()
    member.advance(1_000)
    member.gossip.events.old.setJoinIgnoringOld(true)
    member.join({ isResponse, listing, streams: BUSY })
    return firstOfA(member)
  }
  assert.deepEqual([first(true, 'absent'), first(true, 'gone'), first(false, 'absent')], [7, 5, 5])
})

test('does not take the second seed of its first join for another cluster', () => {
  const member = newcomer()
  member.gossip.events.old.setJoinIgnoringOld(true)
  member.join()
  member.gossip.events.old.setJoinIgnoringOld(true)
  member.advance(1_000)
  member.join({ streams: BUSY })
  assert.equal(firstOfA(member), 5)
})

test('asks the sender where its stream begins, and parks its events meanwhile', () => {
  const member = throughAgent()
  member.advance(1_000)
  member.receive(numbered('a', 42, 7, 120), numbered('a', 42, 7, 120), numbered('a', 40, 7, 3))
  assert.deepEqual(member.heard(), [])
  assert.equal(member.stats()['events.held'], 2)
  const [{ to, ranges, since, probe }, ...more] = member.questions()
  assert.deepEqual([to, ranges, since, more], ['a', [1, 42], 100, []])
  member.receive(answer({ probe, marks: marks([39, 2_000], [42, 10]) }))
  assert.deepEqual(member.heard(), ['a-40'])
  member.advance(100)
  assert.deepEqual(
    member.questions().map(({ ranges, since, probe }) => [ranges, since, probe]),
    [[[41, 41], 0, 0]],
  )
  assert.ok(member.hasGossiped(numbered('a', 42, 7, 120)))
})

test('believes the sender, but no other member, that a stream has no old events', () => {
  const member = throughAgent()
  member.receive(numbered('a', 1))
  member.merge({ streams: [stream('a', marks([1, 0]))] })
  member.receive(answer({ first: 0, probe: 1, marks: marks([1, 0]) }))
  member.receive(answer({ first: 0 }), answer({ first: 1, probe: 1 }))
  assert.deepEqual(member.heard(), [])
  member.receive(answer({ probe: 1, marks: marks([1, 0]) }))
  assert.deepEqual(member.heard(), ['a-1'])
})

test('begins a stream with its first event by gossip, unless that may be from before the join', () => {
  const member = throughAgent()
  member.receive(numbered('a', 1, 7, 100), numbered('b', 1, 7, 99))
  member.merge({ events: [inState(numbered('d', 1, 7, 101))] })
  assert.deepEqual(member.heard(), ['a-1'])
  member.advance(10_000)
  member.heard()
  member.receive(numbered('c', 1))
  assert.deepEqual(member.heard(), ['c-1'])
})

test('begins where a sender of version 0.3 says', () => {
  const member = throughAgent()
  member.receive(numbered('a', 41, 7, 120))
  member.receive(answer({ first: 40, events: [numbered('a', 40, 7, 110)] }))
  assert.deepEqual(member.heard(), ['a-40', 'a-41'])
})

test('counts the whole stream if nobody responds', () => {
  const member = throughAgent()
  member.receive(numbered('a', 3))
  member.advance(1_000)
  member.receive(answer({ first: 0 }), numbered('a', 4))
  member.advance(1_010)
  assert.deepEqual(
    member.questions().filter(({ probe }) => probe === 0),
    [],
    'it requests nothing yet',
  )
  member.advance(2_100)
  assert.deepEqual(member.heard(), ['2 of a lost', 'a-3', 'a-4'])
})

test('takes events that a member of version 0.3 returns for old by their Lamport times', () => {
  const member = throughAgent()
  member.receive(newest('b', 'a', 4))
  member.receive(answer({ first: 0, events: [numbered('a', 2, 7, 99), numbered('a', 4, 7, 100)] }))
  member.advance(4_100)
  assert.deepEqual(member.heard(), ['1 of a lost', 'a-4'])
})

test('waits for the first state while it joins', () => {
  const member = newcomer()
  member.gossip.events.starts.summarize('join')
  member.receive(numbered('a', 8), numbered('c', 5), newest('b', 'd', 9))
  member.listPeers()
  member.advance(4_900)
  assert.deepEqual([member.heard(), member.questions()], [[], []])
  member.merge({
    isResponse: true,
    listing: 'absent',
    streams: [stream('a', marks([7, 0])), stream('c', marks([5, 0]))],
    eventTime: 8,
  })
  assert.deepEqual(member.heard(), ['a-8'])
  assert.equal(member.gossip.events.order.table.all.size, 2)
})

test('begins with the events that it has if it knows no member to ask', () => {
  const member = newcomer({ restored: SNAPSHOT })
  member.receive(numbered('a', 8, 7, 20), numbered('a', 10, 7, 22), numbered('a', 9, 7, 21))
  member.advance(2_100)
  assert.deepEqual(member.heard(), ['a-9', 'a-10'])
})

test('asks the sender if gossip has found this member, or if no state responds to its own', () => {
  for (const hasSentState of [false, true]) {
    const member = newcomer()
    if (hasSentState) member.gossip.events.starts.summarize('join')
    member.listPeers()
    member.receive(numbered('a', 33, 7, 83))
    member.advance(hasSentState ? 5_010 : 10)
    const [{ to, since, probe }] = member.questions()
    assert.deepEqual([to, since, member.heard()], ['a', 83, []])
    member.receive(answer({ probe, marks: marks([31, 60_000], [33, 0]) }), numbered('a', 32, 7, 82))
    assert.deepEqual(member.heard(), ['a-32', 'a-33'])
  }
})

test('reports the start of a stream as lost if it has peers or a state, and no member responds', () => {
  for (const member of [newcomer(), new EventMember({ peers: [] })]) {
    member.listPeers()
    member.receive(numbered('a', 3))
    member.advance(4_200)
    assert.deepEqual(member.heard(), ['2 of a lost', 'a-3'])
  }
})

test('does not delay probes for a state that is not its first contact', () => {
  const position = { first: 10, next: 21, ageMs: 5_000, series: [] }
  const crash = { incarnation: 1, knownMembers: new Uint8Array(0), seeds: [], position }
  const [found, continued] = [newcomer(), newcomer({ restored: { ...SNAPSHOT, crash } })]
  found.listPeers()
  for (const member of [found, continued]) {
    member.gossip.events.starts.summarize('join')
    member.listPeers()
    member.receive(numbered('a', 3, 7, 30))
    member.advance(10)
    assert.equal(member.questions().length, 1)
  }
})

test('replays old events if the join wants them, but not after newer ones of their sender', () => {
  const member = newcomer()
  const events = [inState(numbered('a', 4))]
  member.join({ oldEvents: 'deliver', eventTime: 7, streams: BUSY, events })
  member.receive(numbered('a', 5), numbered('a', 7))
  member.merge({ events: [inState(numbered('a', 3))] })
  assert.deepEqual(member.heard(), ['a-4', 'a-5', 'a-7'])
  member.merge({ oldEvents: 'deliver', events: [inState(numbered('a', 3))] })
  assert.deepEqual(member.heard(), ['a-3'])
})

test('delivers an event once that was replayed before its stream was known', () => {
  const member = newcomer({ options: { eventBuffer: 8 } })
  member.join({
    oldEvents: 'deliver',
    eventTime: 7,
    events: [inState(numbered('a', 1)), inState(userEvent('a-2', 2))],
  })
  assert.deepEqual(member.heard(), ['a-1', 'a-2'])
  member.receive(numbered('a', 3, 7, 100))
  member.receive(answer({ events: [numbered('a', 1), numbered('a', 2)] }))
  assert.deepEqual(member.heard(), ['a-3'])
})

test('continues where another process stopped, and announces its streams', () => {
  const series = [{ source: 'a', processNumber: 7, next: 5, lamportTime: 20 }]
  const position = { first: 10, next: 21, ageMs: 5_000, series }
  const crash = { incarnation: 1, knownMembers: new Uint8Array(0), seeds: [], position }
  const member = new EventMember({ hasJoined: false, restored: { ...SNAPSHOT, crash } })
  member.advance(300)
  assert.ok(member.toDetector.some((mail) => mail.type === 'newest-events' && mail.bytes.length > 0))
  member.receive(
    numbered('a', 4, 7, 20),
    numbered('a', 5, 7, 15),
    userEvent('plain', 19),
    numbered('c', 5, 7, 30),
  )
  member.join({ oldEvents: 'unasked', streams: [stream('c', marks([3, 6_000], [4, 4_000]))] })
  member.receive(numbered('c', 3), numbered('c', 4))
  assert.deepEqual(member.heard(), ['a-5', 'c-4', 'c-5'])
})

test('lists the streams of the last day, with their recent history for a join', () => {
  const member = new EventMember()
  const { starts, order } = member.gossip.events
  member.merge({
    streams: [stream('d', marks([1, 25 * 3_600_000])), stream('e', []), stream('f', marks([0, 0]))],
  })
  assert.equal(order.table.all.size, 1, 'entries without events are ignored')
  for (const number of [1, 2, 3]) {
    member.receive(numbered('a', number))
    member.advance(6_000)
  }
  member.receive()
  assert.deepEqual(starts.summarize('sync'), [stream('a', marks([3, 6_000]))])
  assert.deepEqual(starts.summarize('join'), [stream('a', marks([2, 12_000], [3, 6_000]))])
})

test('believes nobody about its own stream', () => {
  const member = new EventMember()
  member.send()
  const { own } = member.gossip.events.order
  member.merge({ streams: [stream('self', marks([9, 0]), own.processNumber)] })
  member.receive(newest('b', 'self', 9, own.processNumber))
  member.receive(answer({ source: own.source, processNumber: own.processNumber, first: 9 }))
  assert.deepEqual([own.newest, own.next], [1, 2])
})

test('counts events from its first contact, if the first state comes later', () => {
  for (const contact of [alive({ incarnation: 1, name: 'near', port: 9_000 }), numbered('near', 1)]) {
    for (const isResponse of [true, false]) {
      const member = newcomer({ options: { seeds: ['127.0.0.1:8000'] } })
      member.advance(5_000)
      member.receive(contact)
      member.advance(1_000)
      member.join({ isResponse, listing: 'gone', streams: [stream('a', marks([4, 3_000], [5, 500]))] })
      assert.equal(firstOfA(member), 5)
    }
  }
})

test('counts events from while its host was suspended, which stops the monotonic clock', () => {
  const member = new EventMember({ hasJoined: false })
  member.suspendedMs += 3_600_000
  member.join()
  member.advance(1_000)
  member.suspendedMs += 20_000
  member.merge({ streams: [stream('a', marks([2, 22_000], [4, 15_000]))] })
  member.receive(numbered('a', 4), numbered('a', 3))
  assert.deepEqual([firstOfA(member), member.heard()], [3, ['a-3', 'a-4']])
})

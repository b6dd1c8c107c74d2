/** Missing events are requested once, and again only after a poll has shown them to be lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { textOf } from '../../../../src/util/bytes.ts'
import { SERF } from '../../../../src/wire/message-types.ts'
import { newestEventsOf, readNewest, writeNewest } from '../../../../src/wire/messages/event-repair.ts'
import { Reader } from '../../../../src/wire/msgpack/reader.ts'
import {
  answer,
  EventMember,
  newest,
  numbered,
  sequence,
  watermarks,
} from '../../../support/actors/event-member.ts'
import { alive, dead, OLD_VERSIONS } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

/** A member that has these events of `a`. */
function withEvents(...numbers: number[]): EventMember {
  const member = new EventMember()
  member.receive(...numbers.map((number) => numbered('a', number)))
  return member
}

/** The questions of the next milliseconds, as «kind to [relayed] numbers». */
function asked(member: EventMember, milliseconds: number): string[] {
  member.advance(milliseconds)
  return member
    .questions()
    .map(
      ({ poll, to, via, ranges }) => `${poll > 0 ? 'poll' : 'request'} ${to}${via && ' relayed'} ${ranges}`,
    )
}

test('requests what gossip has not brought, and does not pass it on', () => {
  const member = withEvents(1, 4, 6)
  assert.deepEqual(asked(member, 79), [], 'most events are only late')
  assert.deepEqual(asked(member, 1), ['request a 2,3,5,5'])
  member.receive(answer({ events: [numbered('a', 2), numbered('a', 3), numbered('a', 5)] }))
  assert.deepEqual(member.heard(), ['a-1', 'a-2', 'a-3', 'a-4', 'a-5', 'a-6'])
  assert.deepEqual(asked(member, 1_000), [])
  assert.ok(member.hasGossiped(numbered('a', 4)))
  assert.ok(!member.hasGossiped(numbered('a', 5)))
  assert.equal(member.stats()['events.missed'], 3)
})

test('gives each gap its own time, and paces its requests', () => {
  const member = withEvents(1, 3)
  member.advance(5)
  member.receive(numbered('a', 5))
  member.advance(7)
  member.receive(numbered('a', 7))
  assert.deepEqual(asked(member, 68), ['request a 2,2,4,4'])
  assert.deepEqual(asked(member, 19), [])
  assert.deepEqual(asked(member, 1), ['request a 6,6'])
  assert.deepEqual(asked(member, 80), ['poll a 2,2,4,4,6,6'], 'the second request does not postpone the poll')
  member.receive(numbered('a', 9))
  assert.deepEqual(asked(member, 79), [])
  assert.deepEqual(asked(member, 1), ['request a 8,8'])
})

test('requests sooner when many events wait, and only so much at a time', () => {
  assert.deepEqual(asked(withEvents(1, 3, 4, 5, 6, 7, 8, 9, 10), 50), ['request a 2,2'])
  const far = withEvents(1, 2_000)
  assert.deepEqual(asked(far, 170), ['request a 2,513'])
  far.receive(answer({ events: [numbered('a', 2), numbered('a', 4)] }))
  assert.deepEqual(asked(far, 20), ['request a 514,515'])
  const scattered = withEvents(...Array.from({ length: 300 }, (_, i) => 2 * i + 1))
  scattered.advance(50)
  assert.equal(scattered.questions()[0].ranges.length, 400)
})

test('requests an event again only after a poll has returned without it, and once', () => {
  const member = withEvents(1, 4)
  assert.deepEqual(asked(member, 80), ['request a 2,3'])
  member.advance(200)
  const polls = member.questions().map(({ poll }) => poll)
  assert.equal(polls.length, 2)
  member.receive(answer({ events: [numbered('a', 2)] }), answer({ poll: 99 }))
  assert.deepEqual(asked(member, 0), [])
  member.receive(answer({ poll: polls[0] }), answer({ poll: polls[1] }))
  assert.deepEqual(asked(member, 0), ['request a 3,3'])
  assert.deepEqual(asked(member, 190), [], 'it allows for the round trip of 100 ms')
  assert.equal(member.stats()['events.missed'], 2)
})

test('does not request events again that were requested after the poll', () => {
  const member = withEvents(1, 3)
  member.advance(180)
  const { poll } = member.questions()[1]
  member.receive(numbered('a', 5), numbered('a', 2))
  member.advance(200)
  const later = member.questions().at(-1)?.poll ?? 0
  member.receive(answer({ poll }))
  assert.deepEqual(asked(member, 0), [])
  member.receive(answer({ poll: later }))
  assert.deepEqual(asked(member, 0), ['request a 4,4'])
})

test('requests each event once from a sender that takes a second to respond', () => {
  const member = withEvents(1)
  const responses: { at: number; message: Uint8Array }[] = []
  let sent = 0
  for (let step = 1; step <= 700; step++) {
    if (step <= 400) member.receive(numbered('a', 2 * step + 1))
    member.advance(10)
    for (const { ranges, poll } of member.questions()) {
      const events =
        poll > 0 ? [] : ranges.filter((_, i) => i % 2 === 0).map((number) => numbered('a', number))
      sent += events.length
      responses.push({ at: member.now + 1_000, message: answer({ poll, events }) })
    }
    while (responses.length > 0 && responses[0].at <= member.now)
      member.receive(responses.splice(0, 1)[0].message)
  }
  assert.deepEqual([sent, member.heard().length, member.stats()['events.lost']], [400, 801, undefined])
})

test('polls through a relay and other members if the sender is silent, and backs off', () => {
  const member = withEvents(1)
  member.receive(newest('b', 'a', 2))
  assert.deepEqual(asked(member, 280), ['request a 2,2', 'poll a 2,2', 'poll a 2,2'])
  assert.deepEqual(asked(member, 100), ['poll a 2,2', 'poll a relayed 2,2', 'poll b 2,2'])
  assert.equal(asked(member, 9_500).length, 3 * 9)
  assert.deepEqual(member.heard(), ['a-1'], 'no event waits behind the gap, so it has 10 s')
  member.advance(200)
  assert.deepEqual(member.heard(), ['1 of a lost'])
})

test('polls five times a second once a poll has shown loss', () => {
  const member = withEvents(1, 3)
  member.advance(180)
  member.receive(answer({ poll: member.questions()[1].poll }))
  asked(member, 5_000)
  assert.equal(asked(member, 2_000).filter((question) => question === 'poll a 2,2').length, 10)
})

test('requests events on the route whose poll has returned', () => {
  for (const [index, expected] of [
    [-2, 'request a relayed 2,2'],
    [-1, 'request b 2,2'],
  ] as const) {
    const member = withEvents(1)
    member.receive(newest('b', 'a', 2))
    member.advance(380)
    member.receive(answer({ first: 0, poll: member.questions().at(index)?.poll ?? 0 }))
    assert.deepEqual(asked(member, 0), [expected])
  }
})

test('waits longer once a member has responded to a poll', () => {
  for (const responder of ['a', 'b', 'nobody']) {
    const member = withEvents(1, 3)
    member.receive(newest('b', 'a', 3))
    for (let step = 0; step < 30; step++) {
      member.advance(100)
      for (const { to, poll } of member.questions())
        if (to === responder && poll > 0 && step < 6) member.receive(answer({ first: 0, poll }))
    }
    assert.deepEqual(member.heard(), responder === 'nobody' ? ['a-1', '1 of a lost', 'a-3'] : ['a-1'])
  }
})

test('waits longer for a silent sender if new holes appear, but not if one hole grows', () => {
  const holes = withEvents(1, 3)
  holes.advance(30)
  holes.receive(numbered('a', 5))
  holes.advance(3_000)
  assert.deepEqual(holes.heard(), ['a-1'])

  const cut = withEvents(1)
  cut.receive(newest('b', 'a', 2))
  cut.advance(30)
  cut.receive(numbered('a', 4))
  cut.advance(3_000)
  assert.deepEqual(cut.heard(), ['a-1', '1 of a lost', '1 of a lost', 'a-4'])
})

test('repeats a small request with each poll once a poll has shown loss', () => {
  for (const [after, expected] of [
    [18, ['request a 2,17', 'poll a 2,17']],
    [19, ['poll a 2,18']],
  ] as const) {
    const member = withEvents(1, after)
    member.advance(180)
    member.receive(answer({ poll: member.questions()[1].poll }))
    assert.deepEqual(asked(member, 0), [`request a 2,${after - 1}`])
    assert.deepEqual(asked(member, 100), expected)
  }
})

test('does not wait longer for a response without events', () => {
  const member = withEvents(1, 3)
  member.advance(1_900)
  member.receive(answer({ first: 0 }))
  member.advance(200)
  assert.deepEqual(member.heard(), ['a-1', '1 of a lost', 'a-3'])
})

test('forgets the oldest of many polls', () => {
  const member = withEvents(1)
  member.receive(newest('b', 'a', 2))
  member.advance(9_900)
  member.receive(answer({ poll: member.questions()[1].poll }))
  assert.deepEqual(asked(member, 0), [])
})

test('turns to the member that reported the events if their sender is gone', () => {
  const ways: ((member: EventMember) => void)[] = [
    (member) => member.receive(dead('a', 1, 'a')),
    (member) => member.receive(answer({ first: 0, hasEnded: true }), answer({ first: 0 })),
  ]
  for (const end of ways)
    for (const tell of ['ping', 'state']) {
      const member = withEvents(1)
      end(member)
      member.receive(newest('a', 'a', 1))
      if (tell === 'ping') member.receive(newest('c', 'a', 2))
      else member.merge({ from: utf8('c'), sequences: [sequence('a', watermarks([2, 0]))] })
      member.receive(newest('b', 'a', 2))
      member.merge({ sequences: [sequence('a', watermarks([2, 0]))] })
      assert.deepEqual(asked(member, 180), ['request c 2,2', 'poll a 2,2', 'poll c 2,2'])
    }
})

test('gives up sooner on a process that has exited, unless it responds after all', () => {
  for (const isAlive of [false, true]) {
    const member = withEvents(1)
    member.receive(newest('b', 'a', 2), answer({ first: 0, hasEnded: true }))
    if (isAlive) member.receive(answer({}))
    member.advance(2_000)
    assert.deepEqual(member.heard(), isAlive ? ['a-1'] : ['a-1', '1 of a lost'])
  }
})

test('asks only running Folkmoot members besides the sender, and relays only through running ones', () => {
  const member = withEvents(1)
  member.receive(
    newest('a', 'a', 2),
    newest('b', 'a', 2),
    newest('self', 'a', 2),
    newest('nobody', 'a', 2),
    dead('b', 1, 'b'),
  )
  member.advance(5_000)
  const routes = new Set(member.questions().map(({ to, via }) => `${to} ${via}`))
  assert.deepEqual([...routes], ['a ', 'a c'])
  member.receive(dead('c', 1, 'c'), numbered('nobody', 1), numbered('nobody', 3))
  assert.deepEqual(new Set(asked(member, 2_000)), new Set(['poll a 2,2', 'request a 2,2']))
})

test('ignores responses about unknown sequences, and pings without events', () => {
  const member = new EventMember()
  member.receive(answer({ events: [numbered('a', 1)] }), newest('b', 'a', 0))
  assert.deepEqual([member.heard(), asked(member, 1_000)], [[], []])
  assert.equal(member.gossip.events.order.table.all.size, 0)
})

test('responds with its own events, and with those of others', () => {
  const member = new EventMember()
  member.send(3)
  member.receive(numbered('a', 1), numbered('a', 2), numbered('a', 3), numbered('c', 1), numbered('c', 2))
  const respond = (question: Parameters<EventMember['ask']>[0]) => {
    member.ask(question)
    return member.answers().map(({ to, first, hasEnded, events }) => [to, first, hasEnded, events.length])
  }
  const ofA = { source: utf8('a'), processNumber: 7 }
  assert.deepEqual(respond({}), [['b', 1, false, 3]])
  assert.deepEqual(respond({ ranges: [1, 1, 3, 3] }), [['b', 1, false, 2]])
  assert.deepEqual(respond({ processNumber: 2 }), [['b', 0, true, 0]], 'an earlier process of this member')
  assert.deepEqual(respond({ processNumber: 2, poll: 5 }), [['b', 0, true, 0]])
  assert.deepEqual(respond({ ...ofA, ranges: [2, 2] }), [['b', 0, false, 1]])
  assert.deepEqual(respond({ ...ofA, ranges: [4, 5] }), [])
  assert.deepEqual(respond({ ...ofA, processNumber: 1, poll: 5 }), [])
  assert.deepEqual(respond({ from: utf8('nobody') }), [])
  const poll = { ...ofA, poll: 5, ranges: [4, 5] }
  assert.deepEqual(respond(poll), [], 'it has none of these')
  assert.equal(respond({ ...poll, ranges: [3, 5] }).length, 1)
  assert.equal(respond({ ...poll, since: 1 }).length, 1)
  assert.equal(respond({ ...poll, from: utf8('a') }).length, 1)
  assert.equal(member.stats()['events.repaired'], 6)
})

test('adds exact watermarks around the first contact of a requester to a long history', () => {
  const member = new EventMember()
  for (let second = 1; second <= 200; second++) {
    member.send()
    member.advance(1_000)
  }
  for (const since of [50_500, 120_500, 170_500]) {
    member.ask({ poll: 5, since })
    const old = member
      .answers()
      .at(-1)
      ?.watermarks.findLast(({ ageMs }) => ageMs > since)
    assert.equal(old?.seq, 201 - Math.ceil(since / 1_000))
  }
})

test('responds to a poll without events, and with the history if the start is asked for', () => {
  const member = new EventMember()
  member.send()
  member.advance(500)
  member.ask({ poll: 5 })
  member.ask({ poll: 6, since: 50, isRelayed: true })
  assert.deepEqual(
    member
      .answers()
      .map(({ poll, first, events, watermarks, via }) => [poll, first, events, watermarks, via !== '']),
    [
      [5, 1, [], [], false],
      [6, 1, [], watermarks([1, 500]), true],
    ],
  )
})

test('divides a response into packets, and sends an event that fills a packet by itself', () => {
  const member = new EventMember({ options: { userEventSizeLimit: 1_400 } })
  member.send(3, 500)
  member.send(1, 1_300)
  member.ask({ ranges: [1, 4] })
  assert.deepEqual(
    member.answers().map(({ events }) => events.length),
    [2, 1],
  )
  member.ask({ ranges: [4, 4] })
  assert.equal(member.messages(SERF.userEvent).length, 1)
  member.ask({ ranges: [4, 4] })
  assert.deepEqual(member.answers(), [])
})

test('keeps 8,192 own events and 8 MiB, and responds within a budget', () => {
  const sentAlone = (count: number, bytes: number) => {
    const member = new EventMember({
      peers: ['b'],
      options: { userEventSizeLimit: 9_000, udpBufferSize: 20_000 },
    })
    member.receive(dead('b', 1, 'b'))
    member.send(count, bytes)
    return member
  }
  const many = sentAlone(8_200, 0)
  const counts = [1, 2, 3].map(() => {
    many.ask({ ranges: [1, 9_000] })
    const answers = many.answers()
    assert.equal(answers[0].first, 9)
    return answers.flatMap(({ events }) => events).length
  })
  assert.deepEqual(counts, [1_024, 1_024, 452])
  const large = sentAlone(1_100, 8_192)
  large.ask({ poll: 1 })
  assert.ok(large.answers()[0].first > 1_100 - 1_024)
})

test('has pings carry its own newest number for good, and those of others for 10 s', () => {
  const member = new EventMember()
  const listed = (milliseconds: number) => {
    member.advance(milliseconds)
    const mail = member.toDetector.findLast(({ type }) => type === 'newest-events')
    if (mail?.type !== 'newest-events' || mail.bytes.length === 0) return []
    return readNewest(new Reader().reset(mail.bytes, 0)).map(({ source, seq }) => `${textOf(source)} ${seq}`)
  }
  member.receive(numbered('a', 1))
  member.send(2)
  assert.deepEqual(listed(249), [])
  assert.deepEqual(listed(1), ['self 2', 'a 1'])
  assert.deepEqual(listed(12_000), ['self 2'])
  member.receive(...Array.from({ length: 30 }, (_, i) => numbered(`job-${i + 10}`, 1, 100 + i, 10 + i)))
  assert.equal(listed(250).length, 12)
})

for (const [probeInterval, recentMs] of [
  [500, 10_000],
  [3_000, 30_000],
])
  test(`has pings carry the numbers of others for ${recentMs} ms, with probes every ${probeInterval} ms`, () => {
    const member = new EventMember({ options: { probeInterval, probeTimeout: 200 } })
    const isListedAfter = (milliseconds: number) => {
      member.advance(milliseconds)
      const mail = member.toDetector.findLast(({ type }) => type === 'newest-events')
      return mail?.type === 'newest-events' && mail.bytes.length > 0
    }
    member.receive(numbered('a', 1))
    assert.equal(isListedAfter(recentMs - 1_000), true)
    assert.equal(isListedAfter(3_000), false)
  })

test('has pings carry the end of the sequence that it continues, also after own events', () => {
  const sequences = [{ source: 'self', processNumber: 7, next: 5, lamportTime: 4 }]
  const position = { first: 1, next: 5, sequences }
  const crash = { incarnation: 1, knownMembers: new Uint8Array(0), seeds: [], position }
  const member = new EventMember({
    restored: { eventTime: 4, memberTime: 0, queryTime: 0, members: [], crash },
  })
  member.send()
  member.receive(numbered('a', 1, 8, 6), numbered('a', 1, 9, 7))
  member.advance(250)
  const mail = member.toDetector.findLast(({ type }) => type === 'newest-events')
  assert.ok(mail?.type === 'newest-events')
  const listed = readNewest(new Reader().reset(mail.bytes, 0))
  assert.deepEqual(listed.map(({ source, seq }) => `${textOf(source)} ${seq}`).sort(), [
    'a 1',
    'self 1',
    'self 4',
  ])
})

test('has pings leave out its previous process after a plain restart', () => {
  const member = new EventMember()
  member.receive(numbered('self', 1))
  member.send()
  member.advance(250)
  const mail = member.toDetector.findLast(({ type }) => type === 'newest-events')
  assert.ok(mail?.type === 'newest-events')
  assert.equal(readNewest(new Reader().reset(mail.bytes, 0)).length, 1)
})

test('takes an unknown sequence from a ping if it is that of another sender', () => {
  const member = withEvents(1)
  const list = ['a', 'b'].map((sender) => ({ source: utf8(sender), processNumber: 7, seq: 1 }))
  member.receive(newestEventsOf(utf8('a'), writeNewest(list)))
  assert.equal(member.gossip.events.order.table.all.size, 2)
})

test('takes the end of a previous process from a ping only if it tracks that sender', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1), numbered('a', 1, 9, 10))
  member.heard()
  const list = [
    [9, 1],
    [7, 3],
    [8, 5],
  ].map(([processNumber, seq]) => ({ source: utf8('a'), processNumber, seq }))
  member.receive(newestEventsOf(utf8('a'), writeNewest(list)))
  member.advance(3_000)
  assert.deepEqual(member.heard(), ['2 of a lost'])
  assert.equal(member.gossip.events.order.table.all.size, 2)
})

test('has pings carry one number however long its name is', () => {
  const member = new EventMember()
  member.receive(numbered('x'.repeat(300), 1))
  member.advance(250)
  assert.ok(member.toDetector.some((mail) => mail.type === 'newest-events' && mail.bytes.length > 300))
})

test('does not let a poll delay the next request', () => {
  const member = withEvents(1, 3)
  member.advance(105)
  member.receive(numbered('a', 5))
  assert.deepEqual(asked(member, 80), ['request a 2,2', 'poll a 2,2', 'request a 4,4'])
})

test('does not take the sender for another member', () => {
  const member = withEvents(1)
  member.receive(newest('a', 'a', 2))
  member.advance(280)
  member.questions()
  assert.equal(asked(member, 100).length, 2)
})

test('gives a silent sender five polls on a slow path, before it gives up early', () => {
  const member = new EventMember()
  member.gossip.events.order.path.roundTripMs = 1_000
  member.receive(numbered('a', 1), numbered('a', 3))
  member.advance(6_400)
  assert.deepEqual(member.heard(), ['a-1'])
  member.advance(300)
  assert.deepEqual(member.heard(), ['1 of a lost', 'a-3'])
})

test('learns of a sender from the first entry of a ping', () => {
  const member = new EventMember()
  member.receive(newest('b', 'a', 2))
  assert.deepEqual(asked(member, 0), ['poll a 2,2'])
})

test('responds to a request for events that it has not sent, so that the requester can doubt them', () => {
  const member = new EventMember()
  member.ask({})
  assert.deepEqual(
    member.answers().map(({ first, events }) => [first, events]),
    [[1, []]],
  )
})

test('has pings carry at most eight watermarks', () => {
  const member = new EventMember()
  member.receive(...Array.from({ length: 12 }, (_, i) => numbered(`job-${i + 10}`, 1)))
  member.advance(2_500)
  const mail = member.toDetector.findLast(({ type }) => type === 'newest-events')
  assert.ok(mail?.type === 'newest-events')
  const listed = readNewest(new Reader().reset(mail.bytes, 0))
  assert.deepEqual([listed.length, listed.flatMap(({ watermarks = [] }) => watermarks).length], [12, 8])
})

test('relays the newest numbers to a member that acknowledges indirectly, unless it may be an agent', () => {
  const member = new EventMember()
  const stamp = { id: 5, generation: 1, since: 1, incarnation: 1, isShared: false }
  member.receive(
    alive({ incarnation: 1, name: 'linked', port: 9_000 }),
    alive({ incarnation: 1, name: 'stamped', port: 9_001, versions: OLD_VERSIONS, stamp }),
    newest('c', 'c', 0),
  )
  const relayed = () => {
    for (const name of ['a', 'c', 'linked', 'stamped', 'unknown']) {
      const relay = { ip: '127.0.0.2', port: 8_001 }
      member.gossip.receive({ type: 'acked-indirectly', name: utf8(name), relay }, member.now)
    }
    return member.messages(SERF.newestEvents).map(({ to, via }) => `${to} via ${via}`)
  }
  assert.deepEqual(relayed(), [])
  member.send()
  member.advance(300)
  assert.deepEqual(relayed(), ['c via b', 'linked via b', 'stamped via b'])
})

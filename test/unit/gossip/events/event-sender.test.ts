/** Backpressure of userEvent(), and the flush before a shutdown. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { answer, EventMember, newest } from '../../../support/actors/event-member.ts'
import { dead, userEvent } from '../../../support/actors/gossip-alone.ts'
import { utf8 } from '../../../support/text.ts'

const accepted = (member: EventMember, ids: number[]) => ids.filter((id) => member.replies.get(id)?.ok).length

/** A member whose gossip keeps up with the calls of these tests. */
const fast = (peers?: string[]) =>
  new EventMember({ options: { extraGossipRounds: 1_000, udpBufferSize: 60_000 }, ...(peers && { peers }) })

/** Responds to the polls since the last call. Returns the members that were polled. */
function confirm(member: EventMember, ...responders: string[]): string[] {
  const polls = member.questions()
  for (const { to, source, processNumber, poll } of polls)
    if (responders.includes(to)) member.receive(answer({ source, processNumber, first: 0, poll }))
  return polls.map(({ to }) => to)
}

/** Milliseconds until a flush is answered. */
function flushTime(member: EventMember, meanwhile: () => void = () => undefined): number {
  const from = member.now
  const id = member.command({ type: 'flush-events' })
  while (!member.replies.has(id) && member.now < from + 5_000) {
    member.advance(10)
    meanwhile()
  }
  return member.now - from
}

test('lets calls wait in order while four packets of events are unsent', () => {
  const member = new EventMember()
  member.receive(newest('b', 'b', 0))
  const ids = member.send(40, 400)
  assert.deepEqual(member.questions(), [], 'no receiver is behind')
  assert.equal(accepted(member, ids), 13)
  assert.equal(member.stats()['events.waiting'], 27)
  const [tooLarge] = member.send(1, 600)
  assert.equal(member.replies.get(tooLarge)?.ok, false, 'an error does not wait')
  member.advance(3_000)
  const times = ids.map((id) => member.replies.get(id)).map((reply) => reply?.ok && reply.value)
  assert.deepEqual(
    times,
    ids.map((_, i) => ({ lamportTime: i + 1 })),
  )
})

test('does not wait while it is alone', () => {
  const member = new EventMember({ peers: [] })
  assert.equal(accepted(member, member.send(100, 400)), 100)
})

test('accepts no event that its own dispatch could not take', () => {
  const member = new EventMember({ peers: [] })
  member.dispatchBacklog = 100_000
  const ids = member.send()
  member.advance(1_000)
  assert.equal(accepted(member, ids), 0)
  member.dispatchBacklog = 0
  member.advance(10)
  assert.deepEqual(member.heard(), ['own'])
})

test('accepts ten calls a second while the events of others fill the queue', () => {
  const member = new EventMember()
  member.receive(...Array.from({ length: 500 }, (_, i) => userEvent('flood', i + 1, 'x'.repeat(400))))
  const ids = member.send(20)
  member.advance(950)
  assert.equal(accepted(member, ids), 10)
})

test('rejects a call whose event has outgrown the limit while it waited', () => {
  const member = new EventMember()
  member.send(13, 400)
  const [id] = member.send(1, 479)
  assert.equal(member.replies.get(id), undefined)
  member.receive(userEvent('later', 100_000))
  member.advance(500)
  assert.equal(member.replies.get(id)?.ok, false)
})

test('sends an event that fills a packet or the largest size without a number', () => {
  for (const udpBufferSize of [1_400, 20_000]) {
    const member = new EventMember({ options: { userEventSizeLimit: 9_216, udpBufferSize } })
    member.receive(newest('b', 'b', 0))
    let length = Math.min(9_216, udpBufferSize)
    while (accepted(member, member.send(1, length)) === 0) length -= 1
    assert.equal(member.gossip.events.order.own.newest, 0)
    assert.deepEqual([member.heard(), member.questions()], [['own'], []])
    member.send(1, length - 40)
    assert.equal(member.gossip.events.order.own.newest, 1)
  }
})

test('fans out an event without a number, like other broadcasts of this member', () => {
  const options = { userEventSizeLimit: 9_216, udpBufferSize: 20_000, extraGossipRounds: 200 }
  const member = new EventMember({ options, peers: [...'abcdefghij'] })
  member.advance(30_000)
  const before = member.stats()['gossip.fan-outs'] ?? 0
  let length = 9_216
  while (accepted(member, member.send(1, length)) === 0) length -= 1
  member.advance(10)
  assert.deepEqual(
    [member.gossip.events.order.own.newest, member.stats()['gossip.fan-outs']],
    [0, before + 1],
  )
})

test('stays 512 events ahead of the responses of its receivers', () => {
  const member = fast()
  member.receive(newest('b', 'b', 0), newest('c', 'c', 0))
  member.send(128)
  assert.deepEqual(confirm(member, 'b'), ['b', 'c'])
  const ids = member.send(600)
  assert.equal(accepted(member, ids), 512)
  assert.equal(member.questions().length, 2 * 4, 'these polls are lost')
  member.receive(answer({ ...member.gossip.events.order.own, first: 0, poll: 9_999 }))
  member.advance(110)
  assert.deepEqual(confirm(member, 'b'), ['b', 'c'])
  assert.equal(accepted(member, ids), 600, 'c has never responded, and does not count')
})

test('waits for a silent receiver for 2 s, and not for one that is gone', () => {
  for (const isGone of [false, true]) {
    const member = fast()
    member.receive(newest('b', 'b', 0))
    member.send(128)
    confirm(member, 'b')
    const ids = member.send(700)
    if (isGone) member.receive(dead('b', 1, 'b'))
    member.advance(1_900)
    assert.equal(accepted(member, ids) === 700, isGone)
    member.advance(150)
    assert.equal(accepted(member, ids), 700)
  }
})

test('polls 16 running members', () => {
  const peers = Array.from({ length: 20 }, (_, i) => `peer-${i}`)
  const member = fast(peers)
  member.receive(...peers.map((name) => newest(name, name, 0)))
  member.send(128)
  assert.deepEqual(confirm(member), peers.slice(0, 16))
  member.receive(dead('peer-0', 1, 'peer-0'), dead('peer-16', 1, 'peer-16'))
  member.send(128)
  assert.deepEqual(confirm(member), ['peer-17', ...peers.slice(1, 16)])
})

test('pauses while a receiver requests events that are far behind', () => {
  const member = fast()
  member.send(2_100)
  member.advance(500)
  const acceptedAfter = (question: Parameters<EventMember['ask']>[0]) => {
    member.ask(question)
    return accepted(member, member.send(5))
  }
  assert.equal(acceptedAfter({ ranges: [2_000, 2_000] }), 5)
  assert.equal(acceptedAfter({ ranges: [1, 2_000], since: 1, poll: 1 }), 5)
  assert.equal(acceptedAfter({ ranges: [1, 1], source: utf8('a') }), 5)
  assert.equal(acceptedAfter({ ranges: [1, 1] }), 0)
  member.advance(510)
  assert.equal(member.stats()['events.waiting'], 0)
})

test('flushes until the events were sent and receivers had time to request them', () => {
  const member = fast()
  member.send()
  assert.equal(flushTime(member), 130)
  assert.equal(flushTime(member), 0)
  member.send()
  assert.equal(
    flushTime(member, () => member.ask({})),
    1_000,
  )
  const atTicks = new EventMember()
  atTicks.send(10, 400)
  assert.ok(flushTime(atTicks) > 400)
})

test('does not flush the events of others, nor without anybody to send to', () => {
  const member = new EventMember()
  member.receive(userEvent('other', 1))
  assert.equal(flushTime(member), 0)
  const alone = new EventMember({ peers: [] })
  alone.send()
  assert.equal(flushTime(alone), 0)
  const joining = new EventMember({ peers: [], options: { seeds: ['127.0.0.2:7946'] } })
  joining.send()
  assert.equal(flushTime(joining), 1_000)
})

test('accepts waiting calls only in the first half of a flush', () => {
  const member = new EventMember()
  const ids = member.send(100, 400)
  const from = member.now
  const counts = new Set<number>()
  flushTime(
    member,
    () => member.now > from + 500 && member.now < from + 1_000 && counts.add(accepted(member, ids)),
  )
  assert.equal(counts.size, 1)
  assert.ok([...counts][0] > 13)
})

test('flushes while calls wait for a receiver', () => {
  const member = fast()
  member.send()
  member.advance(1_000)
  member.dispatchBacklog = 100_000
  member.send()
  assert.equal(flushTime(member), 1_000)
})

test('does not wait for a member whose responses have no poll id', () => {
  const member = fast()
  member.receive(newest('b', 'b', 0))
  member.send(128)
  member.receive(answer({ ...member.gossip.events.order.own, first: 0 }))
  assert.equal(accepted(member, member.send(600)), 600)
})

test('returns the numbered message to the processes of a shared member', () => {
  const member = new EventMember({
    options: { share: 'test', userEventSizeLimit: 9_216, udpBufferSize: 20_000 },
  })
  const hasMessage = (bytes: number) => {
    const reply = member.replies.get(member.send(1, bytes)[0])
    return reply?.ok && 'message' in Object(reply.value)
  }
  assert.deepEqual([hasMessage(10), hasMessage(9_180)], [true, false])
})

test('sets no timer while no call waits', () => {
  const member = new EventMember()
  member.send()
  assert.equal(member.gossip.events.sender.wakeAt, Number.POSITIVE_INFINITY)
})

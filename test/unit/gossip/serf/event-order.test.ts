/**
 * User events with numbers: once, in the order of their sender, and what is lost is reported in its
 * place.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RestoredState } from '../../../../src/actors/commands.ts'
import type { EventPosition } from '../../../../src/actors/event-position.ts'
import { EVENT, EventReader } from '../../../../src/actors/event-records.ts'
import { eachOutgoing } from '../../../../src/actors/message-batches.ts'
import { textOf } from '../../../../src/util/bytes.ts'
import { MESSAGE, SERF } from '../../../../src/wire/message-types.ts'
import {
  type EventAnswer,
  type EventQuestion,
  newestEventsOf,
  readEventAnswer,
  readEventQuestion,
  writeEventAnswer,
  writeEventQuestion,
  writeNewest,
} from '../../../../src/wire/messages/event-series.ts'
import { writeUserEvent } from '../../../../src/wire/messages/user-events.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { alive, LoneGossip, userEvent, utf8 } from '../../../helpers/actors/gossip-alone.ts'

/** An event of `sender`, whose Lamport time is its number unless it is given. */
function numbered(
  sender: string,
  number: number,
  processNumber = 7,
  lamportTime = number,
  payload = '',
): Uint8Array {
  const writer = new Writer()
  writer.byte(MESSAGE.user)
  const event = { lamportTime, name: utf8(`${sender}-${number}`), payload: utf8(payload), coalesce: false }
  writeUserEvent(writer, event, { source: utf8(sender), processNumber, number })
  return writer.copy()
}

const continued = (position: EventPosition): RestoredState => ({
  ...{ memberTime: 1, eventTime: position.next - 1, queryTime: 1, members: [] },
  crash: { incarnation: 1, knownMembers: new Uint8Array(0), seeds: [], position },
})

/** A member that knows `a` and `b`. */
class Receiver extends LoneGossip {
  #read = 0
  #sent = 0

  /** `position`: another process has run the member before, up to there. */
  constructor(position?: EventPosition) {
    super({}, undefined, position && continued(position))
    this.receive(alive({ incarnation: 1, name: 'a' }), alive({ incarnation: 1, name: 'b', port: 7947 }))
    if (position === undefined)
      this.gossip.events.merge({
        isResponse: true,
        isOfCluster: true,
        listing: 'absent',
        oldEvents: 'ignore',
        eventTime: 1,
        from: utf8('b'),
        streams: [],
        events: [],
      })
    this.heard()
  }

  /** New user events with their senders, and losses. */
  heard(): string[] {
    this.advance(10)
    const heard: string[] = []
    for (const mail of this.toDispatch.slice(this.#read)) {
      if (mail.type !== 'events') continue
      for (const reader = new EventReader(mail.bytes); !reader.atEnd; reader.next()) {
        if (reader.kind !== EVENT.userEvent) continue
        const sender = textOf(reader.senderName)
        heard.push(
          reader.lostEvents > 0 ? `${reader.lostEvents} of ${sender} lost` : textOf(reader.eventName),
        )
      }
    }
    this.#read = this.toDispatch.length
    return heard
  }

  /** New messages of a type to single members, with their ports. */
  sent(type: number): { port: number; message: Uint8Array }[] {
    const found: { port: number; message: Uint8Array }[] = []
    for (const mail of this.toDetector.slice(this.#sent))
      if (mail.type === 'send')
        eachOutgoing(mail.bytes, (message, _ip, port) => {
          if (message[0] === MESSAGE.user && message[1] === type)
            found.push({ port, message: message.slice() })
        })
    this.#sent = this.toDetector.length
    return found
  }

  questions(): (EventQuestion & { port: number })[] {
    return this.sent(SERF.eventQuestion).map(({ port, message }) => {
      const question = readEventQuestion(message, 2, message.length)
      assert.ok(question !== undefined)
      return { ...question, port }
    })
  }
}

const answer = (given: Partial<EventAnswer>): Uint8Array =>
  writeEventAnswer({
    source: utf8('a'),
    processNumber: 7,
    first: 1,
    hasEnded: false,
    events: [],
    probe: 0,
    marks: [],
    ...given,
  })

test('delivers events in the order of their numbers, and each once', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('a', 1), numbered('b', 1, 9))
  assert.deepEqual(receiver.heard(), ['a-1', 'b-1'])
  receiver.receive(numbered('a', 3))
  receiver.receive(numbered('a', 4))
  receiver.receive(numbered('b', 2, 9))
  assert.deepEqual(receiver.heard(), ['b-2'], 'a gap of one sender costs others nothing')
  assert.equal(receiver.stats()['events.held'], 2)
  receiver.receive(numbered('a', 2))
  receiver.receive(numbered('a', 3))
  assert.deepEqual(receiver.heard(), ['a-2', 'a-3', 'a-4'])
})

test('goes on where another process ended, also with events that are older than its last one', () => {
  const series = [
    { source: 'a', processNumber: 7, next: 5, lamportTime: 20 },
    { source: 'b', processNumber: 9, next: 3, lamportTime: 12 },
  ]
  const receiver = new Receiver({ first: 10, next: 21, series })
  receiver.receive(numbered('a', 4, 7, 20), numbered('b', 2, 9, 12))
  assert.deepEqual(receiver.heard(), [], 'these were heard')
  receiver.receive(numbered('b', 4, 9, 19))
  receiver.receive(numbered('c', 1, 3, 18))
  receiver.receive(numbered('b', 3, 9, 15))
  assert.deepEqual(receiver.heard(), ['c-1', 'b-3', 'b-4'])
  receiver.receive(numbered('d', 8, 4, 9))
  receiver.receive(userEvent('plain', 19))
  assert.deepEqual(receiver.heard(), [], 'from before this member came, and of an agent')
  receiver.receive(numbered('a', 5, 7, 22))
  assert.deepEqual(receiver.heard(), ['a-5'])
})

test('tells equal events of two senders apart, and takes those of Serf agents as before', () => {
  const receiver = new Receiver()
  const same = (sender: string, processNumber: number) => {
    const writer = new Writer()
    writer.byte(MESSAGE.user)
    const event = { lamportTime: 5, name: utf8('tick'), payload: null, coalesce: false }
    writeUserEvent(writer, event, { source: utf8(sender), processNumber, number: 1 })
    return writer.copy()
  }
  receiver.receive(same('a', 7), same('b', 9), same('a', 7))
  assert.deepEqual(receiver.heard(), ['tick', 'tick'])
  receiver.receive(userEvent('plain', 9), userEvent('plain', 9))
  receiver.receive(userEvent('earlier', 8))
  assert.deepEqual(receiver.heard(), ['plain', 'earlier'])
})

test('asks the sender for what gossip has not brought, and does not pass it on', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('a', 1))
  receiver.receive(numbered('a', 4))
  receiver.receive(numbered('a', 6))
  receiver.advance(50)
  assert.deepEqual(receiver.questions(), [], 'most events are only late')
  receiver.advance(50)
  const [question] = receiver.questions()
  assert.deepEqual([question.port, question.numbers], [7946, [2, 3, 5, 5]])
  receiver.heard()
  receiver.receive(answer({ events: [numbered('a', 2), numbered('a', 3), numbered('a', 5)] }))
  assert.deepEqual(receiver.heard(), ['a-2', 'a-3', 'a-4', 'a-5', 'a-6'])
  receiver.advance(1_000)
  assert.deepEqual(receiver.questions(), [])
  assert.ok(receiver.hasGossiped(numbered('a', 4)))
  assert.ok(!receiver.hasGossiped(numbered('a', 5)))
})

test('reports what cannot be had any more in its place', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('a', 1))
  receiver.receive(numbered('a', 5))
  receiver.heard()
  receiver.receive(answer({ first: 4, events: [numbered('a', 4)] }))
  assert.deepEqual(receiver.heard(), ['2 of a lost', 'a-4', 'a-5'])
  // Nobody answers.
  receiver.receive(numbered('a', 7))
  receiver.receive(numbered('a', 9))
  receiver.advance(500)
  assert.deepEqual(receiver.heard(), [])
  receiver.advance(2_500)
  assert.deepEqual(receiver.heard(), ['1 of a lost', 'a-7', '1 of a lost', 'a-9'])
  receiver.receive(numbered('a', 6))
  assert.deepEqual(receiver.heard(), [], 'it was reported as lost')
  assert.equal(receiver.stats()['events.lost'], 4)
})

test('hears of the last event of a series by the pings of others', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('a', 1))
  receiver.heard()
  const newest = writeNewest([{ source: utf8('a'), processNumber: 7, number: 2 }])
  receiver.receive(newestEventsOf(utf8('b'), newest))
  receiver.advance(100)
  assert.deepEqual(receiver.questions()[0].numbers, [2, 2])
  // Without a response, another member that knows of numbers is asked too.
  receiver.advance(300)
  assert.deepEqual([...new Set(receiver.questions().map(({ port }) => port))].sort(), [7946, 7947])
  receiver.receive(answer({ events: [numbered('a', 2)] }))
  assert.deepEqual(receiver.heard(), ['a-2'])
})

test('begins with the first event that counts, which the sender knows', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('a', 41, 7, 100))
  assert.deepEqual(receiver.heard(), [], 'there may have been earlier ones since this member came')
  const [question] = receiver.questions()
  assert.deepEqual([question.numbers, question.since], [[1, 41], 1])
  receiver.receive(answer({ first: 40, events: [numbered('a', 40, 7, 99)] }))
  assert.deepEqual(receiver.heard(), ['a-40', 'a-41'])
})

test('misses no first event because others have sent one at the same time', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('b', 1, 9, 1))
  receiver.receive(numbered('a', 2, 7, 2))
  receiver.receive(numbered('a', 1, 7, 1))
  assert.deepEqual(receiver.heard(), ['b-1', 'a-1', 'a-2'])
})

test('delivers the events of a new process after those of the one before', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('a', 1))
  receiver.receive(numbered('a', 3))
  receiver.receive(numbered('a', 1, 8, 10))
  receiver.heard()
  receiver.receive(answer({ first: 0, hasEnded: true }))
  assert.deepEqual(receiver.heard(), [])
  receiver.receive(answer({ first: 0, events: [numbered('a', 2)] }))
  assert.deepEqual(receiver.heard(), ['a-2', 'a-3', 'a-1'])
  // What comes too late would be out of order.
  receiver.receive(numbered('a', 4))
  assert.deepEqual(receiver.heard(), ['1 of a lost'])
})

test('answers with its own events, and with those of others', () => {
  const member = new Receiver()
  for (const name of ['one', 'two'])
    member.command({ type: 'user-event', name, payload: null, coalesce: false })
  member.receive(numbered('a', 1))
  member.heard()
  const { source, processNumber } = member.gossip.events.order.own
  const ask = (question: Partial<EventQuestion>) => {
    member.sent(SERF.eventAnswer)
    const asked = {
      from: utf8('b'),
      source,
      processNumber,
      numbers: [1, 9],
      since: 0,
      isRelayed: false,
      probe: 0,
    }
    member.receive(writeEventQuestion({ ...asked, ...question }))
    return member.sent(SERF.eventAnswer).map(({ port, message }) => {
      const given = readEventAnswer(message, 2, message.length)
      return [port, given?.first, given?.hasEnded, given?.events.length]
    })
  }
  assert.deepEqual(ask({}), [[7947, 1, false, 2]])
  assert.deepEqual(ask({ since: 2 }), [[7947, 2, false, 1]])
  assert.deepEqual(
    ask({ processNumber: processNumber + 1 }),
    [[7947, 0, true, 0]],
    'another process of this member',
  )
  assert.deepEqual(ask({ source: utf8('a'), processNumber: 7 }), [[7947, 0, false, 1]])
  assert.deepEqual(ask({ source: utf8('a'), processNumber: 7, numbers: [2, 3] }), [])
  assert.deepEqual(ask({ from: utf8('nobody') }), [])
})

test('keeps a bounded number of events for a gap that is never filled', () => {
  const receiver = new Receiver()
  receiver.receive(numbered('a', 1))
  receiver.heard()
  for (let number = 3; number < 9_000; number++) receiver.receive(numbered('a', number))
  assert.equal(receiver.stats()['events.held'], 8_192)
  receiver.receive(numbered('b', 1, 9, 9_001))
  assert.deepEqual(receiver.heard(), ['b-1'])
})

test('sends an event that fills a packet without a number', () => {
  const member = new LoneGossip({ userEventSizeLimit: 1_400 })
  member.receive(alive({ incarnation: 1, name: 'a' }))
  const send = (length: number) =>
    member.replies.get(
      member.command({ type: 'user-event', name: 'e', payload: new Uint8Array(length), coalesce: false }),
    )
  const longest = member.gossip.context.broadcasts.longest
  let length = longest
  while (send(length)?.ok === false) length -= 1
  assert.equal(member.gossip.events.order.own.newest, 0)
  assert.ok(send(length - 40)?.ok)
  assert.equal(member.gossip.events.order.own.newest, 1)
})

/**
 * The delivery of events from gossip to listeners and iterators, in virtual time: any
 * history of members, any speed of the application, any delivery policy, and subscribers
 * that begin at any moment.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterEvent, ClusterEventType } from '../../../../src/cluster/event-types.ts'
import type { DeliveryPolicy, EventIterator } from '../../../../src/cluster/events/event-iterator.ts'
import { Listeners } from '../../../../src/cluster/events/listeners.ts'
import { DeliveredMembers } from '../../../../src/cluster/members/delivered-members.ts'
import { Mirror } from '../../../../src/cluster/members/mirror.ts'
import { type CoalesceRules, Coalescing } from '../../../../src/dispatch/delivery/coalescing.ts'
import { SubscriptionOverflow } from '../../../../src/errors/errors.ts'
import {
  type DeliveredState,
  deliveredStateOf,
  isLegal,
  stateAfter,
} from '../../../../src/mail/event-folding.ts'
import {
  EVENT,
  EventReader,
  type MemberEventKind,
  STATUS,
  writeMemberRecord,
  writeUserEvent,
} from '../../../../src/mail/event-records.ts'
import type { DeliveryControl, EventDelivery, MirrorUpdate } from '../../../../src/mail/mail.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { userEvent } from '../../../support/actors/user-event.ts'
import fc from '../../../support/fast-check.ts'
import { utf8 } from '../../../support/text.ts'

const OFF = { coalescePeriod: 0, quiescentPeriod: 0, userCoalescePeriod: 0, userQuiescentPeriod: 0 }
const ON = { ...OFF, coalescePeriod: 400, quiescentPeriod: 100 }
const KINDS = [EVENT.memberJoin, EVENT.memberLeave, EVENT.memberFailed, EVENT.memberUpdate, EVENT.memberReap]
const STATUS_AFTER: Partial<Record<number, number>> = { [EVENT.memberFailed]: 4, [EVENT.memberLeave]: 3 }

/** The fields that all members here have in common. */
const COMMON_FIELDS = {
  statusTime: 0,
  port: 7946,
  versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
  address: Uint8Array.of(127, 0, 0, 1),
  meta: utf8(''),
}

/**
 * Dispatch's side of the delivery, and that of the application with an event loop whose turns
 * are called by the test.
 */
class DeliveryFixture {
  readonly mirror = new Mirror()
  readonly listeners: Listeners
  gate: Coalescing
  readonly #rules: CoalesceRules
  /** Each restart of the actors numbers the rows anew. */
  #shift = 0
  isCrashed = false
  /** The number of user events so far. */
  users = 0
  readonly emitted: ClusterEvent[] = []
  readonly #turns: (() => void)[] = []
  /**
   * Mail in both directions. The test passes it on, so that neither side is called from
   * inside the other.
   */
  readonly #toApplication: (EventDelivery | MirrorUpdate)[] = []
  readonly #toDispatch: DeliveryControl[] = []
  readonly #actual = new Map<number, { known: DeliveredState; instance: number; incarnation: number }>()
  now = 0
  applicationTime = 0
  #through = 0
  listenerTime = 0

  constructor(rules: CoalesceRules, received: readonly ClusterEventType[] = []) {
    const emitter = {
      eventNames: () => [...received],
      listenerCount: (type: ClusterEventType) => (received.includes(type) ? 1 : 0),
      rawListeners: (type: string) =>
        received.some((one) => one === type) ? [(event: ClusterEvent) => this.#emitted(event)] : [],
    }
    const turns = {
      now: () => this.applicationTime,
      date: () => 0,
      defer: (run: () => void) => {
        this.#turns.push(run)
      },
      isTraced: () => false,
      trace: () => undefined,
      sleep: () => Promise.reject(new Error('no queries here')),
      showWarning: () => undefined,
      raise: (error: unknown) => {
        throw error
      },
      warn: (error: unknown) => {
        throw error
      },
    }
    this.listeners = new Listeners(emitter, this.mirror, turns, undefined, {
      credit: (mail) => this.#toDispatch.push(mail),
      respond: () => Promise.reject(new Error('no queries here')),
    })
    this.#rules = rules
    this.gate = new Coalescing(rules, this, (news) => this.#toApplication.push(news))
    this.listeners.open()
  }

  /** Changes the member of a row. `choice` selects one of the changes that are possible now. */
  happen(row: number, choice: number): void {
    const actual = this.#actual.get(row) ?? { known: 'nothing', instance: 1, incarnation: 0 }
    const possible = KINDS.filter((kind) => isLegal(actual.known, kind))
    const kind = possible[choice % possible.length]
    actual.known = stateAfter(actual.known, kind)
    actual.incarnation += 1
    const pack = new ByteBuffer()
    this.#pack(pack, kind, row, STATUS_AFTER[kind] ?? 1, actual)
    if (kind === EVENT.memberReap) actual.instance += 1
    this.#actual.set(row, actual)
    this.#through += 1
    this.gate.add(pack.take(), this.#through)
  }

  userEvent(): void {
    this.users += 1
    const pack = new ByteBuffer()
    this.#through += 1
    writeUserEvent(pack, this.#through, 'single', userEvent('deploy'))
    this.gate.add(pack.take(), this.#through)
  }

  /**
   * Crashes the actors, with all mail under way, and restarts them with the members of the mirror.
   */
  crash(): void {
    if (this.mirror.size === 0 || this.mirror.isStale) return
    this.isCrashed = true
    this.#shift += 1
    const pack = new ByteBuffer()
    for (const [row, actual] of this.#actual) {
      const member = this.mirror.members().find(({ name }) => name.startsWith(`m${row}.`))
      actual.known = member === undefined ? 'nothing' : deliveredStateOf(STATUS[member.status])
      if (member === undefined) {
        actual.instance += 1
        continue
      }
      actual.instance = Number(member.name.split('.')[1])
      actual.incarnation = member.incarnation
      this.#pack(pack, EVENT.memberRestored, row, STATUS[member.status], actual)
    }
    this.mirror.keepAcrossRestart()
    this.listeners.keepAcrossRestart()
    this.#toApplication.length = 0
    this.#toDispatch.length = 0
    this.gate = new Coalescing(this.#rules, this, (news) => this.#toApplication.push(news))
    this.#through = 1
    this.gate.add(pack.take(), this.#through)
  }

  #pack(
    pack: ByteBuffer,
    kind: MemberEventKind,
    row: number,
    status: number,
    as: { instance: number; incarnation: number },
  ): void {
    const name = utf8(`m${row}.${as.instance}`)
    writeMemberRecord(pack, kind, { ...COMMON_FIELDS, ...as, row: row + this.#shift, status, name })
  }

  /** Virtual time passes and mail is delivered, but the application does not get a turn. */
  pass(): void {
    this.now += 50
    if (this.gate.wakeAt <= this.now) this.gate.wake()
    for (const news of this.#toApplication.splice(0)) this.listeners.receive(news)
    this.#credit()
  }

  turn(): void {
    for (const run of this.#turns.splice(0)) run()
    this.#credit()
  }

  settle(): void {
    for (let i = 0; i < 20; i++) {
      this.now += 1_000
      this.pass()
      while (this.#turns.length > 0) this.turn()
    }
  }

  /** The actual members, as `name@incarnation status`. */
  actual(): string[] {
    const members: string[] = []
    for (const [row, { known, instance, incarnation }] of this.#actual)
      if (known !== 'nothing') members.push(`m${row}.${instance}@${incarnation} ${known}`)
    return members.sort()
  }

  #credit(): void {
    for (const mail of this.#toDispatch.splice(0)) {
      if (mail.type === 'events-handled') this.gate.onEventsHandled(mail.seq)
      else if (mail.type === 'mirror-applied') this.gate.delivery.onMirrorApplied(mail.seq)
      else this.gate.delivery.allowFolding(mail.isAllowed)
    }
  }

  #emitted(event: ClusterEvent): void {
    this.emitted.push(event)
    this.applicationTime += this.listenerTime
  }
}

/**
 * The members as a reader knows them by its events. Each event must be possible after the last one.
 */
class ReaderView {
  readonly members = new Map<string, string>()
  readonly #known = new Map<string, DeliveredState>()
  users = 0
  lost = 0

  hear(event: ClusterEvent): void {
    if (event.type === 'lagged') this.lost += event.count
    if (event.type === 'user-event') this.users += 1
    if (event.type === 'lagged' || event.type === 'members') this.#begin(event.members)
    else if ('members' in event) {
      for (const { name, incarnation } of event.members) {
        const known = this.#known.get(name) ?? 'nothing'
        const kind =
          KINDS[
            ['member-join', 'member-leave', 'member-failed', 'member-update', 'member-reap'].indexOf(
              event.type,
            )
          ]
        assert.ok(isLegal(known, kind), `${event.type} of ${name}, which is ${known}`)
        const now = stateAfter(known, kind)
        this.#known.set(name, now)
        if (now === 'nothing') this.members.delete(name)
        else this.members.set(name, `${name}@${incarnation} ${now}`)
      }
    }
  }

  /**
   * Starts again with a list of members. If no event was lost, it must equal what the
   * reader knows already.
   */
  #begin(members: readonly { name: string; incarnation: number; status: string }[]): void {
    this.members.clear()
    this.#known.clear()
    for (const { name, incarnation, status } of members) {
      const known = status === 'failed' || status === 'left' ? status : 'alive'
      this.#known.set(name, known)
      this.members.set(name, `${name}@${incarnation} ${known}`)
    }
  }

  view(): string[] {
    return [...this.members.values()].sort()
  }
}

/** Reads up to a number of events, as they come. */
class Subscriber {
  readonly readerView = new ReaderView()
  readonly policy: DeliveryPolicy
  readonly since: number
  readonly #iterator: EventIterator
  #wanted = 0
  #isReading = false
  failure: unknown

  constructor(fixture: DeliveryFixture, policy: DeliveryPolicy, buffer: number) {
    this.policy = policy
    this.since = fixture.users
    this.#iterator = fixture.listeners.iterate({ policy, buffer })
  }

  take(events: number): void {
    this.#wanted = Math.max(this.#wanted, events)
    if (!this.#isReading) this.#read()
  }

  #read(): void {
    if (this.#wanted <= 0 || this.failure !== undefined) return
    this.#isReading = true
    this.#wanted -= 1
    this.#iterator
      .next()
      .then(
        ({ value }) => {
          this.#isReading = false
          this.readerView.hear(value)
          this.#read()
        },
        (error: unknown) => {
          this.failure = error
        },
      )
      .catch((error: unknown) => {
        this.failure = error
      })
  }
}

const nextTurn = () => new Promise((resolve) => setImmediate(resolve))

const step = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.record({ do: fc.constant('happen' as const), row: fc.nat(3), choice: fc.nat(20) }),
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('user' as const) }) },
  { weight: 6, arbitrary: fc.record({ do: fc.constantFrom('pass' as const, 'turn' as const) }) },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('take' as const),
      who: fc.nat(5),
      events: fc.integer({ min: 1, max: 4 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('crash' as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('subscribe' as const),
      policy: fc.constantFrom<DeliveryPolicy>('latest-per-member', 'drop-oldest', 'lossless'),
      buffer: fc.constantFrom(1, 2, 5, 100),
    }),
  },
)

function act(
  fixture: DeliveryFixture,
  step: { do: 'happen'; row: number; choice: number } | { do: 'pass' | 'turn' },
): void {
  if (step.do === 'happen') fixture.happen(step.row, step.choice)
  else if (step.do === 'pass') fixture.pass()
  else fixture.turn()
}

test('delivers possible events to every subscriber in any history', async () => {
  const history = fc.array(step, { minLength: 20, maxLength: 200 })
  await fc.assert(
    fc.asyncProperty(history, fc.constantFrom(OFF, ON), async (steps, rules) => {
      const fixture = new DeliveryFixture(rules)
      const subscribers: Subscriber[] = []
      for (const one of steps) {
        if (one.do === 'crash') fixture.crash()
        else if (one.do === 'user') fixture.userEvent()
        else if (one.do === 'subscribe') subscribers.push(new Subscriber(fixture, one.policy, one.buffer))
        else if (one.do === 'take') subscribers.at(one.who % (subscribers.length || 1))?.take(one.events)
        else act(fixture, one)
        await nextTurn()
      }
      fixture.settle()
      const actual = fixture.actual()
      const mirrored = fixture.mirror.members().map(({ name, incarnation }) => `${name}@${incarnation}`)
      assert.deepEqual(
        mirrored,
        actual.map((member) => member.split(' ')[0]),
        'the mirror is the table',
      )
      for (const subscriber of subscribers) subscriber.take(100_000)
      await nextTurn()
      // Coalescing hides members that were away and returned unchanged, and so does a
      // restart of the actors.
      const shown = (member: string) =>
        rules === ON || fixture.isCrashed ? member.replace(/@\d+/, '') : member
      for (const subscriber of subscribers)
        check(subscriber, actual, fixture.isCrashed ? 'crashed' : fixture.users, shown)
    }),
    { numRuns: 300 },
  )
})

function check(
  { policy, since, readerView, failure }: Subscriber,
  actual: readonly string[],
  sent: number | 'crashed',
  shown: (member: string) => string,
): void {
  if (failure !== undefined) {
    if (!(failure instanceof SubscriptionOverflow)) throw failure
    assert.equal(policy, 'lossless')
    assert.ok(failure.count > 0)
    return
  }
  assert.deepEqual(readerView.view().map(shown), actual.map(shown), policy)
  // Lost user events cannot be counted after a crash.
  if (sent === 'crashed') return
  // A late subscriber also gets the events that waited for listeners when it began.
  const counted = readerView.users + readerView.lost
  if (policy === 'lossless') assert.equal(readerView.lost, 0)
  assert.ok(counted >= sent - since, `${policy}: ${counted} of ${sent - since}`)
  if (policy !== 'drop-oldest') assert.ok(counted <= sent)
}

test('reports members that were not yet delivered before a crash', () => {
  const fixture = new DeliveryFixture(OFF, ['member-join', 'member-failed', 'lagged'])
  fixture.listenerTime = 100
  for (let row = 0; row < 30; row++) {
    fixture.happen(row, 0)
    fixture.pass()
  }
  fixture.pass()
  fixture.turn()
  assert.deepEqual([fixture.emitted.length, fixture.mirror.size], [1, 30])
  fixture.crash()
  fixture.settle()
  fixture.happen(30, 0)
  fixture.settle()
  const types = fixture.emitted.map(({ type }) => type)
  assert.deepEqual(types, [...Array(8).fill('member-join'), 'lagged', 'member-join'])
  const lagged = fixture.emitted[8]
  assert.ok(lagged.type === 'lagged' && lagged.count === 22 && lagged.members.length === 30)
})

test('delivers at most 256 events in a turn, and one to slow listeners', () => {
  for (const [listenerTime, most] of [
    [100, 1],
    [0, 256],
    [0.5, 11],
  ]) {
    const fixture = new DeliveryFixture(OFF, ['member-join'])
    fixture.listenerTime = listenerTime
    for (let row = 0; row < 1_000; row++) fixture.happen(row, 0)
    fixture.pass()
    fixture.turn()
    assert.ok(
      fixture.emitted.length <= most && fixture.emitted.length > 0,
      `${fixture.emitted.length} in one turn`,
    )
    for (let turns = 1; turns < 300; turns++) {
      const before = fixture.emitted.length
      fixture.pass()
      fixture.turn()
      assert.ok(fixture.emitted.length - before <= most)
    }
    if (listenerTime === 0) assert.equal(fixture.emitted.length, 1_000)
  }
})

test('updates the mirror without waiting for listeners', () => {
  const fixture = new DeliveryFixture(OFF, ['member-join'])
  fixture.listenerTime = 100
  for (let row = 0; row < 5_000; row++) {
    fixture.happen(row, 0)
    if (row % 50 === 0) fixture.pass()
  }
  fixture.pass()
  fixture.pass()
  assert.equal(fixture.mirror.size, 5_000)
  assert.ok(fixture.emitted.length < 10)
})

test('begins a late subscription with the members delivered so far', async () => {
  const fixture = new DeliveryFixture(OFF, ['member-join'])
  fixture.listenerTime = 100
  for (let row = 0; row < 20; row++) fixture.happen(row, 0)
  fixture.pass()
  fixture.pass()
  for (let i = 0; i < 5; i++) fixture.turn()
  assert.equal(fixture.mirror.size, 20)
  const events: ClusterEvent[] = []
  const iterator = fixture.listeners.iterate({ types: ['members', 'member-join'] })
  fixture.settle()
  for (let i = 0; i < 16; i++) events.push((await iterator.next()).value)
  const [first, ...rest] = events
  assert.ok(first.type === 'members' && first.members.length === 5)
  const names = [first, ...rest].flatMap((event) =>
    'members' in event ? event.members.map(({ name }) => name) : [],
  )
  assert.equal(new Set(names).size, 20)
  assert.equal(names.length, 20)
})

test('begins with the members of the events so far, since later events may name no others', async () => {
  const fixture = new DeliveryFixture(ON)
  fixture.happen(0, 0)
  fixture.pass()
  assert.equal(fixture.mirror.size, 1)
  const subscriber = new Subscriber(fixture, 'latest-per-member', 100)
  // The member fails and is forgotten while its events are held back, so nobody ever hears of it.
  fixture.happen(0, 1)
  fixture.happen(0, 2)
  fixture.settle()
  subscriber.take(100)
  await nextTurn()
  assert.equal(fixture.mirror.size, 0)
  assert.deepEqual(subscriber.readerView.view(), [])
})

test('keeps no earlier states once all events are delivered', () => {
  const mirror = new Mirror()
  const told = new DeliveredMembers(mirror)
  const pack = new ByteBuffer()
  writeMemberRecord(pack, EVENT.memberJoin, {
    ...COMMON_FIELDS,
    row: 0,
    instance: 1,
    incarnation: 1,
    status: 1,
    name: utf8('m'),
  })
  const bytes = pack.take()
  mirror.apply(bytes, 1)
  assert.deepEqual([told.isBehind, told.members()], [true, []])
  told.deliver(new EventReader(bytes))
  writeMemberRecord(pack, EVENT.memberState, {
    ...COMMON_FIELDS,
    row: 0,
    instance: 1,
    incarnation: 1,
    status: 2,
    name: utf8('m'),
  })
  mirror.apply(pack.take(), 2)
  told.onCaughtUp(1)
  assert.deepEqual(
    told.members().map(({ status }) => status),
    ['alive'],
  )
  told.onCaughtUp(2)
  assert.equal(told.isBehind, false)
  assert.deepEqual(
    told.members().map(({ status }) => status),
    ['leaving'],
  )
})

/** The facades of processes that share a member: each gets all events, at its own speed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Facades } from '../../../../src/dispatch/delivery/facades.ts'
import { MemberView } from '../../../../src/dispatch/member-view.ts'
import { EventPositionTracker } from '../../../../src/mail/event-position.ts'
import {
  EVENT,
  EventReader,
  type MemberEventKind,
  writeMemberRecord,
  writeUserEvent,
} from '../../../../src/mail/event-records.ts'
import { SummedEvents } from '../../../../src/mail/event-summary.ts'
import type { EventDelivery, MirrorUpdate } from '../../../../src/mail/mail.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { ReceivedEvents } from '../../../../workers/share/received-events.ts'
import { assertNoViews } from '../../../support/actors/kept-views.ts'
import { type Sender, userEvent } from '../../../support/actors/user-event.ts'
import { utf8 } from '../../../support/text.ts'

const NO_COALESCING = {
  coalescePeriod: 0,
  quiescentPeriod: 0,
  userCoalescePeriod: 0,
  userQuiescentPeriod: 0,
}

/** A member that processes share, with what each facade has got. */
class Shared {
  readonly clock = { now: 0 }
  readonly view = new MemberView(utf8('m0'))
  readonly got = new Map<number, (EventDelivery | MirrorUpdate)[]>()
  readonly facades = new Facades(
    { ...NO_COALESCING, share: {} },
    this.clock,
    this.view,
    (mail, processIndex) =>
      this.got.set(processIndex, [...(this.got.get(processIndex) ?? []), structuredClone(mail)]),
  )
  #through = 0

  member(name: string, row: number, kind: MemberEventKind = EVENT.memberJoin): void {
    this.#add((to) =>
      writeMemberRecord(to, kind, {
        row,
        incarnation: 1,
        status: kind === EVENT.memberFailed ? 4 : 1,
        instance: 1,
        statusTime: 0,
        port: 7946,
        versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
        address: Uint8Array.of(127, 0, 0, 1),
        name: utf8(name),
        meta: utf8(''),
      }),
    )
  }

  userEvent(time: number, sender?: Sender): void {
    this.#add((to) => writeUserEvent(to, time, 'single', userEvent('deploy', '', sender)))
  }

  #add(write: (to: ByteBuffer) => void): void {
    const to = new ByteBuffer()
    write(to)
    const bytes = to.take()
    this.view.apply(bytes)
    this.#through += 1
    this.facades.add(bytes, this.#through)
    if (this.#through <= 8) assertNoViews(this.facades, 'Facades')
  }

  /** The events that a facade has got, as kind and name, or kind and Lamport time. */
  heard(processIndex: number): string[] {
    const events: string[] = []
    for (const mail of this.got.get(processIndex) ?? []) {
      if (mail.type === 'mirror') continue
      for (let i = 0; i < mail.runs.length; i += 3) {
        const reader: EventReader = new EventReader(mail.buffers[mail.runs[i]], mail.runs[i + 1])
        for (let left = mail.runs[i + 2]; left > 0; left--, reader.next()) {
          const what = reader.isMember ? Buffer.from(reader.name).toString() : reader.lamportTime
          events.push(`${reader.kind} ${what}`)
        }
      }
    }
    return events
  }

  lagged(processIndex: number): number {
    return (this.got.get(processIndex) ?? []).reduce(
      (sum, mail) => sum + ('lagged' in mail ? mail.lagged : 0),
      0,
    )
  }

  /** The names in the mirror of a facade. */
  known(processIndex: number): string[] {
    const names = new Set<string>()
    for (const mail of this.got.get(processIndex) ?? []) {
      const fresh = mail.type === 'mirror' ? [mail.bytes] : mail.buffers.slice(0, 1)
      for (const bytes of fresh)
        for (const reader = new EventReader(bytes); !reader.atEnd; reader.next())
          if (reader.isMember) names.add(Buffer.from(reader.name).toString())
    }
    return [...names]
  }
}

const { memberJoin, memberFailed } = EVENT

test('a process that attaches gets all members, and then the same events as the first one', () => {
  const shared = new Shared()
  shared.member('m0', 0)
  shared.member('m1', 1)
  shared.member('m2', 2)
  shared.member('m2', 2, memberFailed)
  shared.facades.attach({ type: 'attach', processIndex: 1 })
  assert.deepEqual(shared.heard(1), [`${memberJoin} m0`, `${memberJoin} m1`])
  assert.deepEqual(shared.known(1), ['m0', 'm1', 'm2'])
  shared.userEvent(7)
  shared.member('m1', 1, memberFailed)
  assert.deepEqual(shared.heard(0).slice(-2), [`${EVENT.userEvent} 7`, `${memberFailed} m1`])
  assert.deepEqual(shared.heard(1).slice(-2), [`${EVENT.userEvent} 7`, `${memberFailed} m1`])
})

test('a slow process delays no other one, and gets its events later', () => {
  const shared = new Shared()
  shared.member('m0', 0)
  for (const processIndex of [1, 2]) shared.facades.attach({ type: 'attach', processIndex })
  for (let time = 1; time <= 100; time++) {
    shared.userEvent(time)
    for (const processIndex of [0, 2])
      shared.facades.control({
        type: 'events-handled',
        seq: shared.got.get(processIndex)?.length ?? 0,
        processIndex,
      })
  }
  assert.equal(shared.heard(0).length, 101)
  assert.equal(shared.heard(2).length, 101)
  assert.equal(shared.heard(1).length, 8)
  shared.facades.control({ type: 'events-handled', seq: 8, processIndex: 1 })
  assert.deepEqual(shared.heard(1), shared.heard(2))
})

test('a process that comes back gets no join events, but the user events that it has missed', () => {
  const shared = new Shared()
  shared.member('m0', 0)
  for (const time of [5, 6, 7]) shared.userEvent(time)
  const received = { streams: [], nextTime: 6, nextAgentTime: 6 }
  shared.facades.attach({ type: 'attach', processIndex: 1, received })
  assert.deepEqual(shared.heard(1), [`${EVENT.userEvent} 6`, `${EVENT.userEvent} 7`])
  assert.deepEqual(shared.known(1), ['m0'])
  // Fetched late by the process that continues the member.
  for (const time of [4, 8]) shared.userEvent(time)
  assert.deepEqual(shared.heard(0).slice(-2), [`${EVENT.userEvent} 4`, `${EVENT.userEvent} 8`])
  assert.deepEqual(shared.heard(1).slice(-2), [`${EVENT.userEvent} 7`, `${EVENT.userEvent} 8`])
  assert.equal(shared.lagged(1), 0)
  shared.clock.now = 61_000
  shared.facades.attach({ type: 'attach', processIndex: 2, received })
  assert.deepEqual(shared.heard(2), [], 'after a minute they are forgotten')
  assert.equal(shared.lagged(2), 1)
})

test('a process that comes back gets each numbered event once, whatever their Lamport times are', () => {
  const shared = new Shared()
  shared.member('m0', 0)
  const from = (name: string, number: number) => ({ name, processNumber: 1, number })
  shared.userEvent(20, from('m1', 4))
  shared.userEvent(19, from('m2', 7))
  // The last one that it has heard of m1 is later than those that it lacks of m2.
  const streams = [['1 m1', [1, 5]] as const, ['1 m2', [1, 7]] as const]
  shared.facades.attach({
    type: 'attach',
    processIndex: 1,
    received: { streams, nextTime: 21, nextAgentTime: 0 },
  })
  shared.userEvent(12, from('m1', 3))
  shared.userEvent(18, from('m2', 8))
  shared.userEvent(9, from('m3', 1))
  assert.deepEqual(
    shared.heard(1),
    [19, 18, 9].map((time) => `${EVENT.userEvent} ${time}`),
  )
  assert.equal(shared.lagged(1), 0)
})

/** What a process remembers of the deliveries that it has got. */
function receivedBy(shared: Shared, processIndex: number): ReceivedEvents {
  const received = new ReceivedEvents(new Uint8Array(0), shared.clock, () => undefined)
  for (const mail of shared.got.get(processIndex) ?? []) if (mail.type === 'events') received.add(mail)
  return received
}

test('events that only a killed host process had for a slow process are counted in lagged', () => {
  const killed = new Shared()
  killed.member('m0', 0)
  const send = (from: number, to: number) => {
    for (let number = from; number <= to; number++)
      killed.userEvent(number, { name: 'm1', processNumber: 1, number })
  }
  send(57, 60)
  killed.facades.attach({ type: 'attach', processIndex: 1 })
  send(61, 100)
  killed.facades.attach({ type: 'attach', processIndex: 2 })
  send(101, 103)
  const slow = receivedBy(killed, 1)
  const { recent, summary } = receivedBy(killed, 2)
  const next = new Shared()
  next.facades.inherit({ type: 'recent-events', bytes: recent, summary })
  next.member('m0', 0)
  next.facades.attach({ type: 'attach', processIndex: 1, received: slow.summary })
  const delivered = killed.heard(1).length - 1
  assert.deepEqual([delivered, next.lagged(1), next.heard(1).length], [7, 33, 3])
  for (const mail of next.got.get(1) ?? []) if (mail.type === 'events') slow.add(mail)
  next.facades.attach({ type: 'attach', processIndex: 2, received: slow.summary })
  assert.deepEqual([next.lagged(2), next.heard(2)], [0, []], 'a second move reports nothing')
})

test('a process that takes over continues the sequences that it has no event of', () => {
  const old = new Shared()
  old.member('m0', 0)
  old.userEvent(1, { name: 'busy sender', processNumber: 7, number: 334 })
  old.userEvent(2, { name: 'm2', processNumber: 8, number: 5 })
  old.facades.attach({ type: 'attach', processIndex: 1 })
  old.userEvent(3, { name: 'm2', processNumber: 8, number: 6 })
  const tracker = new EventPositionTracker({ first: 0, next: 0, sequences: [] })
  const received = new ReceivedEvents(new Uint8Array(0), old.clock, () => tracker.position)
  for (const mail of old.got.get(1) ?? []) {
    if (mail.type !== 'events') continue
    received.add(mail)
    tracker.addAll(mail)
  }
  assert.deepEqual(
    received.position.sequences.map(({ source, processNumber, next }) => [source, processNumber, next]),
    [
      ['busy sender', 7, 335],
      ['m2', 8, 7],
    ],
  )
})

test('a slow process gets all its events when the member closes', () => {
  const shared = new Shared()
  shared.member('m0', 0)
  shared.facades.attach({ type: 'attach', processIndex: 1 })
  for (let time = 1; time <= 40; time++) shared.userEvent(time)
  shared.facades.flush()
  assert.equal(shared.heard(1).length, 41)
  for (let time = 41; time <= 60; time++) shared.userEvent(time)
  assert.equal(shared.heard(1).length, 61)
})

test('a process that detaches gets nothing more, and one that attaches learns of the connection', () => {
  const shared = new Shared()
  shared.member('m0', 0)
  shared.facades.notice({ type: 'connection', connection: 'joined', previous: 'joining' })
  shared.facades.attach({ type: 'attach', processIndex: 1 })
  const notices = (shared.got.get(1) ?? []).flatMap((mail) => (mail.type === 'events' ? mail.notices : []))
  assert.deepEqual(notices, [{ type: 'connection', connection: 'joined', previous: 'isolated' }])
  shared.facades.detach(1)
  shared.userEvent(1)
  assert.deepEqual(shared.heard(1), [`${memberJoin} m0`])
})

test('a process that reattaches after an absence of the member learns of it, and a new process does not', () => {
  const shared = new Shared()
  const received = new SummedEvents().summary
  shared.member('m0', 0)
  shared.facades.attach({ type: 'attach', processIndex: 1, received })
  const isTold = (processIndex: number) =>
    shared.got.get(processIndex)?.some((mail) => 'hasUncountedLoss' in mail)
  assert.equal(isTold(1), false)
  shared.facades.notice({ type: 'uncounted-loss' })
  shared.facades.attach({ type: 'attach', processIndex: 2, received })
  shared.facades.attach({ type: 'attach', processIndex: 3 })
  assert.deepEqual([0, 1, 2, 3].filter(isTold), [0, 1, 2])
})

/** Coalescing: which events are held, for how long, and what is delivered then. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterEvent } from '../../../../src/cluster/event-types.ts'
import { EventQueue } from '../../../../src/cluster/events/event-queue.ts'
import { DeliveredMembers } from '../../../../src/cluster/members/delivered-members.ts'
import { Mirror } from '../../../../src/cluster/members/mirror.ts'
import { type CoalesceRules, Coalescing } from '../../../../src/dispatch/delivery/coalescing.ts'
import { type DeliveredState, isLegal, stateAfter } from '../../../../src/mail/event-folding.ts'
import {
  EVENT,
  EventReader,
  type MemberEventKind,
  writeMemberRecord,
  writeUserEvent,
} from '../../../../src/mail/event-records.ts'
import type { EventDelivery, MirrorUpdate } from '../../../../src/mail/mail.ts'
import { validateOptions } from '../../../../src/options/options.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import { userEvent } from '../../../support/actors/user-event.ts'
import fc from '../../../support/fast-check.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const KINDS: Record<string, MemberEventKind> = {
  join: EVENT.memberJoin,
  leave: EVENT.memberLeave,
  failed: EVENT.memberFailed,
  update: EVENT.memberUpdate,
  reap: EVENT.memberReap,
  change: EVENT.memberState,
}
const STATUS_AFTER: Record<string, number> = { failed: 4, leave: 3, reap: 3 }
const BOTH: CoalesceRules = {
  coalescePeriod: 1_000,
  quiescentPeriod: 300,
  userCoalescePeriod: 1_000,
  userQuiescentPeriod: 300,
}
const OFF: CoalesceRules = {
  coalescePeriod: 0,
  quiescentPeriod: 0,
  userCoalescePeriod: 0,
  userQuiescentPeriod: 0,
}

/**
 * Coalescing in virtual time. The application handles each delivery at once, unless
 * `isSlow` is set.
 */
class Pool {
  readonly gate: Coalescing
  readonly heard: string[] = []
  readonly mirror = new Map<string, number>()
  readonly #rows = new Map<string, number>()
  readonly #stage: EventQueue
  readonly #news: EventDelivery[] = []
  isSlow = false
  now = 0
  #through = 0

  constructor(rules: CoalesceRules) {
    const respond = () => Promise.reject(new Error('no queries here'))
    const sink = {
      isUsed: true,
      wants: () => true,
      emit: (event: ClusterEvent) => this.#hear(event),
      restarted: () => undefined,
      dropped: () => undefined,
      onUncountedLoss: () => undefined,
      respond,
    }
    // Each turn runs at once.
    this.#stage = new EventQueue(
      sink,
      { now: () => 0, date: () => 0, defer: (serve) => serve() },
      new DeliveredMembers(new Mirror()),
      () => undefined,
    )
    this.#stage.open()
    this.gate = new Coalescing(rules, this, (news) => this.#take(news))
  }

  /** Brings member events as «kind name [role]», in one buffer. */
  tell(...facts: string[]): void {
    const pack = new ByteBuffer()
    for (const fact of facts) {
      const [kind, name, role = ''] = fact.split(' ')
      const row = this.#rows.get(name) ?? this.#rows.size
      this.#rows.set(name, row)
      this.#through += 1
      writeMemberRecord(pack, KINDS[kind], {
        row,
        incarnation: 1,
        status: STATUS_AFTER[kind] ?? 1,
        instance: 1,
        statusTime: 0,
        port: 7946,
        versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
        address: Uint8Array.of(127, 0, 0, 1),
        name: utf8(name),
        meta: encodeTags({ role }, 5),
      })
    }
    this.gate.add(pack.take(), this.#through)
  }

  /** Brings user events as «name@time payload». */
  event(...events: string[]): void {
    this.#user('coalesce', events)
  }

  single(...events: string[]): void {
    this.#user('single', events)
  }

  advance(milliseconds: number): void {
    const until = this.now + milliseconds
    while (this.gate.wakeAt <= until) {
      this.now = Math.max(this.now, this.gate.wakeAt)
      this.gate.wake()
    }
    this.now = until
  }

  /** The application handles all deliveries so far. */
  take(): void {
    this.isSlow = false
    for (const { seq } of this.#news.splice(0)) this.gate.onEventsHandled(seq)
  }

  newlyHeard(): string[] {
    return this.heard.splice(0)
  }

  #user(coalesce: 'coalesce' | 'single', events: string[]): void {
    const pack = new ByteBuffer()
    for (const event of events) {
      const [, name, time, payload = ''] = /^(.*?)@(\d+) ?(.*)$/.exec(event) ?? []
      writeUserEvent(pack, Number(time), coalesce, userEvent(name, payload))
    }
    this.gate.add(pack.take(), this.#through)
  }

  #take(news: EventDelivery | MirrorUpdate): void {
    const buffers = news.type === 'mirror' ? [news.bytes] : news.buffers.slice(0, 1)
    for (const buffer of buffers) {
      for (const reader = new EventReader(buffer); !reader.atEnd; reader.next()) {
        if (reader.isMember) this.mirror.set(textOf(reader.name), reader.kind)
      }
    }
    if (news.type === 'mirror') return this.gate.delivery.onMirrorApplied(news.seq)
    this.#stage.add(news)
    if (this.isSlow) this.#news.push(news)
    else this.gate.onEventsHandled(news.seq)
  }

  #hear(event: ClusterEvent): void {
    if (event.type === 'user-event') {
      this.heard.push(`${event.name}@${event.lamportTime} ${textOf(event.payload)}`.trim())
    } else if ('members' in event) {
      const members = event.members.map(({ name, tags }) => `${name}${tags.role ? `:${tags.role}` : ''}`)
      this.heard.push(`${event.type.slice('member-'.length)} ${members.join(' ')}`)
    }
  }
}

/** An application that knows these members as alive. */
function knowing(...names: string[]): Pool {
  const pool = new Pool(BOTH)
  pool.tell(...names.map((name) => `join ${name}`))
  pool.advance(2_000)
  pool.newlyHeard()
  return pool
}

test('delivers held events after the quiescent period', () => {
  const pool = new Pool(BOTH)
  pool.tell('join a')
  pool.advance(299)
  pool.tell('join b')
  pool.advance(299)
  assert.deepEqual(pool.heard, [])
  pool.advance(1)
  assert.deepEqual(pool.heard, ['join a b'])
})

test('delivers held events after the coalesce period', () => {
  const pool = new Pool(BOTH)
  for (let i = 0; i < 10; i++) {
    pool.tell(`join m${i}`)
    pool.advance(110)
  }
  assert.deepEqual(pool.heard, ['join m0 m1 m2 m3 m4 m5 m6 m7 m8 m9'])
})

test('passes events on at once that it does not hold', () => {
  const pool = new Pool({ ...BOTH, userCoalescePeriod: 0, userQuiescentPeriod: 0 })
  pool.tell('join a')
  pool.event('deploy@1')
  assert.deepEqual(pool.heard, ['deploy@1'])
  const users = new Pool({ ...OFF, userCoalescePeriod: 1_000, userQuiescentPeriod: 300 })
  users.event('deploy@1')
  users.tell('join a')
  assert.deepEqual(users.heard, ['join a'])
})

test('passes all events on at once when it is off', () => {
  const pool = new Pool(OFF)
  pool.tell('join a', 'update a')
  pool.event('deploy@1')
  assert.deepEqual(pool.heard, ['join a', 'update a', 'deploy@1'])
  assert.equal(pool.gate.wakeAt, Number.POSITIVE_INFINITY)
})

test('delivers the last state of each member', () => {
  const pool = knowing('bar', 'zip', 'dead', 'foo')
  pool.tell('failed foo', 'failed dead')
  pool.advance(2_000)
  pool.newlyHeard()
  pool.tell('join foo', 'leave foo', 'leave bar', 'update zip foo', 'update zip bar', 'reap dead')
  pool.advance(2_000)
  assert.deepEqual(pool.newlyHeard(), ['update zip:bar', 'leave foo bar', 'reap dead'])
})

test('delivers one update of a member per window', () => {
  const pool = knowing('foo')
  pool.tell('update foo one')
  pool.advance(2_000)
  pool.tell('update foo two')
  pool.advance(2_000)
  assert.deepEqual(pool.heard, ['update foo:one', 'update foo:two'])
})

test('holds all types of member events', () => {
  const pool = new Pool({ ...BOTH, userCoalescePeriod: 0, userQuiescentPeriod: 0 })
  for (const kind of ['join', 'update', 'failed', 'leave', 'reap']) {
    pool.tell(`${kind} m`)
    assert.deepEqual(pool.heard, [], kind)
  }
  pool.event('a@1')
  assert.deepEqual(pool.heard, ['a@1'])
})

test('delivers an update only once', () => {
  const pool = knowing('foo')
  pool.tell('update foo')
  pool.advance(2_000)
  for (let i = 0; i < 5; i++) {
    pool.tell(`join other-${i}`)
    pool.advance(2_000)
  }
  assert.deepEqual(
    pool.heard.filter((event) => event.includes('foo')),
    ['update foo'],
  )
})

test('leaves out a member that went and came back unchanged', () => {
  const pool = knowing('foo', 'bar')
  pool.tell('failed foo', 'join foo', 'failed bar', 'join bar web')
  pool.advance(2_000)
  assert.deepEqual(pool.heard, ['update bar:web'])
})

test('leaves out a member that came and went', () => {
  const pool = new Pool(BOTH)
  pool.tell('join foo', 'failed foo', 'leave foo', 'reap foo', 'join bar', 'update bar web')
  pool.advance(2_000)
  assert.deepEqual(pool.heard, ['join bar:web'])
})

test('never delays the mirror', () => {
  const pool = new Pool(BOTH)
  pool.tell('join foo')
  assert.equal(pool.mirror.get('foo'), EVENT.memberJoin)
  pool.tell('reap foo')
  assert.equal(pool.mirror.get('foo'), EVENT.memberReap)
})

test('delivers the user events with the highest Lamport time', () => {
  const pool = new Pool(BOTH)
  pool.event('foo@1', 'foo@2', 'bar@2 test1', 'bar@2 test2', 'foo@1 late')
  pool.advance(2_000)
  assert.deepEqual(pool.heard, ['foo@2', 'bar@2 test1', 'bar@2 test2'])
  pool.newlyHeard()
  pool.event('foo@1')
  pool.advance(2_000)
  assert.deepEqual(pool.heard, ['foo@1'], 'what was flushed is forgotten')
})

test('holds only user events whose sender allows it', () => {
  const pool = new Pool(BOTH)
  pool.single('foo@1', 'foo@2')
  assert.deepEqual(pool.heard, ['foo@1', 'foo@2'])
})

test('delivers held user events early at the limit', () => {
  const pool = new Pool(BOTH)
  for (let i = 0; i < 20_000; i += 1_000)
    pool.event(...Array.from({ length: 1_000 }, (_, j) => `name-${i + j}@${i + j}`))
  assert.ok(pool.heard.length >= 16_384, `${pool.heard.length} heard before time`)
  pool.advance(2_000)
  assert.equal(pool.heard.length, 20_000)
})

test('merges member events for a slow application', () => {
  const pool = knowing('foo', 'bar')
  pool.isSlow = true
  for (let i = 1; i <= 8; i++) pool.single(`fill@${i}`)
  pool.newlyHeard()
  pool.tell('failed foo', 'update bar a')
  pool.advance(5_000)
  pool.tell('leave foo', 'update bar b', 'join new')
  pool.advance(5_000)
  assert.deepEqual(pool.heard, [])
  pool.take()
  pool.advance(2_000)
  assert.deepEqual(pool.heard, ['join new', 'update bar:b', 'leave foo'])
})

test('rejects one period without the other', () => {
  assert.throws(
    () => validateOptions({ coalescePeriod: 3_000 }, 'x'),
    /option quiescentPeriod is 0.*coalescePeriod/,
  )
  assert.throws(() => validateOptions({ userQuiescentPeriod: 1 }, 'x'), /option userCoalescePeriod is 0/)
  assert.equal(validateOptions({ coalescePeriod: 3_000, quiescentPeriod: 1_000 }, 'x').coalescePeriod, 3_000)
})

const NEXT: Record<DeliveredState, string[]> = {
  nothing: ['join'],
  alive: ['update', 'failed', 'leave', 'change'],
  failed: ['join', 'leave', 'reap', 'change'],
  left: ['join', 'reap', 'change'],
}

test('delivers a possible sequence for any history', () => {
  const steps = fc.array(
    fc.record({ member: fc.nat(4), choice: fc.nat(9), pause: fc.constantFrom(0, 0, 0, 100, 400, 1_500) }),
    { maxLength: 60 },
  )
  fc.assert(
    fc.property(steps, fc.boolean(), (lives, isSlow) => {
      const pool = new Pool(BOTH)
      const truth = new Map<string, DeliveredState>()
      const updates = new Map<string, number>()
      pool.isSlow = isSlow
      for (const { member, choice, pause } of lives) {
        const name = `m${member}`
        const known = truth.get(name) ?? 'nothing'
        const kind = NEXT[known][choice % NEXT[known].length]
        truth.set(name, stateAfter(known, KINDS[kind]))
        if (kind === 'update') updates.set(name, (updates.get(name) ?? 0) + 1)
        pool.tell(`${kind} ${name}`)
        pool.advance(pause)
      }
      pool.take()
      pool.advance(5_000)
      pool.take()
      const heard = new Map<string, DeliveredState>()
      for (const event of pool.heard) {
        const [kind, ...names] = event.split(' ')
        for (const name of names) {
          const known = heard.get(name) ?? 'nothing'
          assert.ok(isLegal(known, KINDS[kind]), `${kind} after ${known} in ${pool.heard}`)
          heard.set(name, stateAfter(known, KINDS[kind]))
          if (kind === 'update') updates.set(name, (updates.get(name) ?? 0) - 1)
        }
      }
      for (const [name, known] of truth) {
        const isUnheard = (heard.get(name) ?? 'nothing') === 'nothing' && known !== 'alive'
        assert.ok(isUnheard || heard.get(name) === known, `${name} is ${known}, heard: ${pool.heard}`)
        assert.ok((updates.get(name) ?? 0) >= 0, `an update of ${name} was heard twice`)
      }
    }),
    { numRuns: 500 },
  )
})

test('delivers the newest user events of any window', () => {
  const events = fc.array(
    fc.record({ name: fc.constantFrom('a', 'b', 'c'), time: fc.integer({ min: 1, max: 9 }) }),
    {
      minLength: 1,
      maxLength: 40,
    },
  )
  fc.assert(
    fc.property(events, (window) => {
      const pool = new Pool(BOTH)
      const unique = [...new Set(window.map(({ name, time }) => `${name}@${time}`))]
      pool.event(...unique)
      pool.advance(2_000)
      const newest = unique.filter((event) => {
        const [name, time] = event.split('@')
        return unique.every(
          (other) => !other.startsWith(`${name}@`) || Number(other.split('@')[1]) <= Number(time),
        )
      })
      assert.deepEqual([...pool.heard].sort(), newest.sort())
    }),
  )
})

test('delivers 4 MiB of held user events early, and holds later ones again', () => {
  const pool = new Pool(BOTH)
  const payload = 'x'.repeat(8_192)
  pool.event(...Array.from({ length: 512 }, (_, i) => `name-${i}@${i} ${payload}`))
  assert.notEqual(pool.newlyHeard().length, 0)
  pool.advance(2_000)
  pool.newlyHeard()
  pool.event('deploy@600')
  pool.event('deploy@601')
  pool.advance(2_000)
  assert.deepEqual(pool.newlyHeard(), ['deploy@601'])
})

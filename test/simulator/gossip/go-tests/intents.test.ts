/**
 * Tests of clocks, tags and intents, and intents in any order. A title names the Serf test that
 * covers the same case. The case and some input values are shared with it, but no code or wording.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RecentIntents } from '../../../../src/gossip/membership/intents.ts'
import { EventReader } from '../../../../src/mail/event-records.ts'
import { memberOf } from '../../../../src/mail/member.ts'
import { validateOptions } from '../../../../src/options/options.ts'
import { LamportClock } from '../../../../src/util/lamport-clock.ts'
import { decodeTags, encodeTags } from '../../../../src/wire/tags.ts'
import {
  alive,
  dead,
  joinIntent,
  LoneGossip,
  leaveIntent,
  userEvent,
} from '../../../support/actors/gossip-alone.ts'
import fc from '../../../support/fast-check.ts'
import { textOf, utf8 } from '../../../support/text.ts'

/** The last state of a member that the application knows. */
function lastState(lone: LoneGossip, name: string) {
  lone.advance(10)
  let last: ReturnType<typeof memberOf> | undefined
  for (const mail of lone.toDispatch) {
    if (mail.type !== 'events') continue
    for (const reader = new EventReader(mail.bytes); !reader.atEnd; reader.next()) {
      if (reader.isMember && textOf(reader.name) === name) last = memberOf(reader)
    }
  }
  return last && { status: last.status, statusTime: last.statusTime }
}

const PEER = alive({ incarnation: 1, name: 'peer' })

/** A cluster of two whose peer has joined at this Lamport time. */
function joinedAt(lamportTime: number): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(PEER, joinIntent('peer', lamportTime))
  lone.advance(5_000)
  lone.toDetector.length = 0
  return lone
}

/** Whether the actor passes this message on. */
function passesOn(lone: LoneGossip, message: Uint8Array): boolean {
  lone.toDetector.length = 0
  lone.receive(message)
  lone.advance(5_000)
  return lone.hasGossiped(message)
}

test('TestLamportClock: it counts, and witnesses only what is not behind it', () => {
  const clock = new LamportClock(0)
  assert.equal(clock.time, 0)
  assert.equal(clock.increment(), 1)
  for (const seen of [41, 41, 30]) clock.witness(seen)
  assert.equal(clock.time, 42)
})

test('TestDelegate_NodeMeta_Old: at version 2 the meta is the bare role, and reads back as the role', () => {
  assert.deepEqual(encodeTags({ role: 'test', zone: 'a' }, 2), utf8('test'))
  assert.deepEqual({ ...decodeTags(utf8('test')) }, { role: 'test' })
  assert.throws(() => validateOptions({ protocolVersion: 2, tags: { role: 'x'.repeat(513) } }, 'x'), /512/)
})

test('TestDelegate_NodeMeta_New: from version 3 on the meta holds all tags, and its size is limited', () => {
  for (const version of [3, 4, 5]) {
    const meta = encodeTags({ role: 'test', zone: 'a' }, version)
    assert.equal(meta[0], 255)
    assert.deepEqual({ ...decodeTags(meta) }, { role: 'test', zone: 'a' })
  }
  assert.doesNotThrow(() => validateOptions({ tags: { role: 'x'.repeat(502) } }, 'x'))
  assert.throws(
    () => validateOptions({ tags: { role: 'x'.repeat(503) } }, 'x'),
    /at most 512 bytes when encoded, not 513/,
  )
})

test('returns tags with any keys and values unchanged', () => {
  const text = fc.oneof(
    fc.string({ maxLength: 20 }),
    fc.constantFrom('', '__proto__', 'constructor', 'role', '\n'),
  )
  fc.assert(
    fc.property(fc.array(fc.tuple(text, text), { maxLength: 8 }), (pairs) => {
      const tags: Record<string, string> = Object.create(null)
      for (const [name, value] of pairs) tags[name] = value
      const read = decodeTags(encodeTags(tags, 5))
      assert.equal(Object.getPrototypeOf(read), null)
      assert.deepEqual(Object.entries(read).sort(), Object.entries(tags).sort())
    }),
  )
  assert.deepEqual({ ...decodeTags(new Uint8Array(0)) }, { role: '' })
  assert.deepEqual({ ...decodeTags(Uint8Array.of(0x66, 0xff, 0xfe)) }, { role: 'f\ufffd\ufffd' })
})

test('TestSerf_join_pendingIntent: a join intent that precedes the member sets its status time', () => {
  const lone = new LoneGossip()
  lone.receive(joinIntent('peer', 5), PEER)
  assert.deepEqual(lastState(lone, 'peer'), { status: 'alive', statusTime: 5 })
})

test('TestSerf_join_pendingIntents: of a join and a newer leave that came before the member the leave counts', () => {
  const lone = new LoneGossip()
  lone.receive(joinIntent('peer', 5), leaveIntent('peer', 6), PEER)
  assert.deepEqual(lastState(lone, 'peer'), { status: 'leaving', statusTime: 6 })
})

test('TestSerf_leaveIntent_bufferEarly: a leave of somebody unknown is passed on the first time only, and kept', () => {
  const lone = joinedAt(1)
  assert.equal(passesOn(lone, leaveIntent('later', 10)), true)
  assert.equal(passesOn(lone, leaveIntent('later', 10)), false)
  lone.receive(alive({ incarnation: 1, name: 'later', address: [127, 0, 0, 9] }))
  assert.deepEqual(lastState(lone, 'later'), { status: 'leaving', statusTime: 10 })
})

test('TestSerf_leaveIntent_oldMessage: a leave older than the join is not passed on and not kept', () => {
  const lone = joinedAt(12)
  assert.equal(passesOn(lone, leaveIntent('peer', 10)), false)
  assert.deepEqual(lastState(lone, 'peer'), { status: 'alive', statusTime: 12 })
  assert.equal(passesOn(lone, leaveIntent('peer', 12)), false, 'nor one of the same time')
})

test('TestSerf_leaveIntent_newer: a leave newer than the join is passed on, makes leaving, and moves the clock past it', () => {
  const lone = joinedAt(12)
  assert.equal(passesOn(lone, leaveIntent('peer', 14)), true)
  assert.deepEqual(lastState(lone, 'peer'), { status: 'leaving', statusTime: 14 })
  assert.equal(lone.stats().member_time, 15)
})

test('TestSerf_joinIntent_bufferEarly: a join of somebody unknown is passed on the first time only, and kept', () => {
  const lone = joinedAt(1)
  assert.equal(passesOn(lone, joinIntent('later', 10)), true)
  assert.equal(passesOn(lone, joinIntent('later', 10)), false)
  lone.receive(alive({ incarnation: 1, name: 'later', address: [127, 0, 0, 9] }))
  assert.deepEqual(lastState(lone, 'later'), { status: 'alive', statusTime: 10 })
})

test('TestSerf_joinIntent_oldMessage: a join older than what is known is not passed on', () => {
  const lone = joinedAt(12)
  assert.equal(passesOn(lone, joinIntent('peer', 10)), false)
  assert.equal(lone.stats().member_time, 13)
})

test('TestSerf_joinIntent_newer: a newer join is passed on and moves time and clock', () => {
  const lone = joinedAt(12)
  assert.equal(passesOn(lone, joinIntent('peer', 14)), true)
  assert.equal(lone.stats().member_time, 15)
  lone.receive(leaveIntent('peer', 14))
  assert.equal(lastState(lone, 'peer')?.status, 'alive', 'its time is 14 now')
})

test('TestSerf_joinIntent_resetLeaving: a newer join of a leaving member makes it alive', () => {
  const lone = joinedAt(10)
  lone.receive(leaveIntent('peer', 12))
  assert.equal(passesOn(lone, joinIntent('peer', 14)), true)
  assert.deepEqual(lastState(lone, 'peer'), { status: 'alive', statusTime: 14 })
  assert.equal(lone.stats().member_time, 15)
})

test('TestRecentIntent: the newest by name, whatever its kind, until it is too old', () => {
  const recent = new RecentIntents()
  assert.equal(recent.get('foo'), undefined)
  const keep = (name: string, kind: 'join' | 'leave', lamportTime: number, receivedAt: number) =>
    recent.keep(name, { kind, lamportTime, receivedAt })
  assert.deepEqual(
    [keep('foo', 'join', 1, 0), keep('bar', 'leave', 2, 0), keep('baz', 'join', 3, 1_000)],
    [true, true, true],
  )
  assert.deepEqual(
    [keep('bar', 'join', 4, 0), keep('bar', 'join', 0, 0), keep('bar', 'join', 5, 0)],
    [true, false, true],
  )
  assert.deepEqual(
    ['foo', 'bar', 'baz', 'qux'].map((name) => recent.get(name)?.lamportTime),
    [1, 5, 3, undefined],
  )
  recent.dropBefore(1_000)
  assert.deepEqual(
    ['foo', 'bar', 'baz'].map((name) => recent.get(name)?.lamportTime),
    [undefined, undefined, 3],
  )
  recent.dropBefore(2_000)
  assert.equal(recent.size, 0)
})

test('TestMemberStatus_String: the statuses that a host sees have their names of Serf', () => {
  const lone = new LoneGossip()
  const seen: (string | undefined)[] = []
  for (const message of [
    PEER,
    leaveIntent('peer', 5),
    dead('peer', 1, 'peer'),
    alive({ incarnation: 2, name: 'peer' }),
  ]) {
    lone.receive(message)
    seen.push(lastState(lone, 'peer')?.status)
  }
  lone.receive(dead('peer', 2, 'other'))
  assert.deepEqual(
    [...seen, lastState(lone, 'peer')?.status],
    ['alive', 'leaving', 'left', 'alive', 'failed'],
  )
})

interface Intent {
  kind: 'join' | 'leave'
  time: number
}

const INTENTS = fc.uniqueArray(
  fc.record({
    kind: fc.constantFrom('join' as const, 'leave' as const),
    time: fc.integer({ min: 1, max: 40 }),
  }),
  { minLength: 1, maxLength: 12, selector: ({ time }) => time },
)

function receive(lone: LoneGossip, { kind, time }: Intent): void {
  lone.receive(kind === 'join' ? joinIntent('peer', time) : leaveIntent('peer', time))
}

test('follows the newest intent in any order, repeated or lost', () => {
  fc.assert(
    fc.property(INTENTS, fc.infiniteStream(fc.nat(99)), fc.nat(12), (intents, chance, introduced) => {
      const lone = new LoneGossip()
      const came: Intent[] = []
      const received = intents.flatMap((intent) => {
        const draw = chance.next().value
        return draw < 20 ? [] : draw < 50 ? [intent, intent] : [intent]
      })
      received.forEach((intent, i) => {
        if (i === introduced) lone.receive(PEER)
        receive(lone, intent)
        came.push(intent)
      })
      if (introduced >= received.length) lone.receive(PEER)
      const newest = came.toSorted((a, b) => b.time - a.time)[0]
      const status = newest?.kind === 'leave' ? 'leaving' : 'alive'
      assert.equal(lastState(lone, 'peer')?.status, status, JSON.stringify(came))
      assert.equal(lone.stats().member_time, 1 + Math.max(0, newest?.time ?? 0))
      lone.receive(dead('peer', 1, 'other'))
      assert.equal(lastState(lone, 'peer')?.status, status === 'leaving' ? 'left' : 'failed')
    }),
    { numRuns: 200 },
  )
})

test('delivers each user event once in any order, repeated or lost', () => {
  const events = fc.array(
    fc.record({ time: fc.integer({ min: 1, max: 600 }), name: fc.constantFrom('a', 'b') }),
    {
      maxLength: 40,
    },
  )
  fc.assert(
    fc.property(events, (came) => {
      const lone = new LoneGossip()
      lone.newEvents()
      const told: string[] = []
      for (const { time, name } of [...came, ...came]) {
        lone.command({ type: 'user-event', name: `own-${name}`, payload: null, coalesce: false })
        const message = userEvent(name, time)
        lone.receive(message, message)
        told.push(`user ${name}@${time}`)
      }
      const received = lone.newEvents().filter((fact) => !fact.includes('own-'))
      assert.equal(new Set(received).size, received.length, 'nothing twice')
      assert.ok(received.every((fact) => told.includes(fact)))
      // The buffer covers 512 Lamport times. If all events lie within it, none may be missing.
      const oldest = Math.min(...came.map(({ time }) => time))
      const newest = Math.max(...came.map(({ time }) => time), came.length * 2)
      if (newest - oldest < 500) assert.deepEqual([...received].sort(), [...new Set(told)].sort())
    }),
    { numRuns: 100 },
  )
})

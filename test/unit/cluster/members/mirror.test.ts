import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { ClusterEvent } from '../../../../src/cluster/event-types.ts'
import { causesResync, ResyncCauses } from '../../../../src/cluster/events/resync.ts'
import { DeliveredMembers, memberIn } from '../../../../src/cluster/members/delivered-members.ts'
import { MemberSelection } from '../../../../src/cluster/members/member-selection.ts'
import { Mirror } from '../../../../src/cluster/members/mirror.ts'
import {
  EVENT,
  EventReader,
  type MemberEventKind,
  STATUS,
  writeMemberRecord,
} from '../../../../src/mail/event-records.ts'
import type { Member } from '../../../../src/mail/member.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import fc from '../../../support/fast-check.ts'
import { memberRecord } from '../../../support/member-record.ts'
import { utf8 } from '../../../support/text.ts'

function record(
  kind: MemberEventKind,
  row: number,
  name: string,
  tags: Record<string, string> = {},
  instance = 1,
  status: number = STATUS.alive,
): Uint8Array {
  const pack = new ByteBuffer()
  writeMemberRecord(pack, kind, {
    row,
    incarnation: 1,
    status,
    instance,
    statusTime: 3,
    port: 7946,
    versions: Uint8Array.of(1, 5, 2, 2, 5, 4),
    address: Uint8Array.of(10, 0, 0, row),
    name: utf8(name),
    meta: encodeTags(tags, 5),
  })
  return pack.take()
}

function shared(bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(new SharedArrayBuffer(bytes.length))
  copy.set(bytes)
  return copy
}

for (const memory of ['plain', 'shared'] as const) {
  const inMemory = (bytes: Uint8Array) => (memory === 'shared' ? shared(bytes) : bytes)

  test(`returns frozen members from ${memory} memory, sorted by name`, () => {
    const mirror = new Mirror()
    mirror.apply(inMemory(record(EVENT.memberJoin, 2, 'zoë', { role: 'web' })), 1)
    mirror.apply(inMemory(record(EVENT.memberJoin, 1, 'alpha')), 2)
    assert.deepEqual(
      mirror.members().map(({ name }) => name),
      ['alpha', 'zoë'],
    )
    const member = mirror.member('zoë')
    assert.deepEqual(
      { ...member, tags: { ...member?.tags } },
      {
        name: 'zoë',
        address: '10.0.0.2',
        port: 7946,
        status: 'alive',
        tags: { role: 'web' },
        incarnation: 1,
        statusTime: 3,
        protocol: { min: 1, max: 5, current: 2 },
        delegate: { min: 2, max: 5, current: 4 },
      },
    )
    assert.ok(Object.isFrozen(member) && Object.isFrozen(member?.tags) && Object.isFrozen(mirror.members()))
  })
}

test('returns the same objects until a member changes', () => {
  const mirror = new Mirror()
  mirror.apply(record(EVENT.memberJoin, 1, 'a'), 1)
  mirror.apply(record(EVENT.memberJoin, 2, 'b'), 2)
  const before = mirror.members()
  assert.equal(mirror.members(), before)
  mirror.apply(record(EVENT.memberUpdate, 2, 'b', { x: 'y' }), 3)
  assert.notEqual(mirror.members(), before)
  assert.equal(mirror.members()[0], before[0], 'the one that did not change is the same object')
  assert.equal(mirror.members()[1].tags.x, 'y')
})

test("a reaped member is gone, and its row may be another's", () => {
  const mirror = new Mirror()
  mirror.apply(record(EVENT.memberJoin, 1, 'a'), 1)
  mirror.apply(record(EVENT.memberReap, 1, 'a'), 2)
  assert.equal(mirror.size, 0)
  assert.equal(mirror.member('a'), undefined)
  mirror.apply(record(EVENT.memberJoin, 1, 'b'), 3)
  assert.deepEqual(
    mirror.members().map(({ name }) => name),
    ['b'],
  )
})

test('keeps its members across a restart until the new actors send theirs', () => {
  const mirror = new Mirror()
  mirror.apply(record(EVENT.memberJoin, 1, 'a'), 1)
  mirror.apply(record(EVENT.memberJoin, 2, 'b'), 2)
  const packed = mirror.pack()
  mirror.keepAcrossRestart()
  assert.deepEqual([mirror.size, mirror.isStale, mirror.through], [2, true, 0])
  const other = new Mirror()
  other.apply(packed, 1)
  assert.deepEqual(other.members(), mirror.members())
  mirror.apply(record(EVENT.memberRestored, 0, 'b'), 1)
  assert.deepEqual(
    mirror.members().map(({ name }) => name),
    ['b'],
  )
  assert.equal(mirror.isStale, false)
})

test('keeps tags named __proto__ and constructor', () => {
  const mirror = new Mirror()
  const tags = Object.fromEntries([
    ['__proto__', 'x'],
    ['constructor', 'y'],
  ])
  mirror.apply(record(EVENT.memberJoin, 1, '__proto__', tags), 1)
  assert.deepEqual(Object.entries(mirror.members()[0].tags), [
    ['__proto__', 'x'],
    ['constructor', 'y'],
  ])
  assert.equal(mirror.member('__proto__')?.name, '__proto__')
  assert.equal(Reflect.get({}, 'x'), undefined)
})

test('resolves reached() when the mirror has the event, or is closed', async () => {
  const mirror = new Mirror()
  const reached: number[] = []
  const waits = [1, 2, 9].map((through) => mirror.reached(through).then(() => reached.push(through)))
  mirror.apply(record(EVENT.memberJoin, 1, 'a'), 2)
  await Promise.all(waits.slice(0, 2))
  assert.deepEqual(reached, [1, 2])
  mirror.close()
  await waits[2]
})

test('finds the new member of a row under its own name only', () => {
  for (const between of ['reaped', 'unseen']) {
    const mirror = new Mirror()
    mirror.apply(record(EVENT.memberJoin, 1, 'old'), 1)
    assert.equal(mirror.member('old')?.name, 'old')
    if (between === 'reaped') mirror.apply(record(EVENT.memberReap, 1, 'old'), 2)
    mirror.apply(record(EVENT.memberJoin, 1, 'new', {}, 2), 3)
    assert.equal(mirror.member('old'), undefined, between)
    assert.equal(mirror.member('new')?.name, 'new', between)
    assert.equal(mirror.size, 1, between)
  }
})

test('keeps sorted and filtered lists right through joins, updates and reaps', () => {
  const change = fc.record({
    row: fc.nat(11),
    role: fc.constantFrom('web', 'db', undefined),
    look: fc.boolean(),
  })
  const nameOf = (row: number) => `member-${(row * 7) % 12}`
  const property = fc.property(fc.array(change, { minLength: 20, maxLength: 60 }), (changes) => {
    const mirror = new Mirror()
    const selection = new MemberSelection()
    const roles = new Map<string, string>()
    for (const [i, { row, role, look }] of changes.entries()) {
      const name = nameOf(row)
      if (role === undefined) roles.delete(name)
      else roles.set(name, role)
      const kind = role === undefined ? EVENT.memberReap : EVENT.memberJoin
      mirror.apply(record(kind, row, name, { role: role ?? '' }), i + 1)
      if (!look) continue
      const names = [...roles.keys()].sort()
      const namesFor = (filter: object) => selection.select(mirror.members(), filter).map((one) => one.name)
      assert.deepEqual(namesFor({}), names)
      assert.deepEqual(
        namesFor({ tags: { role: 'web' } }),
        names.filter((one) => roles.get(one) === 'web'),
      )
    }
  })
  fc.assert(property)
})

const described = (members: readonly (Member | undefined)[]) =>
  members.map((one) => `${one?.name}${one?.tags.v ?? ''}`).join()

test('shows listeners the members of the records that were delivered, however far the mirror is ahead', () => {
  const [mirror, behind, random] = [new Mirror(), new Mirror(), new SeededRandom(1)]
  const delivered = new DeliveredMembers(mirror)
  const queue: Uint8Array[] = []
  for (let step = 0; step < 300; step++) {
    const next = random.below(2) === 0 ? queue.shift() : undefined
    if (next === undefined) {
      const row = random.below(4)
      const kind = mirror.memberAt(row)
        ? [EVENT.memberUpdate, EVENT.memberReap][random.below(2)]
        : EVENT.memberJoin
      const bytes = record(kind, row, 'cadb'[row], { v: String(step) })
      queue.push(bytes)
      mirror.apply(bytes, mirror.through + 1)
    } else {
      const reader = new EventReader(next)
      assert.deepEqual(memberIn(delivered.before(reader)), behind.memberAt(reader.row))
      delivered.deliver(reader)
      behind.apply(next, behind.through + 1)
      if (step % 2 === 0) delivered.onCaughtUp(behind.through)
    }
    assert.deepEqual(described(delivered.members()), described(behind.members()))
    assert.deepEqual(
      [delivered.isCurrentAt(behind.through), mirror.changes],
      [queue.length === 0, mirror.through],
    )
    if (queue.length === 0) assert.equal(delivered.members(), mirror.members())
  }
})

test('shows listeners the old members until a restart is finished, and counts the silent changes', async () => {
  const mirror = new Mirror()
  const delivered = new DeliveredMembers(mirror)
  const restore = (names: string) =>
    Buffer.concat([...names].map((name, row) => record(EVENT.memberRestored, row, name)))
  mirror.apply(restore('abcd'), 4)
  assert.deepEqual(Buffer.from(mirror.pack()), restore('abcd'))
  mirror.apply(record(EVENT.memberUpdate, 0, 'a', { v: '2' }), 5)
  const waiting = mirror.reached(9)
  assert.deepEqual([mirror.member('b')?.name, mirror.alive().length, mirror.isStale], ['b', 4, false])
  delivered.keepAcrossRestart()
  mirror.keepAcrossRestart()
  await waiting
  mirror.apply(restore('ea'), 1)
  assert.deepEqual(
    [
      described(delivered.members()),
      delivered.isCurrentAt(9),
      mirror.through,
      mirror.rows,
      mirror.member('b'),
    ],
    ['a,b,c,d', false, 1, 2, undefined],
  )
  assert.deepEqual(
    [delivered.finishRestart(), described(delivered.members()), described(mirror.alive())],
    [4, 'a,e', 'a,e'],
  )
})

test('names the members that have joined, and how failed ones were listed, once', () => {
  const mirror = new Mirror()
  const changes = (...records: Uint8Array[]) => {
    mirror.apply(Buffer.concat(records), 1)
    const { joined, failures } = mirror.takeChanges()
    return [joined(), [...failures].map(([name, before]) => `${name}:${before?.tags.v}`)]
  }
  const failed = (v: string) => record(EVENT.memberFailed, 0, 'a', { v }, 1, STATUS.failed)
  const left = record(EVENT.memberLeave, 1, 'b', {}, 1, STATUS.left)
  assert.deepEqual(changes(record(EVENT.memberJoin, 0, 'a'), record(EVENT.memberJoin, 1, 'b')), [
    ['a', 'b'],
    [],
  ])
  assert.deepEqual(changes(failed('1'), left), [[], ['a:undefined']])
  const alive = mirror.alive()
  assert.deepEqual(changes(failed('2'), failed('3'), left), [[], ['a:1']])
  assert.equal(mirror.alive(), alive)
  assert.deepEqual(changes(record(EVENT.memberJoin, 2, 'c'), record(EVENT.memberReap, 2, 'c')), [[], []])
})

test('stays stale through an empty batch, and counts no change for a member that is restored as it was', () => {
  const mirror = new Mirror()
  const delivered = new DeliveredMembers(mirror)
  assert.equal(mirror.isStale, false)
  mirror.apply(record(EVENT.memberRestored, 0, 'a'), 1)
  assert.equal(memberIn(delivered.before(new EventReader(record(EVENT.memberUpdate, 0, 'a'))))?.name, 'a')
  delivered.keepAcrossRestart()
  mirror.keepAcrossRestart()
  mirror.apply(new Uint8Array(0), 0)
  assert.deepEqual([mirror.isStale, mirror.size], [true, 1])
  mirror.apply(record(EVENT.memberRestored, 1, 'a'), 1)
  assert.equal(delivered.finishRestart(), 0)
})

test('passes on the same objects for the members that listeners are not behind on', () => {
  const mirror = new Mirror()
  const delivered = new DeliveredMembers(mirror)
  mirror.apply(Buffer.concat([record(EVENT.memberRestored, 0, 'a'), record(EVENT.memberJoin, 1, 'b')]), 2)
  assert.equal(delivered.members()[0], mirror.member('a'))
})

for (const [type, name, tags, isCause] of [
  ['member-join', 'a ready newcomer', {}, true],
  ['member-join', 'a starting newcomer', { starting: 'true' }, true],
  ['member-update', 'any member', {}, false],
  ['member-failed', 'any member', {}, true],
  ['member-leave', 'any member', {}, false],
] as const)
  test(`${type} of ${name} is ${isCause ? 'a' : 'no'} cause of resync`, async () => {
    const emitted: unknown[] = []
    const causes = new ResyncCauses({ defer: queueMicrotask }, ({ members }) => emitted.push(members))
    causes.add('lagged')
    causes.clear()
    causes.onEvent({ type, members: [{ ...memberRecord('a'), tags }] } as unknown as ClusterEvent)
    await setImmediate()
    assert.deepEqual([emitted, causesResync(type)], [isCause ? [['a']] : [], isCause])
  })

test('releases the memory of replaced records', () => {
  const mirror = new Mirror()
  const note = 'x'.repeat(400)
  for (let i = 1; i <= 50; i++) mirror.apply(record(EVENT.memberUpdate, 1, 'a', { note }), i)
  assert.ok(mirror.records.heldBytes < 8_192)
})

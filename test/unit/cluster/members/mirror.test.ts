import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemberSelection } from '../../../../src/cluster/members/member-selection.ts'
import { Mirror } from '../../../../src/cluster/members/mirror.ts'
import { EVENT, type MemberEventKind, writeMemberRecord } from '../../../../src/mail/event-records.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import { encodeTags } from '../../../../src/wire/tags.ts'
import { utf8 } from '../../../harness/text.ts'
import fc from '../../../helpers/fast-check.ts'

function record(
  kind: MemberEventKind,
  row: number,
  name: string,
  tags: Record<string, string> = {},
  instance = 1,
): Uint8Array {
  const pack = new ByteBuffer()
  writeMemberRecord(pack, kind, {
    row,
    incarnation: 1,
    status: 1,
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

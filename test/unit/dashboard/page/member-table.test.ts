import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PageMemberTable, type Selection } from '../../../../src/dashboard/page/member-table.ts'
import type { MemberRecord, PathRecord, Status } from '../../../../src/dashboard/records.ts'

const RANGE = { min: 2, max: 5, current: 5 }
const ALL: Selection = { filter: '', condition: undefined, sortedBy: 'name', isReversed: false }

function member(name: string, tags: Record<string, string> = {}, status: Status = 'alive'): MemberRecord {
  const versions = { serf: RANGE, memberlist: RANGE }
  return {
    name,
    address: '10.0.0.1',
    port: 7946,
    status,
    tags,
    incarnation: 1,
    versions,
    changedAt: null,
    isFirstSighting: false,
  }
}

function tableOf(...members: MemberRecord[]): PageMemberTable {
  const table = new PageMemberTable()
  table.replace({ self: 'a', now: 0, since: 0, members, events: [] })
  return table
}

function path(name: string, rtt: number | null, words = 'UDP works'): PathRecord {
  return { name, rtt, coordinate: null, path: words }
}

const names = (table: PageMemberTable, selection: Partial<Selection> = {}) =>
  table.select({ ...ALL, ...selection }).map(({ member }) => member.name)

test('finds members by all words of the filter, in names, addresses, tags and conditions', () => {
  const table = tableOf(
    member('web-1', { role: 'Web' }),
    member('web-2', { role: 'db' }),
    member('x', {}, 'left'),
  )
  assert.deepEqual(names(table, { filter: 'WEB' }), ['web-1', 'web-2'])
  assert.deepEqual(names(table, { filter: ' web role=web ' }), ['web-1'])
  assert.deepEqual(names(table, { filter: 'web -role=web' }), ['web-2'])
  assert.deepEqual(names(table, { filter: '10.0.0.1:7946 left' }), ['x'])
  assert.deepEqual(names(table, { filter: 'nobody' }), [])
  assert.deepEqual(names(table, { condition: 'left' }), ['x'])
})

test('sorts numbers in names as numbers, and puts what is not known last in both directions', () => {
  const table = tableOf(member('web-10'), member('web-9'), member('web-1'))
  assert.deepEqual(names(table), ['web-1', 'web-9', 'web-10'])
  assert.deepEqual(names(table, { isReversed: true }), ['web-10', 'web-9', 'web-1'])
  table.locate([path('web-10', 5), path('web-9', null), path('web-1', 7)])
  assert.deepEqual(names(table, { sortedBy: 'rtt' }), ['web-10', 'web-1', 'web-9'])
  assert.deepEqual(names(table, { sortedBy: 'rtt', isReversed: true }), ['web-1', 'web-10', 'web-9'])
})

test('shows a suspicion until it is refuted or the member fails, and probes that take detours', () => {
  const table = tableOf(member('a'), member('b'))
  table.apply({ type: 'suspect', at: 1, member: 'b', accuser: 'a' })
  assert.equal(table.row('b')?.condition, 'suspect')
  assert.deepEqual(names(table, { sortedBy: 'condition' }), ['b', 'a'])
  table.apply({ type: 'refuted', at: 2, member: 'b', accuser: 'a' })
  assert.equal(table.row('b')?.condition, 'alive')
  table.locate([path('b', 1, 'UDP fails, TCP works')])
  assert.equal(table.row('b')?.condition, 'half-open')
  table.apply({ type: 'member-failed', at: 3, members: [member('b', {}, 'failed')], accusers: ['a'] })
  assert.equal(table.counts().failed, 1)
  table.apply({ type: 'member-reap', at: 4, members: [member('b')] })
  assert.equal(table.size, 1)
})

for (const [type, status] of [
  ['member-failed', 'failed'],
  ['member-leave', 'left'],
] as const)
  test(`has no round trip for a member that has ${status}, even from a late response`, () => {
    const table = tableOf(member('a'), member('b'))
    table.locate([path('b', 1)])
    table.apply({ type, at: 3, members: [member('b', {}, status)] })
    assert.equal(table.row('b')?.path, undefined)
    table.locate([path('a', 2), path('b', 1)])
    assert.equal(table.row('b')?.path, undefined)
    assert.equal(table.row('a')?.path?.rtt, 2)
  })

test('keeps a round trip across an update, and ignores that of an unknown member', () => {
  const table = tableOf(member('a'))
  table.locate([path('new', 1), path('a', 2)])
  table.apply({ type: 'member-update', at: 3, members: [member('a', { role: 'db' })] })
  assert.equal(table.row('a')?.path?.rtt, 2)
  assert.equal(table.size, 1)
})

test('derives open suspicions from the events of a snapshot', () => {
  const table = new PageMemberTable()
  const members = [member('a'), { ...member('b'), changedAt: 20 }, { ...member('c'), changedAt: 5 }]
  const suspicion = (name: string) => ({ type: 'suspect', at: 10, member: name, accuser: 'a' }) as const
  table.replace({ self: 'a', now: 30, since: 0, members, events: [suspicion('b'), suspicion('c')] })
  assert.equal(table.row('b')?.condition, 'alive')
  assert.equal(table.row('c')?.condition, 'suspect')
})

test('shows why a live member is not ready, unless it is in greater trouble', () => {
  const table = tableOf(
    member('a', { starting: 'true' }),
    member('b', { starting: 'true', draining: 'true' }),
    member('c', { 'host-stalled': 'true' }),
    member('d', { draining: 'false' }),
    member('e', { draining: 'true' }, 'failed'),
    member('f', { draining: 'true' }),
  )
  table.apply({ type: 'suspect', at: 1, member: 'f', accuser: 'a' })
  assert.deepEqual(
    table.select(ALL).map(({ condition }) => condition),
    ['starting', 'draining', 'stalled', 'alive', 'failed', 'suspect'],
  )
})

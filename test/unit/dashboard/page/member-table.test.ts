import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PageMemberTable, type Selection } from '../../../../src/dashboard/page/member-table.ts'
import type { PageMember } from '../../../../src/dashboard/page-state.ts'
import type { PathRecord, Status } from '../../../../src/dashboard/records.ts'

const RANGE = { min: 2, max: 5, current: 5 }
const ALL: Selection = { filter: '', condition: undefined, sortedBy: 'name', isReversed: false }

function member(name: string, tags: Record<string, string> = {}, status: Status = 'alive'): PageMember {
  const versions = { serf: RANGE, memberlist: RANGE }
  return {
    name,
    address: '10.0.0.1',
    port: 7946,
    status,
    condition: status,
    tags,
    incarnation: 1,
    versions,
    changedAt: null,
    isFirstSighting: false,
  }
}

const tableOf = (...members: PageMember[]) => new PageMemberTable(members, [])

function path(name: string, rtt: number | null): PathRecord {
  return { name, rtt, coordinate: null, path: 'UDP works' }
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
  const paths = [path('web-10', 5), path('web-9', null), path('web-1', 7)]
  const table = new PageMemberTable([member('web-10'), member('web-9'), member('web-1')], paths)
  assert.deepEqual(names(table), ['web-1', 'web-9', 'web-10'])
  assert.deepEqual(names(table, { isReversed: true }), ['web-10', 'web-9', 'web-1'])
  assert.deepEqual(names(table, { sortedBy: 'rtt' }), ['web-10', 'web-1', 'web-9'])
  assert.deepEqual(names(table, { sortedBy: 'rtt', isReversed: true }), ['web-1', 'web-10', 'web-9'])
})

test('counts the conditions, and sorts the most urgent first', () => {
  const table = tableOf(member('a'), { ...member('b'), condition: 'suspect' }, member('c', {}, 'failed'))
  assert.deepEqual(names(table, { sortedBy: 'condition' }), ['c', 'b', 'a'])
  assert.equal(table.counts().suspect, 1)
})

test('has no round trip for a member that is gone, or not listed', () => {
  const members = [member('a'), member('b', {}, 'failed'), member('c', {}, 'left')]
  const table = new PageMemberTable(
    members,
    ['a', 'b', 'c', 'new'].map((name) => path(name, 2)),
  )
  assert.deepEqual(
    Array.from(table.all(), ({ path }) => path?.rtt),
    [2, undefined, undefined],
  )
})

test('takes the new round trip of a member that has not changed', () => {
  const members = [member('a')]
  const rtts = [1, 2].map((rtt) => new PageMemberTable(members, [path('a', rtt)]).row('a')?.path?.rtt)
  assert.deepEqual(rtts, [1, 2])
})

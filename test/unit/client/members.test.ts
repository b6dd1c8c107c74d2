/** The member list of a client, and the events that come from changes and comparisons. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RpcMember } from '../../../src/agent/rpc/records.ts'
import type { MemberEvent } from '../../../src/client/event-types.ts'
import { MemberList } from '../../../src/client/members.ts'
import type { MemberFilter } from '../../../src/cluster/event-types.ts'
import { MemberSelection } from '../../../src/cluster/members/member-selection.ts'
import { InvalidArgument } from '../../../src/errors/errors.ts'
import { rpcMember } from '../../support/member-record.ts'

const record = (name: string, status = 'alive', tags: Record<string, string> = {}) =>
  rpcMember(name, { status, tags })

const shown = (events: readonly MemberEvent[]) =>
  events.map(({ type, members }) =>
    [type, ...members.map(({ name, status }) => `${name} ${status}`)].join(' '),
  )

/** Each change of one member between two lists, with the events that lead from one to the other. */
const CHANGES: [before: string, now: string, events: string[]][] = [
  ['', 'alive', ['member-join a alive']],
  ['', 'failed', ['member-join a alive', 'member-failed a failed']],
  ['', 'left', ['member-join a alive', 'member-leave a left']],
  ['alive', 'alive', []],
  ['alive', 'leaving', []],
  ['alive', 'failed', ['member-failed a failed']],
  ['alive', 'left', ['member-leave a left']],
  ['alive', '', ['member-failed a failed', 'member-reap a failed']],
  ['failed', 'alive', ['member-join a alive']],
  ['failed', 'left', ['member-leave a left']],
  ['failed', '', ['member-reap a failed']],
  ['left', 'failed', ['member-join a alive', 'member-failed a failed']],
  ['left', 'alive', ['member-join a alive']],
  ['left', '', ['member-reap a left']],
]

test('emits events for the differences between two lists', () => {
  const listOf = (status: string) => (status === '' ? [] : [record('a', status)])
  for (const [before, now, events] of CHANGES) {
    const members = new MemberList()
    members.replace(listOf(before))
    assert.deepEqual(shown(members.replace(listOf(now))), events, `${before} to ${now}`)
    assert.equal(members.get('a')?.status, now === '' ? undefined : now)
    assert.deepEqual(members.replace(listOf(now)), [])
  }
})

test('puts changes of one kind into one event, and shows what an update has replaced', () => {
  const members = new MemberList()
  members.replace([record('a'), record('b'), record('c')])
  const events = members.replace([
    record('a', 'failed'),
    record('b', 'failed'),
    record('c', 'alive', { role: 'web' }),
  ])
  assert.deepEqual(shown(events), ['member-failed a failed b failed', 'member-update c alive'])
  assert.deepEqual(
    events[1].previous?.map(({ tags }) => tags),
    [{}],
  )
})

test('leaves out events that a list has already reported', () => {
  const members = new MemberList()
  members.replace([record('a'), record('b', 'failed')])
  assert.deepEqual(members.apply('member-join', [record('a')]), [])
  assert.deepEqual(members.apply('member-failed', [record('b', 'failed')]), [])
  assert.deepEqual(shown(members.apply('member-join', [record('a'), record('c')])), ['member-join c alive'])
  assert.deepEqual(shown(members.apply('member-reap', [record('b', 'failed')])), ['member-reap b failed'])
  assert.deepEqual(members.apply('member-reap', [record('b', 'failed')]), [])
  assert.equal(members.size, 2)
})

test('keeps members that an agent does not list yet', () => {
  const members = new MemberList()
  members.replace([record('a'), record('b')])
  assert.deepEqual(shown(members.replace([record('a', 'failed')], 'stay')), ['member-failed a failed'])
  assert.deepEqual(members.apply('member-join', [record('b')]), [])
  assert.equal(members.size, 2)
})

test('keeps one frozen list until a member changes', () => {
  const members = new MemberList()
  members.replace([record('b'), record('a'), record('hearsay', 'none')])
  const list = members.all()
  assert.deepEqual(
    list.map(({ name }) => name),
    ['a', 'b'],
  )
  assert.equal(members.all(), list)
  assert.ok(Object.isFrozen(list) && Object.isFrozen(list[0]) && Object.isFrozen(list[0].tags))
  members.apply('member-failed', [record('a', 'failed')])
  assert.notEqual(members.all(), list)
})

test('selects members as a cluster does', () => {
  const members = new MemberList()
  members.replace([
    record('a', 'alive', { role: 'web' }),
    record('b', 'alive', { draining: 'true' }),
    record('c', 'failed'),
  ])
  const selection = new MemberSelection()
  const select = (filter: MemberFilter) => selection.select(members.all(), filter)
  const names = (filter: MemberFilter) => select(filter).map(({ name }) => name)
  assert.equal(select({ ready: true }), select({ ready: true }))
  assert.deepEqual(names({}), ['a', 'b', 'c'])
  assert.deepEqual(names({ ready: true }), ['a'])
  assert.deepEqual(names({ ready: false }), ['b', 'c'])
  assert.deepEqual(names({ status: 'alive', tags: { role: 'web' } }), ['a'])
  assert.deepEqual(names({ name: 'c' }), ['c'])
  for (const filter of [{ tag: {} }, { status: 'dead' }, { ready: 1 }])
    assert.throws(() => Reflect.apply(select, undefined, [filter]), InvalidArgument)
})

test('reports each changed field of a live member as an update', () => {
  const before = record('a', 'alive', { role: 'web' })
  const changes: Partial<RpcMember>[] = [
    { addr: Uint8Array.of(10, 0, 0, 2) },
    { port: 1 },
    { protocolCur: 3 },
    { delegateCur: 4 },
    { tags: { role: 'db' } },
    { tags: { role: 'web', zone: 'b' } },
  ]
  for (const change of changes) {
    const members = new MemberList()
    members.replace([before])
    assert.deepEqual(shown(members.replace([{ ...before, ...change }])), ['member-update a alive'])
  }
})

test('updates a member that is gone without an event, and keeps the list if nothing has changed', () => {
  const members = new MemberList()
  members.replace([record('a', 'failed'), record('b')])
  assert.deepEqual(members.replace([record('a', 'failed', { role: 'db' }), record('b')]), [])
  const list = members.all()
  assert.deepEqual(list[0].tags, { role: 'db' })
  members.apply('member-join', [record('b')])
  members.apply('member-reap', [record('unknown')])
  assert.equal(members.all(), list)
  const [failed] = members.apply('member-failed', [record('b')])
  assert.ok(!('previous' in failed))
})

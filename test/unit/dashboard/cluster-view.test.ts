import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterView } from '../../../src/dashboard/cluster-view.ts'
import type { Change, HistoryEntry } from '../../../src/mail/history-entry.ts'
import { withMethods } from '../../../src/mail/payload.ts'
import { memberRecord } from '../../support/member-record.ts'

function entry(name: string, change: Change, ago: number, accuser = ''): HistoryEntry {
  return { name, change, ago, accuser, incarnation: 1, confirmations: 0 }
}

test('names the member that suspected a failed one first', () => {
  const view = new ClusterView('a', 'e', 0)
  view.apply({ type: 'members', members: [memberRecord('a'), memberRecord('b'), memberRecord('c')] }, 1_000)
  const history = [entry('b', 'suspect', 50, 'c'), entry('b', 'dead', 0, 'a')]
  view.learn(history, 2_000)
  view.apply({ type: 'member-failed', members: [memberRecord('b', 'failed')] }, 2_001)
  const [suspicion, failure] = view.log.newest(10)
  assert.deepEqual(suspicion, { type: 'suspect', at: 1_950, member: 'b', accuser: 'c' })
  assert.ok(failure.type === 'member-failed')
  assert.deepEqual(failure.accusers, ['c'])
  assert.deepEqual([view.member('b')?.status, view.member('b')?.changedAt], ['failed', 2_001])
})

test('takes each entry of the history once, also from a late reply', () => {
  const view = new ClusterView('a', 'e', 0)
  view.apply({ type: 'members', members: [memberRecord('a'), memberRecord('b')] }, 0)
  view.learn([entry('b', 'suspect', 10, 'a')], 1_000)
  view.learn([entry('b', 'suspect', 1_010, 'a')], 2_150)
  view.learn([entry('b', 'suspect', 2_012, 'a'), entry('a', 'refuted', 5, 'b')], 3_000)
  assert.deepEqual(
    view.log.newest(10).map(({ type }) => type),
    ['suspect', 'refuted'],
  )
})

test('finds the new entries after the oldest have gone, also if they repeat earlier ones', () => {
  const view = new ClusterView('a', 'e', 0)
  const [suspect, alive] = [entry('b', 'suspect', 0, 'a'), entry('b', 'alive', 0)]
  view.learn([entry('c', 'alive', 0), suspect, alive], 1)
  view.learn([suspect, alive, suspect], 2)
  assert.deepEqual(
    view.log.newest(10).map(({ type, at }) => `${type} ${at}`),
    ['suspect 1', 'refuted 1', 'suspect 2'],
  )
  assert.deepEqual(
    view.history.map(({ at }) => at),
    [1, 1, 2],
  )
})

test('ends a suspicion if entries may have been missed', () => {
  const view = new ClusterView('a', 'e', 0)
  view.learn([entry('b', 'suspect', 0, 'a')], 1)
  assert.equal(view.isSuspect('b'), true)
  view.learn([entry('c', 'suspect', 0, 'a')], 2)
  assert.equal(view.isSuspect('b'), false)
  assert.equal(view.isSuspect('c'), true)
})

test('takes a restart for a change, also if it reads the history of the join later', () => {
  const view = new ClusterView('a', 'e', 0)
  view.learn([], 0)
  view.apply({ type: 'member-join', members: [memberRecord('b')] }, 1)
  const address = { ip: '10.0.0.1', port: 7946, incarnation: 2 }
  view.apply({ type: 'member-restart', name: 'b', ...address, process: 1, previous: address }, 9)
  view.learn([entry('b', 'alive', 19)], 20)
  assert.equal(view.member('b')?.changedAt, 9)
  assert.equal(view.member('b')?.isFirstSighting, false)
})

test('reports a refutation for a suspected member, but not for a failed one', () => {
  const view = new ClusterView('a', 'e', 0)
  view.apply({ type: 'members', members: [memberRecord('a'), memberRecord('b'), memberRecord('c')] }, 0)
  const back = [entry('b', 'suspect', 30, 'c'), entry('b', 'alive', 20)]
  const returned = [entry('c', 'suspect', 10, 'b'), entry('c', 'dead', 5, 'b'), entry('c', 'alive', 1)]
  view.learn([...back, ...returned], 100)
  assert.deepEqual(view.log.newest(10), [
    { type: 'suspect', at: 70, member: 'b', accuser: 'c' },
    { type: 'refuted', at: 80, member: 'b', accuser: 'c' },
    { type: 'suspect', at: 90, member: 'c', accuser: 'b' },
  ])
})

test('takes the times of earlier changes from the member history', () => {
  const view = new ClusterView('a', 'e', 0)
  view.apply({ type: 'members', members: [memberRecord('a'), memberRecord('b')] }, 10_000)
  view.learn([entry('b', 'alive', 9_000), entry('b', 'left', 6_000), entry('b', 'alive', 4_000)], 10_000)
  assert.deepEqual(
    view.members().map(({ changedAt }) => changedAt),
    [null, 6_000],
  )
})

test('tells the first sighting of a member from a change', () => {
  const view = new ClusterView('a', 'e', 9_000)
  const firstSeen = () =>
    view.members().flatMap(({ name, isFirstSighting }) => (isFirstSighting ? [name] : []))
  const members = ['a', 'b', 'c', 'd'].map((name) => memberRecord(name))
  view.apply({ type: 'members', members }, 10_000)
  view.learn(
    [entry('b', 'alive', 9), entry('c', 'alive', 8), entry('c', 'alive', 7), entry('d', 'left', 6)],
    10_000,
  )
  assert.deepEqual(firstSeen(), ['b'])
  view.apply({ type: 'members', members }, 10_001)
  view.apply({ type: 'member-join', members: [memberRecord('d'), memberRecord('e')] }, 10_002)
  assert.deepEqual(firstSeen(), ['b', 'e'])
  view.apply({ type: 'member-update', members: [memberRecord('b')] }, 10_003)
  assert.deepEqual(firstSeen(), ['e'])
  assert.equal(view.snapshot(20_000).since, 9_000)
})

test('forgets reaped members, and shows payloads that are no text as base64', () => {
  const view = new ClusterView('a', 'e', 0)
  view.apply({ type: 'members', members: [memberRecord('a'), memberRecord('b')] }, 0)
  view.apply({ type: 'member-reap', members: [memberRecord('b')] }, 1)
  assert.equal(view.member('b'), undefined)
  const payload = Uint8Array.of(255, 0)
  view.apply(withMethods({ type: 'user-event', name: 'n', payload, lamportTime: 3, coalesce: false }), 2)
  assert.deepEqual(view.log.newest(1), [
    { type: 'user-event', at: 2, name: 'n', base64: '/wA=', lamportTime: 3 },
  ])
})

test('keeps the leading U+FEFF of a payload', () => {
  const view = new ClusterView('a', 'e', 0)
  const payload = Buffer.from('\ufeff이름,값')
  view.apply(withMethods({ type: 'user-event', name: 'n', payload, lamportTime: 3, coalesce: false }), 2)
  assert.deepEqual(view.log.newest(1), [
    { type: 'user-event', at: 2, name: 'n', payload: '\ufeff이름,값', lamportTime: 3 },
  ])
})

for (const [before, after, became] of [
  [{ starting: 'true' }, {}, 'ready'],
  [{}, { draining: 'true' }, 'draining'],
  [{ draining: 'true' }, { draining: 'true', zone: 'b' }, undefined],
  [{}, { zone: 'b' }, undefined],
] as const)
  test(`marks an update from ${JSON.stringify(before)} to ${JSON.stringify(after)} as ${became}`, () => {
    const view = new ClusterView('a', 'e', 0)
    view.apply({ type: 'members', members: [{ ...memberRecord('b'), tags: before }] }, 0)
    view.apply({ type: 'member-update', members: [{ ...memberRecord('b'), tags: after }] }, 1)
    const [update] = view.log.newest(1)
    assert.ok(update.type === 'member-update')
    assert.equal(update.became, became)
  })

test('reports no suspicion if a restarted member refutes its earlier process', () => {
  const view = new ClusterView('a', 'e', 0)
  view.learn([entry('a', 'refuted', 20, 'a'), entry('a', 'refuted', 10, 'b')], 100)
  assert.deepEqual(view.log.newest(10), [{ type: 'refuted', at: 90, member: 'a', accuser: 'b' }])
})

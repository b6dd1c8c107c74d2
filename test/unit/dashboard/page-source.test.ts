import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterView } from '../../../src/dashboard/cluster-view.ts'
import { messagingRecord } from '../../../src/dashboard/messaging.ts'
import { PageSource } from '../../../src/dashboard/page-source.ts'
import type { PageUpdate } from '../../../src/dashboard/page-state.ts'
import type { Member } from '../../../src/mail/member.ts'
import { memberRecord } from '../../support/member-record.ts'

const tagged = (name: string, tags: Member['tags'], status?: Member['status']) => ({
  ...memberRecord(name, status),
  tags,
})

/** The member `half` responds only to TCP. */
async function sourceOf(members: readonly Member[]) {
  const view = new ClusterView('a', 'e', 0)
  const source = new PageSource({ id: 'e', name: 'a', pid: null, since: 0, hasToken: false }, view, {
    members: () => members,
    paths: async () => [{ name: 'half', rtt: 1, coordinate: null, path: 'UDP fails, TCP works' }],
    links: () => [],
    messaging: async () => messagingRecord([], 0),
    jobs: () => [],
    presences: () => [],
    objectKinds: () => [],
    hasOutage: () => false,
  })
  await Promise.all(source.refresh())
  source.isReady = true
  return { view, source }
}

test('shows why a live member is not ready, unless it is in greater trouble', async () => {
  const { view, source } = await sourceOf([
    tagged('a', { starting: 'true' }),
    tagged('b', { starting: 'true', draining: 'true' }),
    tagged('c', { 'host-stalled': 'true' }),
    tagged('d', { draining: 'false' }),
    tagged('e', { draining: 'true' }, 'failed'),
    tagged('f', { draining: 'true' }),
    tagged('half', { draining: 'true' }),
  ])
  const suspicion = { change: 'suspect', ago: 0, accuser: 'a', incarnation: 1, confirmations: 0 } as const
  view.learn(
    ['e', 'f'].map((name) => ({ name, ...suspicion })),
    0,
  )
  assert.deepEqual(
    Array.from(source.after(undefined)?.position.members.values() ?? [], ({ condition }) => condition),
    ['starting', 'draining', 'stalled', 'alive', 'failed', 'suspect', 'half-open'],
  )
})

test('sends only what has changed', async () => {
  const members = ['a', 'b', 'c'].map((name) => memberRecord(name))
  const { source } = await sourceOf(members)
  const position = source.after(undefined)?.position
  source.onChanged()
  assert.equal(source.after(position), undefined)
  members.splice(1, 2, memberRecord('b', 'leaving'))
  source.onChanged()
  const update: PageUpdate = JSON.parse(String(source.after(position)?.chunks[0]).slice('data: '.length))
  assert.deepEqual(
    update.members.map(({ name }) => name),
    ['b'],
  )
  assert.deepEqual(update.unlisted, ['c'])
  assert.deepEqual(update.parts, {})
})

test('sends nothing to the next first reader until it is ready again', async () => {
  const { source } = await sourceOf([])
  source.release()
  assert.equal(source.after(undefined), undefined)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { durationText, rttText } from '../../../../src/dashboard/page/durations.ts'
import { eventParts, eventText } from '../../../../src/dashboard/page/event-text.ts'
import type { MemberRecord } from '../../../../src/dashboard/records.ts'

const RANGE = { min: 2, max: 5, current: 5 }

function members(...names: string[]): MemberRecord[] {
  return names.map((name) => {
    const versions = { serf: RANGE, memberlist: RANGE }
    const fields = { address: '10.0.0.1', port: 7946, status: 'alive', tags: {}, incarnation: 1 } as const
    return { name, ...fields, versions, changedAt: null, isFirstSighting: false }
  })
}

test('describes each event in a sentence', () => {
  const failed = { type: 'member-failed', at: 0 } as const
  assert.equal(eventText({ ...failed, members: members('a'), accusers: ['c'] }), 'a failed · suspected by c')
  assert.equal(eventText({ ...failed, members: members('a', 'b'), accusers: [null, null] }), 'a and b failed')
  assert.equal(
    eventText({ type: 'member-join', at: 0, members: members('a', 'b', 'c', 'd', 'e') }),
    'a, b, c and 2 more joined',
  )
  assert.equal(eventText({ type: 'suspect', at: 0, member: 'b', accuser: null }), 'a member suspects b')
  const message = { at: 0, name: 'deploy', lamportTime: 1 } as const
  assert.equal(eventText({ type: 'user-event', ...message, payload: '1.2' }), 'event deploy 1.2')
  assert.equal(eventText({ type: 'query', ...message, source: 'a', base64: '/wA=' }), 'a asks deploy 2 bytes')
})

test('keeps texts of members apart from its own words', () => {
  const parts = eventParts({ type: 'member-join', at: 0, members: members('x failed') })
  assert.deepEqual(parts, [
    { kind: 'member', text: 'x failed' },
    { kind: 'words', text: ' ' },
    { kind: 'words', text: 'joined' },
  ])
})

test('rounds durations and round trips', () => {
  assert.deepEqual([0, 59_999, 60_000, 7_200_000, 2e8].map(durationText), [
    '0 s',
    '59 s',
    '1 min',
    '2 h',
    '2 d',
  ])
  assert.deepEqual([0.234, 12.34, 140.4].map(rttText), ['0.23 ms', '12.3 ms', '140 ms'])
})

test('says that a member has become ready or is draining', () => {
  const update = { type: 'member-update', at: 0 } as const
  assert.equal(eventText({ ...update, members: members('a'), became: 'ready' }), 'a became ready')
  assert.equal(
    eventText({ ...update, members: members('a', 'b'), became: 'draining' }),
    'a and b began to drain',
  )
  assert.equal(eventText({ ...update, members: members('a') }), 'a changed tags or address')
})

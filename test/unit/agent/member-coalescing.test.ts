/** Coalescing of member events for handlers and streams. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MemberKind } from '../../../src/agent/event-filters.ts'
import { AgentCoalescer } from '../../../src/agent/member-coalescing.ts'
import type { RpcMember } from '../../../src/agent/rpc/records.ts'
import { rpcMember } from '../../support/member-record.ts'

const member = (name: string, tags: Record<string, string> = {}) => rpcMember(name, { tags })

/** A coalescer, the events that it has sent, and its timers. */
function coalescer() {
  const told: string[] = []
  const timers = new Map<number, () => void>()
  const later = (ms: number, call: () => void) => {
    timers.set(ms, call)
    return () => {
      timers.delete(ms)
    }
  }
  const tell = (kind: MemberKind, members: RpcMember[]) => {
    told.push(`${kind} ${members.map(({ name }) => name).join()}`)
  }
  return { events: new AgentCoalescer({ first: 3_000, last: 1_000 }, later, tell), told, timers }
}

const CASES: [before: MemberKind[], within: MemberKind[], heard: string[]][] = [
  [[], ['member-join'], ['member-join a']],
  [[], ['member-join', 'member-update'], ['member-join a']],
  [[], ['member-join', 'member-failed'], ['member-join a', 'member-failed a']],
  [[], ['member-join', 'member-failed', 'member-reap'], []],
  [['member-join'], ['member-failed', 'member-join'], []],
  [['member-join'], ['member-update', 'member-update'], ['member-update a']],
  [['member-join'], ['member-failed', 'member-leave'], ['member-leave a']],
  [['member-join'], ['member-leave', 'member-reap'], ['member-leave a', 'member-reap a']],
  [['member-join', 'member-failed'], ['member-join'], ['member-join a']],
  [
    ['member-join', 'member-leave'],
    ['member-join', 'member-failed'],
    ['member-join a', 'member-failed a'],
  ],
]

for (const [before, within, heard] of CASES) {
  test(`coalesces ${within.join(', ')} after ${before.join(', ') || 'nothing'}`, () => {
    const { events, told } = coalescer()
    for (const kind of before) {
      events.hold(kind, [member('a')])
      events.flush()
    }
    told.length = 0
    for (const kind of within) events.hold(kind, [member('a')])
    events.flush()
    assert.deepEqual(told, heard)
  })
}

test('sends one event for each kind when a period is over', () => {
  const { events, told, timers } = coalescer()
  events.hold('member-join', [member('a'), member('b')])
  events.hold('member-join', [member('c')])
  assert.deepEqual([told, [...timers.keys()].sort()], [[], [1_000, 3_000]])
  timers.get(1_000)?.()
  assert.deepEqual([told, timers.size], [['member-join a,b,c'], 0])
})

test('reports a member that returns with other tags as an update', () => {
  const { events, told } = coalescer()
  events.hold('member-join', [member('a', { role: 'web' })])
  events.flush()
  events.hold('member-failed', [member('a', { role: 'web' })])
  events.hold('member-join', [member('a', { role: 'db' })])
  events.flush()
  assert.deepEqual(told, ['member-join a', 'member-update a'])
})

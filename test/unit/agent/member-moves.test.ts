/** What handlers and streams receive for a member that has a new address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MemberKind } from '../../../src/agent/event-filters.ts'
import { AgentCoalescer } from '../../../src/agent/member-coalescing.ts'
import { MemberMoves } from '../../../src/agent/member-moves.ts'
import type { RpcMember } from '../../../src/agent/rpc/records.ts'
import { rpcMember } from '../../support/member-record.ts'

const OLD = rpcMember('web', { port: 1 })
const NEW = rpcMember('web', { port: 2 })
const MOVE = ['member-failed 1 failed', 'member-join 2 alive']

/** The events for a live member at `OLD`, after these have come within one coalescing period. */
function reported(...events: [MemberKind, RpcMember][]): string[] {
  const lines: string[] = []
  const moves = new MemberMoves([])
  const emit = (kind: MemberKind, members: RpcMember[]) => {
    for (const event of moves.expand(kind, members))
      lines.push(...event.members.map(({ port, status }) => `${event.kind} ${port} ${status}`))
  }
  const coalescer = new AgentCoalescer({ first: 1, last: 1 }, () => () => undefined, emit)
  coalescer.hold('member-join', [OLD])
  coalescer.flush()
  for (const [kind, member] of events) coalescer.hold(kind, [member])
  coalescer.flush()
  return lines.slice(1)
}

test('reports a move as a failure at the old address and a join at the new one', () => {
  assert.deepEqual(reported(['member-update', NEW]), MOVE)
})

test('adds the update if the tags have changed too', () => {
  const tagged = { ...NEW, tags: { version: '2' } }
  assert.deepEqual(reported(['member-update', tagged]), [...MOVE, 'member-update 2 alive'])
})

test('reports a move that coalescing would hide as a short absence', () => {
  assert.deepEqual(reported(['member-failed', { ...OLD, status: 'failed' }], ['member-join', NEW]), MOVE)
})

test('reports a move before a leave at the new address', () => {
  const events = reported(['member-update', NEW], ['member-leave', { ...NEW, status: 'left' }])
  assert.deepEqual(events, [...MOVE, 'member-leave 2 left'])
})

test('does not take the other form of an IPv4 address for a move', () => {
  const addr = Uint8Array.of(...new Array(10).fill(0), 255, 255, ...OLD.addr)
  assert.deepEqual(reported(['member-update', { ...OLD, addr }]), ['member-update 1 alive'])
})

test('reports the move of a member that was alive before the first event', () => {
  const kinds = new MemberMoves([OLD]).expand('member-update', [NEW]).map(({ kind }) => kind)
  assert.deepEqual(kinds, ['member-failed', 'member-join'])
})

/** The vote about the name of this node. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NameConflictVote } from '../../../../src/dispatch/queries/name-conflict-vote.ts'
import type { QueryHandlers } from '../../../../src/dispatch/queries/outgoing-queries.ts'
import type { Notice } from '../../../../src/mail/notices.ts'
import { writeConflictResponse } from '../../../../src/wire/messages/internal-queries.ts'
import { utf8 } from '../../../support/text.ts'

const OWN = { ip: '10.0.0.1', port: 7946 }
const RIVAL = { ip: '10.0.0.2', port: 7946 }

function seen(address: Uint8Array, port = 7946): Uint8Array {
  const versions = Uint8Array.of(1, 5, 2, 2, 5, 5)
  return writeConflictResponse({ address, port, versions, name: utf8('twin'), meta: utf8(''), status: 1 })
}
const NOBODY = Uint8Array.of(6, 0xc0)
const OURS = seen(Uint8Array.of(10, 0, 0, 1))
const THEIRS = seen(Uint8Array.of(10, 0, 0, 2))
const MAPPED = seen(Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, 1))

const vote = (...payloads: Uint8Array[]) => voteAt(OWN, RIVAL, payloads)

function voteAt(own: typeof OWN, rival: typeof OWN, payloads: Uint8Array[]): Notice[] {
  const queries: QueryHandlers[] = []
  const notices: Notice[] = []
  const outgoingQueries = { start: (_request: unknown, handlers: QueryHandlers) => queries.push(handlers) }
  const delivery = { notice: (notice: Notice) => notices.push(notice) }
  const votes = new NameConflictVote('twin', outgoingQueries, delivery)
  votes.start(own, rival)
  votes.start(own, rival)
  assert.equal(queries.length, 1, 'one vote at a time')
  queries[0].onStarted(3_200)
  for (const [i, payload] of payloads.entries()) queries[0].onAnswers([{ from: `m${i}`, payload }], [])
  queries[0].onEnded([], 'deadline')
  return notices
}

const typesOf = (notices: Notice[]) => notices.map(({ type }) => type)

test('decides nothing without answers', () => {
  assert.deepEqual(vote(), [{ type: 'conflict-unresolved', name: 'twin', address: '10.0.0.2', port: 7946 }])
})

test('keeps the name with a majority', () => {
  assert.deepEqual(vote(OURS), [])
  assert.deepEqual(vote(OURS, MAPPED, THEIRS), [])
})

test('of two rivals with the same voters, exactly one loses', () => {
  const third = seen(Uint8Array.of(10, 0, 0, 1), 7947)
  const outcomes = (...payloads: Uint8Array[]) =>
    [voteAt(OWN, RIVAL, payloads), voteAt(RIVAL, OWN, payloads)].map((notices) => typesOf(notices).join())
  assert.deepEqual(outcomes(OURS, THEIRS), ['', 'conflict-lost'])
  assert.deepEqual(outcomes(OURS, NOBODY), ['', 'conflict-lost'])
  assert.deepEqual(outcomes(THEIRS, third, third), ['conflict-lost', ''])
  assert.deepEqual(outcomes(third, NOBODY), ['conflict-unresolved', 'conflict-unresolved'])
})

test('loses the name with fewer votes', () => {
  assert.deepEqual(vote(THEIRS, THEIRS, OURS), [
    { type: 'conflict-lost', name: 'twin', address: '10.0.0.2', port: 7946, votes: 3, votesForUs: 1 },
  ])
})

test('ignores unreadable answers', () => {
  assert.deepEqual(typesOf(vote(Uint8Array.of(6), Uint8Array.of(8, 0xc0), new Uint8Array(0))), [
    'conflict-unresolved',
  ])
  assert.deepEqual(vote(OURS, Uint8Array.of(6, 0xc1)), [])
})

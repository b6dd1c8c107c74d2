/** `cluster.probe()` in the gossip actor. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { CheckResult } from '../../../../src/mail/mail.ts'
import { alive, dead, LoneGossip } from '../../../support/actors/gossip-alone.ts'

function withPeer(): LoneGossip {
  const lone = new LoneGossip()
  lone.receive(alive({ incarnation: 5, name: 'peer' }))
  lone.advance(3_000)
  lone.toDetector.length = 0
  return lone
}

const probe = (lone: LoneGossip, name = 'peer') => lone.command({ type: 'probe', name })

function answer(lone: LoneGossip, result: CheckResult): void {
  lone.gossip.receive(
    {
      type: 'checked',
      requestedAt: lone.now,
      row: 1,
      instance: 1,
      incarnation: 5,
      result,
      took: 1,
      isWatched: false,
    },
    lone.now,
  )
}

function value(lone: LoneGossip, id: number): unknown {
  const reply = lone.replies.get(id)
  return reply?.ok ? reply.value : reply?.error.code
}

test('answers when the member does, and checks it once for several calls', () => {
  const lone = withPeer()
  const calls = [probe(lone), probe(lone), probe(lone)]
  assert.equal(lone.toDetector.filter(({ type }) => type === 'check').length, 1)
  answer(lone, 'alive')
  assert.deepEqual(
    calls.map((id) => value(lone, id)),
    ['alive', 'alive', 'alive'],
  )
})

test('answers that a member has failed when it is already listed as failed', () => {
  const lone = withPeer()
  const id = probe(lone)
  answer(lone, 'refused')
  assert.equal(value(lone, id), undefined)
  lone.receive(dead('peer', 5, 'other'))
  assert.equal(value(lone, id), 'failed')
  assert.equal(value(lone, probe(lone)), 'failed')
})

test('answers as soon as a dead message is believed', () => {
  const lone = withPeer()
  const id = probe(lone)
  lone.receive(dead('peer', 5, 'peer'))
  assert.equal(value(lone, id), 'failed')
})

test('gives up after two seconds', () => {
  const lone = withPeer()
  const id = probe(lone)
  lone.advance(1_990)
  assert.equal(value(lone, id), undefined)
  lone.advance(20)
  assert.equal(value(lone, id), 'unknown')
})

test('reports itself as alive, refuses unknown names, and limits the calls', () => {
  const lone = withPeer()
  assert.equal(value(lone, probe(lone, 'self')), 'alive')
  assert.equal(value(lone, probe(lone, 'nobody')), 'ERR_UNKNOWN_MEMBER')
  for (let calls = 0; calls < 1_024; calls++) probe(lone)
  assert.equal(value(lone, probe(lone)), 'unknown')
})

/** Queries that are sent again to members without an answer. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EVENT, STATUS } from '../../../../src/mail/event-records.ts'
import { LoneDispatch } from '../../../support/actors/dispatch-alone.ts'
import { LoneGossip } from '../../../support/actors/gossip-alone.ts'
import { meetAsker } from '../../../support/actors/peer-state.ts'

/** The addresses to which a query was sent again since the last call. */
function again(lone: LoneDispatch): string[] {
  const endpoints = lone.toGossip.flatMap((mail) => (mail.type === 'resend-query' ? mail.addresses : []))
  lone.toGossip.length = 0
  return endpoints.map(({ ip }) => ip).sort()
}

test('sends a query again to live members that have not answered', () => {
  const lone = new LoneDispatch()
  // Rows 1 to 4. The row is the last byte of the address.
  lone.members({ name: 'answers' }, { name: 'acks' }, { name: 'silent' }, { name: 'dies' })
  const time = lone.ask({ timeout: 9_000, requestAck: true })
  lone.answer(time, ['self', ''], ['answers', ''], ['acks', null])
  lone.members({ name: 'dies', kind: EVENT.memberFailed, status: STATUS.failed })
  again(lone)
  lone.advance(2_999)
  assert.deepEqual(again(lone), [])
  lone.advance(1)
  assert.deepEqual(again(lone), ['10.0.0.3'])
  lone.advance(3_000)
  assert.deepEqual(again(lone), ['10.0.0.3'])
  lone.advance(2_999)
  assert.deepEqual(again(lone), [])
  lone.advance(1)
  assert.equal(lone.ended()?.how, 'deadline')
  assert.equal(lone.counter('folkmoot.query.sent-again'), 2)
})

test('sends a query again to 64 members at most', () => {
  const lone = new LoneDispatch()
  lone.members(...Array.from({ length: 300 }, (_, i) => ({ name: `m${i}` })))
  lone.ask({ timeout: 3_000 })
  again(lone)
  lone.advance(1_000)
  assert.equal(new Set(again(lone)).size, 64)
})

test('sends the same message again', () => {
  const lone = new LoneGossip()
  const question = {
    name: 'q',
    payload: null,
    filters: null,
    flags: 0,
    relayFactor: 0,
    timeout: 1_000,
  }
  lone.gossip.receive({ type: 'start-query', queryId: 1, query: question }, lone.now)
  lone.advance(0)
  lone.toDetector.length = 0
  const endpoints = [{ ip: '127.0.0.9', port: 999 }]
  lone.gossip.receive({ type: 'resend-query', lamportTime: 1, addresses: endpoints }, lone.now)
  const [message] = lone.sentTo(999)
  const heard = new LoneGossip()
  meetAsker(heard)
  heard.newEvents()
  for (let i = 0; i < 2; i++) heard.receive(Buffer.from(message, 'hex'))
  assert.deepEqual(heard.newEvents(), ['query q@1'])
  lone.gossip.receive({ type: 'resend-query', lamportTime: 99, addresses: endpoints }, lone.now)
  assert.deepEqual(lone.sentTo(999), [], 'of one that is unknown there is nothing to send')
})

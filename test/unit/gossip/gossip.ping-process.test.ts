/** Dispatch asks gossip whether the process of a member that has left still runs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoneGossip } from '../../support/actors/gossip-alone.ts'
import { textOf, utf8 } from '../../support/text.ts'

const PORT = 7_001

function pinging(): LoneGossip {
  const lone = new LoneGossip()
  lone.gossip.receive({ type: 'ping-process', name: utf8('peer'), ip: '127.0.0.2', port: PORT }, lone.now)
  return lone
}

function ended(lone: LoneGossip): string[] {
  return lone.toDispatch.flatMap((mail) => (mail.type === 'process-ended' ? [textOf(mail.name)] : []))
}

test('does not report a process that responds', () => {
  const lone = pinging()
  assert.deepEqual(lone.answerPings(PORT), [PORT])
  lone.advance(5_000)
  assert.deepEqual(ended(lone), [])
})

test('reports a process whose port refuses the connection', () => {
  const lone = pinging()
  lone.answerPings()
  assert.deepEqual(ended(lone), ['peer'])
})

test('reports a process that is silent for two probe timeouts', () => {
  const lone = pinging()
  lone.advance(900)
  assert.deepEqual(ended(lone), [])
  lone.advance(200)
  assert.deepEqual(ended(lone), ['peer'])
})

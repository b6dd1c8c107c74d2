/** Messages that go directly to the peers: the leave and new tags. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeAck } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'

test('forgets the pings of a notice when the next one begins', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  const notify = () => {
    lone.mail({ type: 'tags-changed', messages: [Uint8Array.of(8, 0)], isNews: false, incarnation: 1 })
    return lone.sent().findLast(({ ping }) => ping !== undefined)?.seqNo ?? 0
  }
  const [first, second] = [notify(), notify()]
  assert.notEqual(first, second)
  lone.receive(writeAck(first, null))
  assert.equal(lone.stats()['ack.stray'], 1)
  lone.receive(writeAck(second, null))
  assert.deepEqual([lone.stats()['ack.stray'], lone.stats()['tags-notice.acked']], [1, 1])
})

test('sends news to a peer that is added while the news is recent, and to no later one', () => {
  const lone = new LoneDetector({ probeInterval: 3_600_000 })
  const receivers = () => lone.sent().flatMap(({ to, ping }) => (ping === undefined ? [] : [to]))
  lone.mail({ type: 'news', messages: [Uint8Array.of(8, 0)], openMs: 50 })
  lone.peer(1, 'alive')
  lone.advance(50)
  assert.equal(receivers().length, 1)
  assert.equal(lone.stats()['news.sent'], 1)
  lone.peer(2, 'alive')
  lone.advance(50)
  assert.deepEqual(receivers(), [])
})

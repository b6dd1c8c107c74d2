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

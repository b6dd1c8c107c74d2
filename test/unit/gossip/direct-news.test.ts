/** The news that a member of a large cluster sends and receives. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addMessage } from '../../../src/mail/message-batches.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { alive, LoneGossip } from '../../support/actors/gossip-alone.ts'
import { utf8 } from '../../support/text.ts'

function amongForty(): LoneGossip {
  const lone = new LoneGossip({ extraGossipRounds: 500 })
  for (let i = 1; i < 40; i++) lone.receive(alive({ incarnation: 1, name: `m${i}`, port: 8_000 + i }))
  lone.advance(10_000)
  return lone
}

test('puts the leave intent after the death, since Serf reads a packet from its end', () => {
  const lone = amongForty()
  lone.command({ type: 'leave' })
  lone.gossip.receive({ type: 'leave-acked', count: 39, awaited: 0 }, lone.now)
  lone.advance(3_000)
  const news = lone.toDetector.findLast((mail) => mail.type === 'news')
  assert.deepEqual(
    news?.messages.map(([type]) => type),
    [MESSAGE.dead, MESSAGE.user],
  )
})

test('does not gossip the news of another member, but its own suspicion right after it', () => {
  const lone = amongForty()
  const { members, broadcasts } = lone.gossip.context
  const row = members.find(utf8('m1'), 0, 2)
  const message = alive({ incarnation: 2, name: 'm1', port: 8_001 })
  const batch = new ByteBuffer()
  addMessage(batch, message, 0, message.length, 'news')
  lone.gossip.receive({ type: 'messages', lane: 'others', weight: 1, bytes: batch.take() }, lone.now)
  assert.equal(broadcasts.membership.has(row), false)
  lone.gossip.receive(
    { type: 'probe-failed', row, instance: members.instance.get(row), incarnation: 2 },
    lone.now,
  )
  assert.equal(broadcasts.membership.has(row), true)
})

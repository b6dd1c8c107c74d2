/** What the router keeps of a batch of messages. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { addMessage } from '../../../src/mail/message-batches.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { alive, joinIntent, LoneGossip } from '../../support/actors/gossip-alone.ts'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

function receiveBatch(lone: LoneGossip, messages: readonly Uint8Array[]): WeakRef<object> {
  const batch = new ByteBuffer()
  for (const message of messages) addMessage(batch, message, 0, message.length)
  const bytes = batch.take().slice()
  lone.gossip.receive({ type: 'messages', lane: 'others', weight: messages.length, bytes }, lone.now)
  return new WeakRef(bytes.buffer)
}

test('does not keep a batch in memory after it has applied its messages', async () => {
  const lone = new LoneGossip()
  const batch = receiveBatch(lone, [alive({ incarnation: 1, name: 'peer' }), joinIntent('peer', 5)])
  assert.ok(lone.events.includes('join peer alive'))
  // A WeakRef keeps its target until the end of the turn.
  await nextTurn()
  collectGarbage()
  assert.equal(batch.deref(), undefined)
})

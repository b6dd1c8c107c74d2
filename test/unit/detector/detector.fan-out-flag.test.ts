/** A flagged packet went to all members, unless the network loses datagrams. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deliveryOf, eachMessage } from '../../../src/mail/message-batches.ts'
import { makeCompound } from '../../../src/wire/framing/packet.ts'
import { FAN_OUT_FLAG } from '../../../src/wire/messages/fan-out-flag.ts'
import { writeAck } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { userEvent } from '../../support/actors/gossip-alone.ts'

test('ignores the fan-out flag after a probe was acknowledged only over TCP', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  const [{ seqNo }] = lone.nextProbe()
  lone.advance(600)
  lone.mail({ type: 'ping-stream-data', seqNo, bytes: writeAck(seqNo, null) })
  lone.advance(600)
  lone.receive(makeCompound([FAN_OUT_FLAG, userEvent('a', 1)]))
  lone.advance(10)
  const flags: boolean[] = []
  for (const mail of lone.toGossip)
    if (mail.type === 'messages')
      eachMessage(mail.bytes, (bytes, start) => flags.push(deliveryOf(bytes, start) === 'fan-out'))
  assert.deepEqual(flags, [false])
})

/** The links of a member whose port another process takes over. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeStream } from '../../../src/wire/framing/stream-writer.ts'
import { SOLE_PROCESS, writeOffer } from '../../../src/wire/messages/link-opener.ts'
import { writePing } from '../../../src/wire/messages/pings.ts'
import { LoneGossip } from '../../support/actors/gossip-alone.ts'
import { utf8 } from '../../support/text.ts'

function dial(lone: LoneGossip, stream: number): void {
  const link = writeOffer({ receiver: SOLE_PROCESS, sender: stream, secret: new Uint8Array(32) })
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8('peer') }
  const ping = writePing({ seqNo: 1, node: utf8('self'), link, ...source })
  const bytes = writeStream(ping, { compression: false, label: new Uint8Array(0) }, 'opener')
  lone.gossip.receive({ type: 'stream-accepted', stream, ip: '127.0.0.2', port: 1 }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
  lone.advance(0)
}

/** What the main thread has heard about links since the last call. */
const heard = (lone: LoneGossip) =>
  lone.toLinks.splice(0).map((mail) => ('stream' in mail ? `${mail.type} ${mail.stream}` : mail.type))

/** A member with two links, which has been asked to retire them. */
function handingOver() {
  const lone = new LoneGossip()
  for (const stream of [1, 2]) dial(lone, stream)
  assert.deepEqual(heard(lone), ['link-accepted 1', 'link-accepted 2'])
  const command = lone.command({ type: 'retire-links' })
  assert.deepEqual(heard(lone), ['link-retire 1', 'link-retire 2'])
  return { lone, isDone: () => lone.replies.has(command) }
}

test('finishes a hand-over when its last link has closed', () => {
  const { lone, isDone } = handingOver()
  const isDoneAfterClose = (stream: number) => {
    lone.gossip.receive({ type: 'link-close', stream }, lone.now)
    lone.advance(0)
    return isDone()
  }
  assert.deepEqual([isDone(), isDoneAfterClose(1), isDoneAfterClose(2)], [false, false, true])
})

test('closes the links that remain after a second', () => {
  const { lone, isDone } = handingOver()
  lone.advance(999)
  assert.deepEqual([heard(lone), isDone()], [[], false])
  lone.advance(1)
  assert.deepEqual([heard(lone), isDone()], [['link-closed 1', 'link-closed 2'], true])
  assert.deepEqual(lone.closedStreams, [1, 2])
})

test('accepts no link during a hand-over, and retires each link once', () => {
  const { lone } = handingOver()
  dial(lone, 3)
  lone.command({ type: 'retire-links' })
  assert.deepEqual(heard(lone), [])
})

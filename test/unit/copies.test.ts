/** Code that keeps or hands out a part of a buffer must copy it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EarlyMail } from '../../src/cluster/early-mail.ts'
import { EventQueue } from '../../src/cluster/events/event-queue.ts'
import { Handlers } from '../../src/cluster/events/handler-threads.ts'
import { DeliveredMembers } from '../../src/cluster/members/delivered-members.ts'
import { Mirror } from '../../src/cluster/members/mirror.ts'
import { FrameReader } from '../../src/links/frames/frame-reader.ts'
import { copyPayload, encodeFrame, FRAME, type Frame } from '../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../src/links/memory-budget.ts'
import { SharedMessage } from '../../src/links/receiving/shared-message.ts'
import { EventPositionTracker } from '../../src/mail/event-position.ts'
import { writeUserEvent } from '../../src/mail/event-records.ts'
import { ownCopy, withMethods } from '../../src/mail/payload.ts'
import { lend } from '../../src/simulator/lent-bytes.ts'
import { ByteBuffer } from '../../src/util/byte-buffer.ts'
import { readOffer, writeOffer } from '../../src/wire/messages/link-opener.ts'
import { userEvent } from '../support/actors/user-event.ts'
import { textOf, utf8 } from '../support/text.ts'

test('the bytes of a link that arrive before the member is created', () => {
  const delivered: string[] = []
  const early = new EarlyMail((mail) => mail.type === 'link-data' && delivered.push(textOf(mail.bytes)))
  lend(utf8('가'), (bytes) => early.receive({ type: 'link-data', stream: 1, bytes }))
  early.open()
  assert.deepEqual(delivered, ['가'])
})

test('a frame that is cut at any byte, and a lent payload that is kept', () => {
  const payload = Uint8Array.of(0, 1, 2)
  const encoded = encodeFrame(FRAME.message, 0, 'topic', payload)
  for (let cut = 0; cut < encoded.length; cut++) {
    const frames: Frame[] = []
    const sink = {
      onFrame: (frame: Frame) => frames.push(frame) && copyPayload(frame),
      hasRoomFor: () => true,
      borrows: () => true,
    }
    const reader = new FrameReader(Object(sink), new MemoryBudget())
    for (const chunk of [encoded.subarray(0, cut), encoded.subarray(cut)])
      lend(new Uint8Array(chunk), (lent) => reader.read(lent))
    assert.deepEqual(
      frames.map((frame) => [frame.topic, ...frame.payload]),
      [['topic', ...payload]],
    )
  }
})

test('the secret of an offer', () => {
  const offer = { receiver: 1, sender: 2, secret: new Uint8Array(32).fill(7) }
  const offers: unknown[] = []
  lend(writeOffer(offer), (bytes) => offers.push(readOffer(bytes)))
  assert.deepEqual(offers, [offer])
})

test('the name of the last sender of an event', () => {
  const tracker = new EventPositionTracker({ first: 0, next: 0, sequences: [] })
  const senderName = Buffer.from('a')
  tracker.add({ lamportTime: 1, senderName, processNumber: 1, seq: 1 })
  senderName.write('b')
  tracker.add({ lamportTime: 2, senderName, processNumber: 1, seq: 2 })
  assert.deepEqual(
    tracker.position.sequences.map(({ source }) => source),
    ['a', 'b'],
  )
})

test('the payload of each receiver of one message or event', () => {
  const payload = Uint8Array.of(1)
  const shared = new SharedMessage(Object({ frame: { payload }, caller: { origin: {} } }), false)
  for (const received of [shared.toMessage(), ownCopy(withMethods({ payload }))]) received.payload.fill(0)
  assert.deepEqual([...payload], [1])
})

test('the payload of a user event, whose record shares a buffer with others', () => {
  const payloads: Uint8Array[] = []
  const turns: (() => void)[] = []
  const sink = {
    isUsed: true,
    wants: () => true,
    emit: (event: object) => payloads.push(Object(event).payload),
  }
  const mainThread = { now: () => 0, date: () => 0, defer: (run: () => void) => void turns.push(run) }
  const queue = new EventQueue(Object(sink), mainThread, new DeliveredMembers(new Mirror()), () => undefined)
  const pack = new ByteBuffer()
  writeUserEvent(pack, 1, 'single', userEvent('deploy', '가'))
  const counts = { lagged: 0, folded: 0, seq: 1, through: 0 }
  queue.open()
  queue.add({ type: 'events', told: 'all', ...counts, buffers: [pack.take()], runs: [0, 0, 1], notices: [] })
  for (const turn of turns) turn()
  assert.deepEqual(
    payloads.map(({ buffer }) => textOf(new Uint8Array(buffer))),
    ['가'],
  )
})

test('the payload for a handler thread, which would get the whole buffer of a view', async () => {
  const subscribed: ((message: object) => Promise<unknown>)[] = []
  const threads = { run: async ({ payload }: { payload: Uint8Array }) => payload.buffer.byteLength }
  const context = {
    mainThread: { now: () => 0, startHandlerThreads: () => threads },
    emitter: {
      subscribe: (_: string, handler: (typeof subscribed)[number]) => void subscribed.push(handler),
    },
  }
  new Handlers(Object(context)).add('message', 'job', { module: '/job.js' })
  const { signal } = new AbortController()
  const payload = new Uint8Array(100).subarray(0, 3)
  assert.equal(await subscribed[0]({ topic: 'job', isRequest: true, signal, payload }), 3)
})

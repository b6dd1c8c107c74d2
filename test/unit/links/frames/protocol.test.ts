/** The form and the memory of single frames. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allocatorFor } from '../../../../src/links/frames/frame-memory.ts'
import { FrameReader, type FrameSink } from '../../../../src/links/frames/frame-reader.ts'
import { LinkPayload } from '../../../../src/links/frames/link-payload.ts'
import {
  copyPayload,
  encodeControl,
  encodeFragmentHeader,
  encodeFrame,
  FRAME,
  type Frame,
  HEADER_BYTES,
  payloadStart,
} from '../../../../src/links/frames/protocol.ts'
import { MemoryBudget } from '../../../../src/links/memory-budget.ts'
import { Call, type Caller, Origin, ReceivedMessage } from '../../../../src/links/receiving/call.ts'
import type { Message } from '../../../../src/links/types.ts'
import { numbers } from '../scene.ts'
import { fake, KiB, large, MiB } from '../surroundings.ts'

function reading() {
  const frames: Frame[] = []
  const memory = new MemoryBudget()
  const reader = new FrameReader(
    fake<FrameSink>({
      onFrame: (frame) => frames.push(frame),
      hasRoomFor: () => true,
      borrows: (topic) => topic === 'lent',
    }),
    memory,
  )
  const read = (type: number, payload: string, topic = 't') => {
    reader.read(encodeFrame(type, 0, topic, payload))
    return frames[frames.length - 1]
  }
  return { reader, read, memory, frames }
}

test('gives text and empty buffers of their own only to the application', () => {
  const { read } = reading()
  for (const type of [FRAME.request, FRAME.response, FRAME.message]) {
    const { text, textBytes } = read(type, 'aé')
    assert.equal(text, 'aé')
    assert.equal(textBytes, 3)
    assert.notEqual(read(type, '').payload, read(type, '').payload)
  }
  assert.deepEqual([...read(FRAME.failure, 'a').payload], [97])
  assert.equal(read(FRAME.sync, '').payload, read(FRAME.sync, '').payload)
})

test('copies only a lent message when it is kept, and only once', () => {
  const { read } = reading()
  const isCopied = (frame: Frame) => {
    const { payload } = frame
    copyPayload(frame)
    return frame.payload !== payload
  }
  const message = read(FRAME.message, '\0', 'lent')
  assert.deepEqual([message, message, read(FRAME.request, '\0', 'lent')].map(isCopied), [true, false, false])
})

test('gives each large payload its own 30 s', () => {
  const { reader, memory } = reading()
  const { frame } = large()
  for (let round = 0; round < 2; round++) {
    reader.read(frame.subarray(0, payloadStart(frame)))
    for (let i = 0; i < 59; i++) reader.tick()
    assert.deepEqual(memory.bytes, 200 * KiB)
    reader.read(encodeFragmentHeader(0))
    assert.deepEqual(memory.bytes, 0)
  }
})

test('offers the text of a payload until its bytes are read, and counts that once', () => {
  const frame = reading().read(FRAME.message, 'a')
  const message = new ReceivedMessage(new Call(frame, fake<Caller>({ origin: new Origin('b', 7) }), 0), 'a')
  assert.equal(LinkPayload.textOf(message), 'a')
  assert.equal(message.text(), 'a')
  assert.equal(frame.reads?.asBytes, 0)
  assert.deepEqual([...{ ...message }.payload], [97])
  assert.equal(message.payload, message.payload)
  assert.equal(LinkPayload.textOf(message), undefined)
  assert.equal(LinkPayload.textOf(fake<Message>({})), undefined)
  assert.equal(frame.reads?.asBytes, 1)
})

test('stops decoding binary payloads that begin with a letter', (t) => {
  const { reader, frames } = reading()
  const payload = Uint8Array.of(0x50, 0xff, 0xfe)
  const encoded = encodeFrame(FRAME.message, 0, 't', payload)
  const decode = t.mock.method(encoded, 'toString')
  for (let i = 0; i < 100; i++) reader.read(encoded)
  assert.deepEqual(frames.at(-1)?.payload, payload)
  const attempts = decode.mock.calls.filter((call) => call.arguments[1] === payloadStart(encoded))
  assert.equal(attempts.length, 8)
})

test('writes and reads each topic, whichever came before', () => {
  const { read } = reading()
  const topics = ['', 'a', 'ab', 'ac', 'bc', 'a\u007f', 'a\u0080', 'a열쇠', 'x'.repeat(255), '열'.repeat(85)]
  for (const first of topics)
    for (const second of topics)
      for (const topic of [first, second, first]) assert.equal(read(FRAME.message, '', topic).topic, topic)
})

test('encodes a topic of 255 bytes, and leaves out a longer one', () => {
  assert.deepEqual(
    [255, 256].map((length) => encodeControl(FRAME.resume, 0, 'y'.repeat(length)).length - HEADER_BYTES),
    [255, 0],
  )
})

test('leaves out a topic whose characters are too long in UTF-8', () => {
  assert.equal(encodeControl(FRAME.resume, 0, '\ufffd'.repeat(86)).length, HEADER_BYTES)
})

test('packs four frames of 1 KiB into a buffer, until 1.25 MiB are queued', () => {
  const memory = new MemoryBudget()
  const sharers = () => {
    const buffers = numbers(8).map(() => allocatorFor(memory)(KiB).buffer)
    return buffers.filter((buffer) => buffer === buffers[4]).length
  }
  assert.deepEqual(sharers(), 4)
  memory.queued.bytes = MiB
  memory.responses.bytes = MiB / 4
  assert.deepEqual(sharers(), 1)
})

/** Every decoder of outside input refuses the extensions of msgpackr. All values here are harmless. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RpcReader } from '../../../../src/agent/rpc/reader.ts'
import { decode } from '../../../../src/socket-io/codec.ts'
import { TYPE } from '../../../../src/socket-io/protocol.ts'
import { msgpack } from '../../../../src/typed/msgpack.ts'
import { PlainDecoder } from '../../../../src/wire/msgpack/plain-decoder.ts'

const text = (value: string) => [0xa0 + value.length, ...Buffer.from(value)]

/** Each decodes a map that has the value in a list. */
const DECODERS: Record<string, (value: number[]) => unknown> = {
  'the RPC': (value) => {
    const reader = new RpcReader(512)
    reader.push(Uint8Array.of(0x81, ...text('Extra'), 0x91, ...value))
    return reader.next()
  },
  'typed()': (value) => msgpack.decode(Uint8Array.of(0x81, ...text('extra'), 0x91, ...value)),
  'Socket.IO': (value) => {
    const data = [0x82, ...text('requestId'), ...text('1'), ...text('packet'), 0x91, ...value]
    const message = [0x82, ...text('type'), TYPE.clientAck, ...text('data'), ...data]
    return decode(Uint8Array.of(...Buffer.from('process-00000001'), ...message))
  },
}

/** The tag and the length of an extension in each format, with the length of its data. */
const HEADERS: [number[], number][] = [
  [[0xd4], 1],
  [[0xd5], 2],
  [[0xd6], 4],
  [[0xd7], 8],
  [[0xd8], 16],
  [[0xc7, 1], 1],
  [[0xc8, 0, 1], 1],
  [[0xc9, 0, 0, 0, 1], 1],
]
const TIMESTAMP = 0xff

for (const [name, decodeValue] of Object.entries(DECODERS)) {
  test(`refuses each extension but the timestamp in ${name}`, () => {
    for (const [header, length] of HEADERS)
      for (let type = 0; type < TIMESTAMP; type++)
        assert.throws(
          () => decodeValue([...header, type, ...new Array(length).fill(0)]),
          /an extension that is no timestamp/,
          `${header} ${type}`,
        )
  })

  test(`accepts timestamps, and the tags of extensions inside bytes, in ${name}`, () => {
    for (const value of [
      [0xd6, TIMESTAMP, 0, 0, 0, 1],
      [0xc7, 12, TIMESTAMP, ...new Array(12).fill(0)],
      [0xc4, 3, 0xd4, 0x42, 7],
    ])
      assert.ok(decodeValue(value))
  })
}

test('refuses a value at the maximum depth', () => {
  const decoder = new PlainDecoder({}, 3)
  assert.deepEqual(decoder.decode(Uint8Array.of(0x91, 0x91, 7)), [[7]])
  assert.throws(() => decoder.decode(Uint8Array.of(0x91, 0x91, 0x91, 7)), /nested too deep/)
})

test('lets the caller validate the first value, without the bytes after it', () => {
  const decoder = new PlainDecoder({})
  const bytes = Uint8Array.of(0x91, 7, 0xd4, 0x42, 7)
  assert.deepEqual(
    decoder.decodeFirst(bytes, () => undefined),
    { value: [7], length: 2 },
  )
  const refuse = (packed: Uint8Array) => {
    throw new RangeError(`${packed.length} bytes`)
  }
  assert.throws(() => decoder.decodeFirst(bytes, refuse), /^RangeError: 2 bytes$/)
})

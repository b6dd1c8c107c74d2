/** Every decoder of outside input refuses the extensions of msgpackr, and has the same limits. All values here are harmless. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RpcReader } from '../../../../src/agent/rpc/reader.ts'
import { decode } from '../../../../src/socket-io/codec.ts'
import { TYPE } from '../../../../src/socket-io/protocol.ts'
import { msgpack } from '../../../../src/typed/msgpack.ts'
import { assertWithinLimits, PlainDecoder } from '../../../../src/wire/msgpack/plain-decoder.ts'

const text = (value: string) => [0xa0 + value.length, ...Buffer.from(value)]
const join = (...parts: (number[] | Buffer)[]) => Buffer.concat(parts.map((part) => Buffer.from(part)))

/** Each decodes a map that has the value in a list. */
const DECODERS: Record<string, (value: number[] | Buffer) => unknown> = {
  'the RPC': (value) => {
    const reader = new RpcReader(2 ** 24)
    reader.push(join([0x81, ...text('Extra'), 0x91], value))
    return reader.next()
  },
  'typed()': (value) => msgpack.decode(join([0x81, ...text('extra'), 0x91], value)),
  'Socket.IO': (value) => {
    const data = [0x82, ...text('requestId'), ...text('1'), ...text('packet'), 0x91]
    const message = [0x82, ...text('type'), TYPE.clientAck, ...text('data'), ...data]
    return decode(join(Buffer.from('process-00000001'), message, value))
  },
}

const LEVELS_AROUND: Record<string, number> = { 'the RPC': 2, 'typed()': 2, 'Socket.IO': 3 }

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

test('decodes the first value, without the bytes after it', () => {
  const bytes = Uint8Array.of(0x91, 7, 0xd4, 0x42, 7)
  assert.deepEqual(new PlainDecoder({}).decodeFirst(bytes), { value: [7], length: 2 })
})

/** A list that repeats one encoded value. */
function repeated(item: number[], count: number): Buffer {
  const bytes = Buffer.alloc(5 + count * item.length).fill(Uint8Array.from(item), 5)
  bytes.writeUInt32BE(count, bytes.writeUInt8(0xdd))
  return bytes
}

for (const [name, decodeValue] of Object.entries(DECODERS)) {
  test(`accepts 500 levels, and no more, in ${name}`, () => {
    const nested = (levels: number) => [...new Array(levels - LEVELS_AROUND[name]).fill(0x91), 7]
    assert.ok(decodeValue(nested(500)))
    assert.throws(() => decodeValue(nested(501)), /more than 500 levels|nested too deeply/)
  })

  test(`refuses 2,000,000 empty maps, and then decodes the next value, in ${name}`, () => {
    assert.throws(() => decodeValue(repeated([0x80], 2_000_000)), /too many values/)
    assert.ok(decodeValue([0x80]))
  })
}

test('counts each kind of object as four other values', () => {
  const bytes = [
    [0xc4, 0],
    [0xc6, 0, 0, 0, 0],
  ]
  const containers = [[0x80], [0x90], [0xdc, 0, 0], [0xdf, 0, 0, 0, 0]]
  for (const item of [...bytes, ...containers, [0xd6, TIMESTAMP, 0, 0, 0, 1]]) {
    assertWithinLimits(repeated(item, 2 ** 20 - 1))
    assert.throws(() => assertWithinLimits(repeated(item, 2 ** 20)), /too many values/, `${item}`)
  }
  for (const item of [[0x7f], [0xa0], [0xc3], [0xe0]]) assertWithinLimits(repeated(item, 2 ** 22 - 4))
  assert.throws(() => assertWithinLimits(repeated([0x7f], 2 ** 22 - 3)), /too many values/)
})

test('keeps the leading byte order marks of a string of any length', () => {
  const decoder = new PlainDecoder({ mapsAsObjects: true })
  for (const length of [...Array(300).keys(), 70_000])
    for (const marks of ['\ufeff', '\ufeff\ufeff']) {
      const marked = marks + 'x'.repeat(length)
      const value = [marked, { [marked]: `한${marked}` }, Buffer.from(marked), marked, 'last']
      const packed = Buffer.from(msgpack.encode(value))
      assert.deepEqual(decoder.decode(packed), value)
      assert.deepEqual(decoder.decodeFirst(join(packed, [1, 2, 3])), { value, length: packed.length })
    }
  assert.throws(() => decoder.decode(join(Buffer.from(msgpack.encode(`\ufeff${'x'.repeat(70)}`)), [1])))
})

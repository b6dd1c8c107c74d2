/** The RPC protocol against recorded connections of Serf clients and agents. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Packr } from 'msgpackr'
import { RpcMalformed, RpcReader } from '../../../../src/agent/rpc/reader.ts'
import { integerFrom, U64_MAX } from '../../../../src/agent/rpc/record-fields.ts'
import * as records from '../../../../src/agent/rpc/records.ts'
import { RpcWriter } from '../../../../src/agent/rpc/writer.ts'
import fc from '../../../support/fast-check.ts'
import { utf8 } from '../../../support/text.ts'
import { bytesOf, transcripts } from '../../../support/transcripts.ts'

/** The values in a part of a connection. */
function valuesOf(bytes: Uint8Array, cut = bytes.length): unknown[] {
  const reader = new RpcReader(1 << 20)
  const values: unknown[] = []
  for (let at = 0; at < bytes.length; at += cut) {
    reader.push(bytes.subarray(at, at + cut))
    for (let next = reader.next(); next !== undefined; next = reader.next()) values.push(next.value)
  }
  return values
}

function written(write: (writer: RpcWriter) => void): string {
  const writer = new RpcWriter()
  write(writer)
  return Buffer.from(writer.view()).toString('hex')
}

/** Values in the notation of the recordings. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return { $bin: Buffer.from(value).toString('hex') }
  if (value instanceof Map) return Object.fromEntries([...value].map(([key, item]) => [key, plain(item)]))
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value === 'bigint') return value > 2n ** 53n ? { $int: value.toString() } : Number(value)
  return value
}

/** Removes the marks of doubles, since a reader returns plain numbers. */
function unmarked(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(unmarked)
  if (typeof value !== 'object' || value === null) return value
  if ('$f64' in value) return value.$f64
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, unmarked(item)]))
}

for (const { name, sequence } of transcripts) {
  test(`reads the recorded conversation ${name} in one piece and byte by byte`, () => {
    for (const step of sequence) {
      if (step.decoded === undefined || step.decoded === null) continue
      for (const cut of [1, 7, 1 << 20]) {
        assert.deepEqual(valuesOf(bytesOf(step), cut).map(plain), step.decoded.map(unmarked))
      }
    }
  })
}

/** Writes a body from what its reader has returned, by command. */
const BODIES: Record<string, (writer: RpcWriter, body: unknown) => void> = {
  handshake: (writer, body) => records.HANDSHAKE.write(writer, records.HANDSHAKE.read(body)),
  auth: (writer, body) => records.AUTH.write(writer, records.AUTH.read(body)),
  event: (writer, body) => records.EVENT.write(writer, records.EVENT.read(body)),
  'force-leave': (writer, body) => records.FORCE_LEAVE.write(writer, records.FORCE_LEAVE.read(body)),
  join: (writer, body) => records.JOIN.write(writer, records.JOIN.read(body)),
  'members-filtered': (writer, body) =>
    records.MEMBERS_FILTER.write(writer, records.MEMBERS_FILTER.read(body)),
  tags: (writer, body) => records.TAGS.write(writer, records.TAGS.read(body)),
  stream: (writer, body) => records.STREAM.write(writer, records.STREAM.read(body)),
  monitor: (writer, body) => records.MONITOR.write(writer, records.MONITOR.read(body)),
  stop: (writer, body) => records.STOP.write(writer, records.STOP.read(body)),
  query: (writer, body) => records.QUERY.write(writer, records.QUERY.read(body)),
  respond: (writer, body) => records.RESPOND.write(writer, records.RESPOND.read(body)),
  'get-coordinate': (writer, body) => records.NODE.write(writer, records.NODE.read(body)),
}
for (const command of ['install-key', 'use-key', 'remove-key']) {
  BODIES[command] = (writer, body) => records.KEY.write(writer, records.KEY.read(body))
}

/**
 * Requests that no client library has written, or whose maps have several keys in Go's
 * random order.
 */
const HAND_MADE = /scripted raw socket/
const FREE_ORDER = new Set(['tags-many'])

test("writes every request as Serf's client does", () => {
  let count = 0
  for (const { name, how, sequence } of transcripts) {
    if (HAND_MADE.test(how)) continue
    for (const step of sequence) {
      if (step.from !== 'client' || step.hex === undefined) continue
      const [header, body] = valuesOf(bytesOf(step))
      const request = records.readRequestHeader(header, { command: '', seq: 0 })
      const again = written((writer) => {
        records.REQUEST_HEADER.write(writer, request)
        if (body !== undefined) BODIES[request.command](writer, body)
      })
      if (FREE_ORDER.has(name)) assert.equal(again.length, step.hex.length, name)
      else assert.equal(again, step.hex, `${name}: ${request.command}`)
      count += 1
    }
  }
  assert.ok(count > 100, `${count} requests`)
})

const ANSWERS: Record<string, (writer: RpcWriter, body: unknown) => void> = {
  Event: (writer, body) => records.STREAM_RECORD.write(writer, records.STREAM_RECORD.read(body)),
  Num: (writer, body) => {
    writer.map(1)
    writer.field('Num').int(records.JOINED.read(body))
  },
  Members: (writer, body) => records.MEMBERS.write(writer, records.MEMBERS.read(body)),
  Keys: (writer, body) => records.KEYS.write(writer, records.KEYS.read(body)),
  Coord: (writer, body) => records.COORDINATE.write(writer, records.COORDINATE.read(body)),
  Type: (writer, body) => records.QUERY_RECORD.write(writer, records.QUERY_RECORD.read(body)),
  Log: (writer, body) => records.LOG.write(writer, records.LOG.read(body)),
  agent: (writer, body) => records.STATS.write(writer, records.STATS.read(body)),
}

/** Sorts bytes whose order does not matter, since Go writes maps in random order. */
function sorted(hex: string): string {
  return [...Buffer.from(hex, 'hex')].sort((a, b) => a - b).join()
}

test("writes every response as Serf's agent does", () => {
  let count = 0
  for (const { name, sequence } of transcripts) {
    for (const step of sequence) {
      if (step.from !== 'agent' || step.hex === undefined) continue
      const [header, body] = valuesOf(bytesOf(step))
      const kind = body instanceof Map ? Object.keys(ANSWERS).find((field) => body.has(field)) : ''
      assert.ok(kind !== undefined, `${name}: an answer of an unknown kind`)
      const again = written((writer) => {
        records.RESPONSE_HEADER.write(writer, records.RESPONSE_HEADER.read(header))
        if (body !== undefined) ANSWERS[kind](writer, body)
      })
      assert.equal(sorted(again), sorted(step.hex), `${name}: ${kind}`)
      count += 1
    }
  }
  assert.ok(count > 150, `${count} answers`)
})

test('accepts requests in other forms if their meaning is certain', () => {
  const pack = (value: unknown) =>
    valuesOf(Uint8Array.from(new Packr({ useRecords: false, variableMapSize: true }).pack(value)))[0]
  const event = records.EVENT.read(pack({ Name: utf8('deploy'), Payload: 'v1', Coalesce: 1, Later: [{}] }))
  assert.deepEqual(event, { name: 'deploy', payload: utf8('v1'), coalesce: true })
  assert.deepEqual(records.EVENT.read(pack(null)), { name: '', payload: null, coalesce: false })
  assert.deepEqual(records.EVENT.read(pack(['deploy'])), { name: 'deploy', payload: null, coalesce: false })
  assert.deepEqual(records.EVENT.read(pack({ Payload: [1, 2, 255] })).payload, Uint8Array.of(1, 2, 255))
  const double = Uint8Array.of(0x81, 0xa4, ...utf8('Stop'), 0xcb, 0x40, 0x08, 0, 0, 0, 0, 0, 0)
  assert.equal(records.STOP.read(valuesOf(double)[0]), 3)
})

test('rejects requests whose meaning is not certain', () => {
  const wrong: unknown[] = [
    new Map([['Name', 7]]),
    new Map<string, unknown>([['Payload', 1.5]]),
    new Map<string, unknown>([['Payload', [256]]]),
    new Map<string, unknown>([['Coalesce', 2]]),
    new Map<unknown, unknown>([[1, 'deploy']]),
    'deploy',
    7,
  ]
  for (const record of wrong) assert.throws(() => records.EVENT.read(record), RpcMalformed)
  assert.throws(() => integerFrom('N', 1.5, 0n, 9n), /integer from 0 to 9/)
  assert.throws(() => integerFrom('M', -1, 0n, U64_MAX), RpcMalformed)
  assert.throws(() => integerFrom('B', 2n ** 64n, 0n, U64_MAX), RpcMalformed)
})

test('keeps sequence numbers of 64 bits', () => {
  for (const seq of [0, 127, 2 ** 32, 2 ** 53, U64_MAX, U64_MAX - 1n]) {
    const bytes = Buffer.from(
      written((writer) => records.RESPONSE_HEADER.write(writer, { error: '', seq })),
      'hex',
    )
    assert.equal(BigInt(records.RESPONSE_HEADER.read(valuesOf(bytes)[0]).seq), BigInt(seq))
  }
})

test('keeps tags named __proto__ and constructor', () => {
  const tags = JSON.parse('{"__proto__":"x","constructor":"y"}')
  const hex = written((writer) => writer.tags(tags))
  const [value] = valuesOf(Buffer.from(hex, 'hex'))
  const again = records.TAGS.read(new Map([['Tags', value]])).tags
  assert.deepEqual(Object.entries(again ?? {}).sort(), Object.entries(tags).sort())
  assert.equal(Object.getPrototypeOf(again), null)
})

test('rejects a value that is too long before it is complete', () => {
  const reader = new RpcReader(1_000)
  reader.push(Uint8Array.of(0xc6, 0xff, 0xff, 0xff, 0xff))
  assert.equal(reader.next(), undefined)
  reader.push(new Uint8Array(999))
  assert.throws(() => reader.next(), /more than 1000 bytes/)
})

test('rejects endless nesting', () => {
  const reader = new RpcReader(1 << 20)
  reader.push(new Uint8Array(100_000).fill(0x91))
  assert.throws(() => reader.next(), RpcMalformed)
})

test('reads, rejects or waits for the rest of any bytes', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), fc.integer({ min: 1, max: 9 }), (bytes, cut) => {
      try {
        valuesOf(bytes, cut)
      } catch (error) {
        assert.ok(error instanceof RpcMalformed, String(error))
      }
    }),
    { numRuns: 5_000 },
  )
})

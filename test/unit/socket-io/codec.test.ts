/** The messages between Socket.IO servers. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pack } from 'msgpackr'
import { decode, encode } from '../../../src/socket-io/codec.ts'
import { TYPE } from '../../../src/socket-io/protocol.ts'
import fc from '../../support/fast-check.ts'

const ID = 'process-00000001'

function packetOf(payload: Uint8Array): unknown {
  const { message } = decode(payload)
  return 'data' in message ? message.data.packet : assert.fail('it has no data')
}

const crossed = (packet: unknown) =>
  packetOf(encode(ID, { type: TYPE.clientAck, data: { requestId: '1', packet } }))

test('keeps every JSON value', () => {
  const parts = ['\ud83d', '\ude00', '\ufffd', '\ufeff', '\0', '0', '1', 'é', 'x'.repeat(70), '__proto_', '_']
  const text = fc.oneof(
    fc.array(fc.constantFrom(...parts), { maxLength: 3 }).map((some) => some.join('')),
    fc.constantFrom('__proto__', '__proto_', 'constructor', 'toJSON'),
  )
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      text,
      fc.jsonValue({ maxDepth: 0 }),
      fc.array(tie('value'), { maxLength: 4 }),
      fc.array(fc.tuple(text, tie('value')), { maxLength: 6 }).map((entries) => Object.fromEntries(entries)),
    ),
  }))
  const property = fc.property(value, (one) =>
    assert.equal(JSON.stringify(crossed(one)), JSON.stringify(one)),
  )
  fc.assert(property, { numRuns: 3_000 })
})

test('corrects a value beside binary data and dates, at any depth, and in a large text', () => {
  const mixed = ['\ud83d', Buffer.of(1), new Date(5), `${'x'.repeat(9 * 2 ** 20)}\ud83d`]
  assert.deepEqual(crossed(mixed), mixed)
  const deep = `${'{"__proto__":'.repeat(600)}"\\ud83d"${'}'.repeat(600)}`
  assert.equal(JSON.stringify(crossed(JSON.parse(deep))), deep)
})

test('changes no prototype for the corrections of a peer, and refuses long ones', () => {
  const received = (corrections: string) => {
    const data = { requestId: '1', packet: { a: { isAdmin: true }, bytes: Buffer.of(1), text: '\ufffd' } }
    return packetOf(Buffer.concat([Buffer.from(ID), pack({ type: TYPE.clientAck, data, corrections })]))
  }
  const inner = [['a', '__proto__', 'text'], ['bytes', 'bytes', []], ['text', 'text', ''], ['missing']]
  const packet = received(JSON.stringify([['data', 'data', [['packet', 'packet', inner]]]]))
  assert.deepEqual(packet, { ['__proto__']: { isAdmin: true }, bytes: Buffer.of(1), text: '\ufffd' })
  assert.throws(() => received(`${' '.repeat(2 ** 21)}[]`), /too many/)
})

test('keeps nothing of a payload, which the link overwrites', () => {
  const packet = [Buffer.of(1, 2), { nested: Buffer.alloc(300, 3) }, 'text']
  const payload = encode(ID, { type: TYPE.clientAck, data: { requestId: '1', packet } })
  const decoded = packetOf(payload)
  payload.fill(0)
  assert.deepEqual(decoded, packet)
})

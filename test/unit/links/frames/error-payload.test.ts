import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import type { RemoteError } from '../../../../src/errors/links.ts'
import { readError, writeError } from '../../../../src/links/frames/error-payload.ts'
import { REFUSAL_CODE } from '../../../../src/links/frames/protocol.ts'

const cross = (error: unknown): RemoteError => readError(Buffer.from(writeError(error)))
const errorWith = (fields: object, message = 'no'): Error => Object.assign(new Error(message), fields)
const fieldsOf = ({ name, message, code, data, stack }: RemoteError) => ({ name, message, code, data, stack })
const fail = (): never => assert.fail('a getter has thrown')

test('keeps the stack of an ordinary error, also from another realm', () => {
  for (const error of [new RangeError('too far'), runInNewContext('new TypeError("wrong")')])
    assert.deepEqual(fieldsOf(cross(error)), fieldsOf(error))
})

test('keeps data that is falsy or a string', () => {
  for (const data of [null, 0, false, '', '42', '\ufeff\n\ud800'])
    assert.equal(cross(errorWith({ data })).data, data)
})

test('stays within 16,000 bytes, and a second crossing changes nothing', () => {
  for (const unit of ['x', '한', '\0', '"', 'x😀', '\ud800'])
    for (const dataLength of [0, 5_000, 11_000, 20_000]) {
      const text = unit.repeat(3_000)
      const stack = `Error${`\n    at ${unit.repeat(200)}`.repeat(100)}`
      const error = errorWith({ name: text, code: text, stack, data: 'x'.repeat(dataLength) }, `a${text}`)
      assert.ok(Buffer.byteLength(writeError(error)) <= 16_000)
      const first = cross(error)
      assert.ok(first.message.length <= 1_000 && first.message.isWellFormed())
      assert.notEqual('data' in first, first.message.includes('its data was not sent'))
      assert.deepEqual(fieldsOf(cross(first)), fieldsOf(first))
    }
})

test('data of the largest size displaces the lower frames, but not the top ones', () => {
  const room = 15_000 - '{"message":"no","data":""}'.length
  const stack = `Error: no${`\n    at ${'f'.repeat(92)}`.repeat(20)}`
  const largest = cross(errorWith({ stack, data: 'x'.repeat(room) }))
  assert.equal(largest.data, 'x'.repeat(room))
  assert.deepEqual(largest.stack?.split('\n'), stack.split('\n', 10))
  assert.match(cross(errorWith({ data: 'x'.repeat(room + 1) })).message, /at most 15000 bytes\)$/)
})

test('says why data is missing', () => {
  const cycle: unknown[] = []
  cycle.push(cycle)
  for (const [error, reason] of [
    [errorWith({ data: { ids: new Set() } }), 'data.ids is an instance of Set'],
    [errorWith({ data: 1n }), 'data is a bigint'],
    [errorWith({ data: cycle }), 'data[0] is a circular reference'],
    [Object.defineProperty(new Error('no'), 'data', { get: fail }), 'a getter has thrown'],
  ])
    assert.equal(cross(error).message, `no (its data was not sent: ${reason})`)
})

test('a getter that throws costs only its own field', () => {
  const { message, data } = cross(Object.defineProperty(errorWith({ data: 1 }), 'code', { get: fail }))
  assert.deepEqual([message, data], ['no', 1])
})

test('a message cannot imitate a frame', () => {
  const lines = cross(new Error('no\n    at forged (a.js:1:1)')).stack?.split('\n') ?? []
  assert.equal(lines[0], 'Error: no\\n    at forged (a.js:1:1)')
  assert.match(lines[1], /error-payload\.test/)
})

test("escapes a peer's name and frames, and reads at most 30 frames", () => {
  const sent = { message: 'no', name: 'a\nb', frames: Array(40).fill('\x1b[2J\n') }
  const { stack } = readError(Buffer.from(JSON.stringify(sent)))
  assert.equal(stack, `a\\nb: no${'\n\\x1b[2J\\n'.repeat(30)}`)
})

test('the refusal of an object has no stack', () => {
  assert.equal(cross(errorWith({ code: REFUSAL_CODE })).stack, 'Error: no')
})

test('has only the fields that the error had', () => {
  assert.deepEqual({ ...cross(new TypeError('no')) }, {})
  assert.equal(cross(new Error('no')).name, 'Error')
  for (const code of ['ENOKEY', 409]) assert.deepEqual({ ...cross(errorWith({ code })) }, { code })
  for (const thrown of ['no', errorWith({ stack: 'no frames' })])
    assert.equal(cross(thrown).stack, 'Error: no')
})

test('cuts a long message between characters, and before the reason for missing data', () => {
  assert.equal(cross(new Error('x'.repeat(2_000))).message, 'x'.repeat(1_000))
  assert.equal(cross(new Error(`x${'😀'.repeat(600)}`)).message, `x${'😀'.repeat(499)}`)
  assert.match(cross(errorWith({ data: 1n }, 'x'.repeat(2_000))).message, /x \(its data .* a bigint\)$/)
})

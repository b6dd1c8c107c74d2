/** What becomes of the values that an application sends. */
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import { InvalidArgument } from '../../../src/errors/errors.ts'
import { encodeSendable } from '../../../src/mail/sendable.ts'

const encode = (value: unknown) => encodeSendable('call', value)

function assertRefused(value: unknown, reason: string): void {
  const message = `call: the payload cannot be sent as JSON: ${reason}`
  assert.throws(() => encode(value), { code: 'ERR_INVALID_ARGUMENT', message })
}

class Money {
  readonly #cents = 250
  get cents(): number {
    return this.#cents
  }
}

test('passes strings and bytes unchanged, also those of another realm', () => {
  for (const value of ['', '"text"', Buffer.from('a'), runInNewContext('new Uint8Array(2)')])
    assert.equal(encode(value), value)
})

test('encodes any JSON value as JSON.stringify() does', () => {
  const detour = { toJSON: () => 1 }
  fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      assert.equal(encode([value]), JSON.stringify([value]))
      assert.equal(encode([value, detour]), JSON.stringify([value, 1]))
    }),
  )
})

test('accepts dates, toJSON(), instances with fields, shared references and deep values', () => {
  class User {
    readonly id = 7
    greet(): void {}
  }
  const shared = { url: new URL('http://localhost/') }
  const deep = Array.from({ length: 200 }).reduce((inner) => [inner], 1)
  const values = [
    ...[0, false, null, new Date(0), new User(), new (class {})(), deep],
    { at: new Date(0), missing: undefined, list: [undefined] },
    { one: shared, other: shared },
    Object.assign(Object.create(null), { a: 1 }),
    Object.assign(new Error('shown'), { toJSON: () => ({ message: 'shown' }) }),
    runInNewContext('({ empty: {}, list: [], at: new Date(0) })'),
    JSON.parse('{"__proto__": {"a": 1}, "constructor": 1, "toJSON": 2, "then": 3}'),
  ]
  for (const value of values) assert.equal(encode(value), JSON.stringify(value))
})

test('calls toJSON() once', () => {
  let calls = 0
  assert.equal(encode({ a: { toJSON: () => ++calls } }), '{"a":1}')
})

test('names a value that JSON would lose, and its path', () => {
  const lost: [value: unknown, name: string][] = [
    [new Map([[1, 2]]), 'an instance of Map'],
    [runInNewContext('new Set([1])'), 'an instance of Set'],
    [1n, 'a bigint'],
    [() => 1, 'a function'],
    [Symbol('a'), 'a symbol'],
    [Number.NaN, 'NaN'],
    [-1 / 0, '-Infinity'],
    [new Date(Number.NaN), 'an invalid Date'],
    [Object.assign(new TypeError('lost'), { code: 1 }), 'an instance of TypeError'],
    [Promise.resolve(1), 'an instance of Promise'],
    [/a/, 'an instance of RegExp'],
    [new ArrayBuffer(1), 'an instance of ArrayBuffer'],
    [new Float64Array(1), 'an instance of Float64Array'],
    [new URLSearchParams('a=1'), 'an instance of URLSearchParams'],
    [new Blob(['a']), 'an instance of Blob'],
    [Readable.from([]), 'an instance of Readable'],
    [new Money(), 'an instance of Money'],
  ]
  for (const [value, name] of lost) {
    assertRefused(value, `payload is ${name}`)
    assertRefused({ done: { a: [] }, users: [{}, { roles: value }] }, `payload.users[1].roles is ${name}`)
    assertRefused([{ toJSON: () => ({ inner: value }) }], `payload[0].inner is ${name}`)
  }
  assert.throws(() => encode([1].values()), InvalidArgument)
  assertRefused({ file: Buffer.from('a') }, 'payload.file is an instance of Buffer')
  assertRefused([new Uint8Array(1)], 'payload[0] is an instance of Uint8Array')
  assertRefused({ toJSON: () => undefined }, 'it has no value')
})

test('names where a cycle closes', () => {
  const parent: { children: object[] } = { children: [] }
  parent.children.push({ parent }, { parent })
  assertRefused(parent, 'payload.children[0].parent is a circular reference')
  const model: object = { toJSON: () => ({ model }) }
  assertRefused(model, 'payload.model is a circular reference')
})

test('makes the error of a getter or toJSON() the cause', () => {
  const cause = new Error('not loaded')
  const fail = () => assert.fail(cause)
  for (const value of [{ toJSON: fail }, Object.defineProperty({}, 'a', { get: fail, enumerable: true })])
    assert.throws(() => encode(value), { code: 'ERR_INVALID_ARGUMENT', cause })
})

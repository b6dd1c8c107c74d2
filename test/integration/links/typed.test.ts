/** `typed()` for topics. The compiler checks here that the types are inferred. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { type Cluster, type Invalid, InvalidArgument, InvalidPayload, RequestFailed, typed } from 'folkmoot'
import { msgpack } from 'folkmoot/msgpack'
import { z } from 'zod'
import { eventually } from '../../support/eventually.ts'
import { localPair, PATIENT } from './members.ts'

const SCHEMAS = {
  topics: {
    double: { request: z.object({ value: z.number() }), response: z.number() },
    count: { request: z.number().optional() },
  },
}

function invalidEvents(cluster: Cluster): Pick<Invalid, 'what' | 'name' | 'member'>[] {
  const events: Pick<Invalid, 'what' | 'name' | 'member'>[] = []
  cluster.on('invalid', ({ what, name, member }) => events.push({ what, name, member }))
  return events
}

test('passes the values of a request and of its response', async (t) => {
  const [one, two] = await localPair(t)
  const seen: unknown[] = []
  typed(two, SCHEMAS).subscribe('double', ({ value, topic, source, isRequest, signal }) => {
    seen.push(topic, source, isRequest, signal.aborted)
    return value.value * 2
  })
  const reply = await typed(one, SCHEMAS).request('two', 'double', { value: 21 }, PATIENT)
  assert.deepEqual([reply.from, reply.value satisfies number], ['two', 42])
  assert.deepEqual(seen, ['double', 'one', true, false])
})

test('makes no bytes of JSON that travels as text', async (t) => {
  const [one, two] = await localPair(t)
  typed(two, SCHEMAS).subscribe('double', ({ value }) => value.value * 2)
  const { mock } = t.mock.method(TextEncoder.prototype, 'encode')
  const reply = await typed(one, SCHEMAS).request('two', 'double', { value: 12_345 }, PATIENT)
  const encoded = mock.calls.filter((call) => /12345}|^24690$/.test(String(call.arguments[0])))
  assert.deepEqual([reply.value, encoded], [24_690, []])
})

test('sends at the call, so that values keep their order among untyped messages', async (t) => {
  const [one, two] = await localPair(t)
  const received: (number | undefined)[] = []
  await typed(two, SCHEMAS).subscribe('count', ({ value }) => void received.push(value)).ready
  const checked = typed(one, SCHEMAS)
  await Promise.all([
    checked.publish('count', 1),
    checked.publish('count'),
    checked.request('two', 'count', 2, PATIENT),
    one.publish('count', '3', { name: 'two' }),
  ])
  await eventually('four messages', () => received.length === 4)
  assert.deepEqual(received, [1, undefined, 2, 3])
})

test('supports another codec and asynchronous schemas', async (t) => {
  const [one, two] = await localPair(t)
  const date = z.date().refine(async (value) => value.getTime() > 0)
  const schemas = { topics: { next: { request: date, response: date } } }
  typed(two, schemas, msgpack).subscribe('next', async ({ value }) => new Date(value.getTime() + 1))
  const checked = typed(one, schemas, msgpack)
  assert.deepEqual((await checked.request('two', 'next', new Date(5), PATIENT)).value, new Date(6))
  await assert.rejects(checked.publish('next', new Date(0)), InvalidPayload)
})

test('sends nothing for an invalid value or an unknown topic', async (t) => {
  const [one] = await localPair(t)
  const checked = typed(one, SCHEMAS)
  // @ts-expect-error: the value is not a number
  await assert.rejects(checked.publish('count', 'x'), InvalidPayload)
  // @ts-expect-error: the value is missing
  await assert.rejects(checked.request('two', 'double'), InvalidPayload)
  // @ts-expect-error: the topic has no schema
  await assert.rejects(checked.publish('other'), InvalidArgument)
  // @ts-expect-error: the topic has no schema
  assert.throws(() => checked.subscribe('other', () => undefined), InvalidArgument)
  assert.deepEqual(one.links(), [])
})

test('reports an invalid message or request instead of calling the handler', async (t) => {
  const [one, two] = await localPair(t)
  const invalid = invalidEvents(two)
  const handler = t.mock.fn(() => 1)
  typed(two, SCHEMAS).subscribe('double', handler)
  await one.publish('double', 'not JSON')
  const error = await one.request('two', 'double', '{"value":"x"}', PATIENT).catch((error: unknown) => error)
  assert.ok(error instanceof RequestFailed)
  assert.deepEqual([error.reason, error.cause?.code], ['threw', 'ERR_INVALID_PAYLOAD'])
  assert.deepEqual(invalid, Array(2).fill({ what: 'message', name: 'double', member: 'one' }))
  assert.equal(handler.mock.callCount(), 0)
})

test('rejects an invalid response at either end', async (t) => {
  const [one, two] = await localPair(t)
  const invalid = invalidEvents(one)
  const request = () => typed(one, SCHEMAS).request('two', 'double', { value: 1 }, PATIENT)
  // @ts-expect-error: the response is not a number
  const subscription = typed(two, SCHEMAS).subscribe('double', () => 'x')
  await assert.rejects(request(), { reason: 'threw', message: /the response to double/ })
  subscription.close()
  two.subscribe('double', () => '"x"')
  await assert.rejects(request(), InvalidPayload)
  assert.deepEqual(invalid, [{ what: 'answer', name: 'double', member: 'two' }])
})

test('reports a rejected handler of a published message', async (t) => {
  const [one, two] = await localPair(t)
  typed(two, SCHEMAS).subscribe('count', () => Promise.reject(new Error('broken')))
  const failed = once(two, 'handler-failed')
  await typed(one, SCHEMAS).publish('count', 1)
  const [{ kind, name, error }] = await failed
  assert.deepEqual([kind, name, error.message], ['message', 'count', 'broken'])
})

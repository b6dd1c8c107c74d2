/** How a subscription ends, and where the error of a request points. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { type Cluster, typed } from 'folkmoot'
import { registerTracing } from 'folkmoot/opentelemetry'
import { tolerantMember } from '../../support/members.ts'
import { localPair, PATIENT } from './members.ts'

const isServed = (cluster: Cluster, topic: string): Promise<boolean> =>
  cluster.request('one', topic, '', PATIENT).then(
    () => true,
    () => false,
  )

test('closes a subscription when its signal aborts, or has aborted', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const controller = new AbortController()
  const { signal } = controller
  await one.subscribe('t', () => undefined, { signal }).ready
  assert.equal(await isServed(one, 't'), true)
  controller.abort()
  await one.subscribe('t', () => undefined, { signal }).ready
  assert.equal(await isServed(one, 't'), false)
})

test('leaves no listener on a signal after close() or shutdown()', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const { signal } = new AbortController()
  one.subscribe('t', () => undefined, { signal }).close()
  assert.equal(getEventListeners(signal, 'abort').length, 0)
  for (let i = 0; i < 100; i++) one.subscribe(`room ${i}`, () => undefined, { signal })
  assert.equal(getEventListeners(signal, 'abort').length, 1)
  await one.shutdown()
  assert.equal(getEventListeners(signal, 'abort').length, 0)
})

test('closes a subscription at the end of a using block', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  {
    using _subscription = one.subscribe('t', () => undefined)
    assert.equal(await isServed(one, 't'), true)
  }
  assert.equal(await isServed(one, 't'), false)
})

test('rejects unknown options and invalid signals, and subscribes to nothing', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  for (const options of [{ queue: 'workers' }, { signal: new AbortController() }, null] as never[])
    assert.throws(() => one.subscribe('t', () => undefined, options), { code: 'ERR_INVALID_ARGUMENT' })
  assert.throws(() => one.subscribe('t', 7 as never), /must be a function/)
  assert.equal(await isServed(one, 't'), false)
})

test('shows the awaiting functions in the stack of a failed request', async (t) => {
  const [one, two] = await localPair(t)
  two.subscribe('throw', () => assert.fail())
  two.subscribe('hang', () => new Promise(() => undefined))
  const calls = [
    () => one.request('two', 'throw', '', PATIENT),
    () => one.request('two', 'nobody', '', PATIENT),
    () => one.request('two', 'hang', '', { timeout: 1 }),
    () => one.request(undefined, 'throw'),
    () => typed(one, { topics: { throw: {} } }).request('two', 'throw', undefined, PATIENT),
  ]
  async function loadUser(call: () => Promise<unknown>): Promise<void> {
    await call()
  }
  const stack = /^RequestFailed: request .*\bloadUser \(/s
  for (const call of calls) await assert.rejects(loadUser(call), { stack })
  t.after(registerTracing())
  for (const call of calls) await assert.rejects(loadUser(call), { stack })
  for (const call of [() => one.publish('t', new Map()), () => one.request('two', 't', new Map())])
    await assert.rejects(loadUser(call), { stack: /\bloadUser \(/ })
})

/** What `folkmoot/objects` gets from the layers below, and what its caller does with each refusal. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import { type TestContext, test } from 'node:test'
import { INTERNALS } from '../../../src/cluster/internals.ts'
import type { Message, MessageHandler } from '../../../src/links/types.ts'
import { Kind } from '../../../src/objects/kind.ts'
import { refusal } from '../../../src/objects/protocol.ts'
import { countOf, IN_MEMORY, keysOf, never, Scene, sleep } from './scene.ts'

const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    ({ reason, mayHaveRun }) => `${reason}${mayHaveRun ? ', may have run' : ''}`,
  )

/** The first process calls the topic `own`, which the second one, the only holder, handles. */
async function calling(t: TestContext, handler: MessageHandler) {
  const scene = await Scene.start(t, 2, (name, cluster) => {
    if (name === 'n1') return {}
    cluster[INTERNALS].objectHooks.subscribe('own', handler)
    return IN_MEMORY
  })
  const [a, b] = scene.nodes
  const hooks = a.cluster[INTERNALS].objectHooks
  const kind = hooks.kinds.get('counters')
  assert.ok(kind instanceof Kind)
  return { scene, a, b, hooks, caller: kind.caller }
}

test('counts a process as silent once it has owed a reply for 5 s, and until it replies', async (t) => {
  const { scene, b, hooks, caller } = await calling(t, never)
  const target = { name: 'n2', process: b.cluster.processId }
  const silence = () => [target, { name: 'n2' }, { ...target, process: 1 }].map((one) => hooks.isSilent(one))
  void outcomeOf(caller.call('own', 'key', 1))
  await scene.sim.advance('8s')
  assert.deepEqual(silence(), [false, false, false], 'only its handler hangs')
  b.block()
  void outcomeOf(caller.call('own', 'key', 1))
  await scene.sim.advance('4s')
  assert.deepEqual(silence(), [false, false, false])
  await scene.sim.advance('2500ms')
  assert.deepEqual(silence(), [true, true, false])
  b.unblock()
  await scene.sim.advance('1s')
  assert.deepEqual(silence(), [false, false, false])
})

test('fails a call of an unknown method at once, and reports no failed handler', async (t) => {
  let attempts = 0
  const { scene, b, hooks, caller } = await calling(t, () => {
    attempts += 1
    throw refusal('unknown', 'no such method')
  })
  b.cluster.on('handler-failed', () => assert.fail('a refusal is no failure'))
  const call = caller.call('own', 'key', 1)
  assert.equal(await scene.sim.settled(outcomeOf(call)), 'no-subscriber')
  await assert.rejects(call, /no such method/)
  assert.deepEqual([attempts, hooks.pendingCalls.count], [1, 0])
})

test('lets 4,096 calls and all background calls wait in an outage, and frees their places', async (t) => {
  let isDown = true
  let attempts = 0
  const { scene, hooks, caller } = await calling(t, () => {
    attempts += 1
    if (isDown) throw refusal('down', 'the storage is down')
  })
  const callAll = (count: number, isBackground: boolean) =>
    keysOf(count).map((key) => outcomeOf(caller.call('own', key.slice(0, 2), 1, undefined, { isBackground })))
  const calls = Promise.all([...callAll(10, true), ...callAll(4_100, false), ...callAll(10, true)])
  await scene.sim.advance(40)
  assert.deepEqual([attempts, hooks.pendingCalls.count], [4_120, 4_116])
  isDown = false
  const outcomes = await scene.sim.settled(calls)
  assert.deepEqual([countOf(outcomes, 'ok'), countOf(outcomes, 'timeout')], [4_116, 4])
  isDown = true
  attempts = 0
  const [later] = callAll(1, false)
  await scene.sim.advance('5s')
  assert.ok(attempts >= 6 && attempts <= 10, `${attempts} attempts`)
  isDown = false
  assert.deepEqual([await scene.sim.settled(later), hooks.pendingCalls.count], ['ok', 0])
})

for (const isBackground of [false, true])
  test(`${isBackground ? 'ends a drain beside background calls' : 'holds a drain for calls'}`, async (t) => {
    const { scene, a, caller } = await calling(t, (message) =>
      message.json() === 'hang' ? never() : Promise.reject(refusal('later', 'not now')),
    )
    let ended = 0
    for (const payload of ['hang', 'refuse'])
      void outcomeOf(caller.call('own', payload, JSON.stringify(payload), undefined, { isBackground })).then(
        () => ended++,
      )
    await scene.sim.advance(100)
    assert.equal((await scene.sim.settled(a.cluster.drain())).how, 'done')
    assert.equal(ended, isBackground ? 0 : 2)
  })

test('reads a stream in the context and the span of its handler, which both ends name by its method', async (t) => {
  const tenants = new AsyncLocalStorage<unknown>()
  const log: unknown[] = []
  type Trace = { method?: string; message: Message }
  const [handlers, requests] = ['handler', 'request'].map((name) =>
    tracingChannel<unknown, Trace>(`folkmoot:${name}`),
  )
  const onEnd = (trace: unknown) => log.push(`end of ${Object(trace).method}`)
  handlers.start.bindStore(tenants, ({ message }) => message.headers.tenant)
  for (const { asyncEnd } of [handlers, requests]) asyncEnd.subscribe(onEnd)
  t.after(() => {
    handlers.start.unbindStore(tenants)
    for (const { asyncEnd } of [handlers, requests]) asyncEnd.unsubscribe(onEnd)
  })
  async function* parts() {
    for (const part of [1, 2]) yield await sleep(10).then(() => log.push(tenants.getStore()) && part)
  }
  const { scene, b, caller } = await calling(t, (message) =>
    b.cluster[INTERNALS].objectHooks.callHandler(parts, message, 'counters/read', true),
  )
  const read = async () => {
    const options = { stream: true, headers: { tenant: '서울' } }
    const stream = await caller.call('own', 'key', 1, options, { method: 'counters/read' })
    assert.ok(Symbol.asyncIterator in stream)
    for await (const _ of stream);
  }
  await scene.sim.settled(read())
  assert.deepEqual(log, ['서울', '서울', 'end of counters/read', 'end of counters/read'])
})

/** Objects whose streams, background work or calls to each other outlast a call. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import { test } from 'node:test'
import type { Message } from 'folkmoot'
import { Gateway } from './gateway.ts'
import { Database, IN_MEMORY, KEYS, never, Scene, sleep } from './scene.ts'

async function* endless(): AsyncGenerator<string> {
  yield 'first'
  await never()
}

for (const pin of ['a stream', 'waitUntil()'])
  test(`fails no call in a drain of objects that ${pin} keeps open, and saves them between calls`, async (t) => {
    const database = new Database()
    const { open, save } = database.options()
    const inCall = new Set<string>()
    const savedInCall: string[] = []
    const gateway = await Gateway.start(t, 2, {
      open(context) {
        if (pin === 'waitUntil()' && !database.has(context.key)) context.waitUntil(never())
        return open(context)
      },
      async handle(counter, message) {
        if (message.text() === 'watch') return endless()
        inCall.add(counter.key)
        await sleep(400)
        inCall.delete(counter.key)
        return ++counter.count
      },
      save(counter) {
        if (inCall.has(counter.key)) savedInCall.push(counter.key)
        return save(counter)
      },
    })
    const { scene, node } = gateway
    const [leaving] = gateway.holders
    const [keys] = await gateway.split(leaving)
    const watch = (key: string) => scene.kind(node).request(key, 'watch', { stream: true })
    if (pin === 'a stream') await scene.sim.settled(Promise.all(keys.map(watch)))
    let isDraining = true
    const loops = keys.map(async (key) => {
      for (let count = 2; isDraining; count++) assert.equal(await scene.call(node, key), count)
    })
    const drained = leaving.cluster.drain().finally(() => (isDraining = false))
    const [{ error }] = await scene.sim.settled(Promise.all([drained, ...loops]))
    assert.deepEqual(savedInCall, [])
    assert.deepEqual(new Set(database.keys()), new Set(keys))
    assert.equal(error, undefined)
  })

test('leaves a quarter of the deadline for saving an object whose call has hung since before the drain', async (t) => {
  const database = new Database()
  const handle = (counter: { count: number }) => (++counter.count === 2 ? never() : counter.count)
  const scene = await Scene.start(t, 1, () => ({ ...database.options(4_500), handle }))
  const [a] = scene.nodes
  await scene.expect(a, 1)
  await scene.callAll(a, KEYS, '', { timeout: 100 })
  assert.equal((await scene.drain(a)).error, undefined)
  assert.equal(database.size, KEYS.length)
})

test('reads each stream of an object with the tenant of its caller', async (t) => {
  const tenants = new AsyncLocalStorage<unknown>()
  const { start } = tracingChannel<unknown, { message: Message }>('folkmoot:handler')
  start.bindStore(tenants, ({ message }) => message.headers.tenant)
  t.after(() => start.unbindStore(tenants))
  async function* handle(): AsyncGenerator<string> {
    for (let i = 0; i < 3; i++) yield await sleep(10).then(() => `${tenants.getStore()}`)
  }
  const { scene, node } = await Gateway.start(t, 1, { ...IN_MEMORY, handle })
  const read = async (tenant: string): Promise<string[]> => {
    const parts: string[] = []
    for await (const part of await scene.kind(node).request('방', '', { stream: true, headers: { tenant } }))
      parts.push(part.text())
    return parts
  }
  assert.deepEqual(await scene.sim.settled(Promise.all([read('서울'), read('부산')])), [
    Array(3).fill('서울'),
    Array(3).fill('부산'),
  ])
})

test('names objects that await each other in the log before their calls time out, and goes on', async (t) => {
  const scene: Scene = await Scene.start(t, 1, (name) => ({
    ...IN_MEMORY,
    async handle(counter, message) {
      await sleep(10)
      return message.text() === '' ? ++counter.count : [await scene.call({ name }, message.text())]
    },
  }))
  const [a] = scene.nodes
  let endedCalls = 0
  const calls = [scene.call(a, '갑', '을'), scene.call(a, '을', '갑')].map((call) =>
    call.then(() => endedCalls++),
  )
  await scene.sim.advance('12s')
  assert.equal(endedCalls, 0)
  scene.assertWarned(/calls of "갑", "을" wait behind a call .* Objects that await each other's calls/)
  await scene.sim.settled(Promise.all(calls))
  await scene.sim.advance('1s')
  for (const count of await scene.callAll(a, ['갑', '을'])) assert.equal(typeof count, 'number')
})

test('does not warn of a long call that no other waits for, or of a long queue of short calls', async (t) => {
  const scene = await Scene.start(t, 1, () => ({
    ...IN_MEMORY,
    handle: (counter, message) => sleep(message.json()).then(() => ++counter.count),
  }))
  const [a] = scene.nodes
  await scene.callAll(a, ['방'], 14_000)
  await scene.callAll(
    a,
    KEYS.map(() => '방'),
    450,
  )
  assert.deepEqual(scene.warnings, [])
})

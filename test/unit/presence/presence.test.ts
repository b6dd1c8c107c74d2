/** What an application sees in one process: arguments, entries, events and the lifetime. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { presence } from '../../../src/presence/index.ts'
import type { StandardSchema } from '../../../src/typed/standard-schema.ts'
import { changesOf, HEARTBEAT, Scene, TOPIC, valuesOf } from './scene.ts'
import { START_MS } from './virtual-time.ts'

const INVALID_ARGUMENT = { code: 'ERR_INVALID_ARGUMENT' }
const schemaOf = (validate: (value: unknown) => unknown) =>
  ({ '~standard': { version: 1, vendor: 'test', validate } }) as StandardSchema
const nested = (levels: number): unknown => JSON.parse(`${'['.repeat(levels)}${']'.repeat(levels)}`)

test('rejects invalid arguments, and a name that is open', async (t) => {
  const scene = new Scene(t)
  const a = scene.start('a')
  const open = presence as (...args: unknown[]) => Promise<unknown>
  const online = await a.open()
  const tags = [null, 'web', ['web'], { role: 'web', size: 1 }, 7].map((one) => ({ tags: one }))
  const schemas = [null, {}, { '~standard': {} }].map((schema) => ({ schema }))
  const calls = [
    [{}, 'x'],
    ...['', 'a b', ' a', 'a,', 'x'.repeat(201), 7, 'online'].map((name) => [a, name]),
    ...[null, { tag: {} }, ...tags, ...schemas].map((options) => [a, 'x', options]),
  ]
  for (const args of calls)
    await assert.rejects(scene.settled(open(...args)), INVALID_ARGUMENT, JSON.stringify(args.slice(1)))
  for (const name of ['x'.repeat(200), 'aZ0_.:/-']) (await a.open(name)).close()
  online.add('key', 1)
  assert.deepEqual([...a.handlers.keys()], [HEARTBEAT, TOPIC])
})

test('selects the members by a copy of the tags', async (t) => {
  const scene = new Scene(t)
  const a = scene.start('a')
  const tags = { role: 'web' }
  await a.open('online', { tags })
  tags.role = 'other'
  assert.deepEqual(a.filters.at(-1), { tags: { role: 'web' } })
  await a.open('all')
  assert.deepEqual(a.filters.at(-1), { tags: undefined })
})

test('adds, counts, updates and removes the entries of a key', async (t) => {
  const scene = new Scene(t)
  const a = scene.start('a', 7)
  const online = await a.open()
  const state = () => [online.size, online.count('key'), valuesOf(online), [...online.keys()]]
  assert.deepEqual(state(), [0, 0, [], []])
  const handles = [online.add('key', 'x')]
  assert.deepEqual(online.get('key'), [{ key: 'key', value: 'x', name: 'a', process: 7, since: START_MS }])
  assert.deepEqual(state(), [1, 1, ['x'], ['key']])
  handles.push(online.add('key', 'y'), online.add('key', 'z'))
  handles[0].update('X')
  assert.deepEqual(state(), [3, 3, ['X', 'y', 'z'], ['key']])
  handles[1].remove()
  handles[0].remove()
  assert.deepEqual(state(), [1, 1, ['z'], ['key']])
  assert.equal(a.metric('entries'), 1)
  assert.equal(a.metric('entries.own'), 1)
  assert.equal(handles[2].remove, handles[2].remove)
  handles[2].remove()
  assert.deepEqual(state(), [0, 0, [], []])
})

test('ignores a handle after its removal, and after close()', async (t) => {
  const online = await new Scene(t).start('a').open()
  const old = online.add('key', 'old')
  old.remove()
  const handle = online.add('key', 'new')
  old.update('ghost')
  old.remove()
  assert.deepEqual(valuesOf(online), ['new'])
  online.close()
  handle.update('ghost')
  handle.remove()
  assert.equal(online.size, 0)
  assert.deepEqual(valuesOf(online), [])
})

test('visits each key once in a loop that updates, adds and removes entries', async (t) => {
  const online = await new Scene(t).start('a').open()
  const handles = new Map(['ann', 'bob', 'cy'].map((key) => [key, online.add(key, 0)]))
  const visited: string[] = []
  for (const key of online.keys()) {
    if (visited.push(key) > 10) break
    handles.get(key)?.update(visited.length)
    handles.get('bob')?.remove()
    online.add(`${key} 2`, 0)
  }
  assert.deepEqual(visited, ['ann', 'cy'])
})

test('returns lists that later changes leave alone', async (t) => {
  const online = await new Scene(t).start('a').open()
  const changes = changesOf(online)
  const handle = online.add('key', 1)
  online.add('key', 2)
  const list = online.get('key')
  handle.remove()
  online.add('key', 3)
  assert.equal(list.length, 2)
  assert.equal(changes[0].added.length, 1)
  assert.equal(changes[0].removed.length, 0)
})

test('copies and freezes values, but not the instances that a schema returns', async (t) => {
  const a = new Scene(t).start('a')
  const online = await a.open()
  const value = { list: [{ n: null }] }
  online.add('key', value)
  const [entry] = online.get('key')
  const copy = entry.value as typeof value
  assert.deepEqual(copy, value)
  assert.deepEqual([entry, copy, copy.list, copy.list[0], value].map(Object.isFrozen), [
    true,
    true,
    true,
    true,
    false,
  ])
  const typed = await a.open('typed', {
    schema: schemaOf(() => ({ value: [new Date(), Object.create(null)] })),
  })
  typed.add('key', 1)
  assert.deepEqual((valuesOf(typed)[0] as object[]).map(Object.isFrozen), [false, true])
})

test('refuses invalid keys and values, and keeps the old value', async (t) => {
  const online = await new Scene(t).start('a').open()
  online.add('deep', nested(64))
  const largest = 'x'.repeat(16 * 1024 - 8)
  const handle = online.add('key', largest)
  const writes = { update: handle.update, add: (value: unknown) => online.add('key', value) }
  for (const [call, write] of Object.entries(writes)) {
    const message = new RegExp(call)
    for (const value of [undefined, Number.NaN, new Uint8Array(1)])
      assert.throws(() => write(value), { ...INVALID_ARGUMENT, message })
    const tooLarge = { code: 'ERR_MESSAGE_TOO_LARGE', bytes: 16_385, limit: 16_384 }
    assert.throws(() => write(`${largest.slice(1)}é`), tooLarge)
    assert.throws(() => write(nested(65)), { code: 'ERR_INVALID_PAYLOAD', message: /64 levels/ })
  }
  assert.throws(() => online.add(7 as unknown as string, null), INVALID_ARGUMENT)
  assert.equal(online.size, 2)
  assert.deepEqual(valuesOf(online), [largest])
})

test('stores the output of the schema, and refuses what it refuses', async (t) => {
  const a = new Scene(t).start('a')
  const results = [{ value: 'output' }, { issues: [{ message: 'wrong' }] }, Promise.resolve({ value: 1 })]
  const online = await a.open('online', { schema: schemaOf((i) => results[Number(i)]) })
  online.add('key', 0)
  assert.throws(() => online.add('key', 1), { code: 'ERR_INVALID_PAYLOAD', issues: [{ message: 'wrong' }] })
  assert.throws(() => online.add('key', 2), /must not be asynchronous/)
  assert.deepEqual(valuesOf(online), ['output'])
})

test('holds 128 MiB, of which updates and removals free their share', async (t) => {
  const online = await new Scene(t).start('a').open()
  // Three bytes for each character make the test shorter.
  const value = `${'€'.repeat(5_459)}x`
  const first = online.add('k', value)
  for (let i = 1; i < 8_192; i++) online.add('k', value)
  const full = { code: 'ERR_PRESENCE_FULL', limit: 128 * 2 ** 20 }
  assert.throws(() => online.add('k', 0), full)
  first.update(value.replace('x', 'y'))
  first.update(0)
  const second = online.add('k', 0)
  assert.throws(() => first.update(value), full)
  second.remove()
  first.update(value)
  assert.equal(online.size, 8_192)
})

test('emits its own changes during the call, and none for an equal value', async (t) => {
  const a = new Scene(t).start('a')
  const online = await a.open()
  online.add('unwatched', 0)
  const changes = changesOf(online)
  const contexts: boolean[] = []
  online.on('change', () => contexts.push(a.isInContext))
  const handle = online.add('key', 1)
  const [first] = online.get('key')
  handle.update(1)
  handle.update(2)
  const [second] = online.get('key')
  handle.remove()
  assert.deepEqual(second, { ...first, value: 2 })
  assert.deepEqual(changes, [
    { key: 'key', added: [first], removed: [] },
    { key: 'key', added: [second], removed: [first] },
    { key: 'key', added: [], removed: [second] },
  ])
  assert.deepEqual(contexts, [true, true, true])
})

test('gives all listeners one order when one of them makes changes or closes the presence', async (t) => {
  const online = await new Scene(t).start('a').open()
  const handle = online.add('key', 1)
  online.once('change', () => handle.update(3))
  const changes = changesOf(online)
  handle.update(2)
  online.once('change', () => {
    handle.update(5)
    online.close()
  })
  handle.update(4)
  assert.deepEqual(
    changes.map(({ added }) => added[0].value),
    [2, 3, 4],
  )
})

test('raises the error of a listener later, and completes the change', async (t) => {
  const scene = new Scene(t)
  const online = await scene.start('a').open()
  online.once('change', () => assert.fail('a bug of the application'))
  online.add('key', 1)
  await assert.rejects(scene.advance(1), /a bug of the application/)
  const changes = changesOf(online)
  online.add('key', 2)
  assert.equal(changes.length, 1)
  assert.deepEqual(valuesOf(online), [1, 2])
})

test('leaves nothing behind when the last presence closes', async (t) => {
  const scene = new Scene(t)
  const { a, b, here, there } = await scene.pair()
  const other = await a.open('other')
  there.add('key', 1)
  here.add('key', 2)
  await scene.advance(100)
  assert.ok([...scene.timers].every(({ hasRef }) => !hasRef))
  const held = () => [a.handlers.size, a.reports.size, ...a.eventNames().map((type) => a.listenerCount(type))]
  assert.deepEqual(held(), [3, 2, 1, 1])
  b.hold()
  scene.unknown = ['c']
  await scene.advanceTo(5_010)
  assert.equal(a.pendingRequests, 1)
  const changes = changesOf(here)
  here[Symbol.dispose]()
  await scene.advance(0)
  assert.equal(here.size, 0)
  assert.deepEqual([...here.keys()], [])
  assert.deepEqual(here.unreachable, [])
  assert.deepEqual(changes, [])
  assert.deepEqual(held(), [2, 1, 1, 1])
  assert.equal(a.pendingRequests, 0)
  assert.throws(() => here.add('key', 1), INVALID_ARGUMENT)
  other.close()
  there.close()
  b.release()
  scene.unknown = []
  a.sent.length = 0
  await scene.advance(31_000)
  assert.deepEqual(held(), [0, 0])
  assert.equal(scene.timers.size, 0)
  assert.deepEqual(a.sent, [])
  await a.open()
  here.close()
  assert.deepEqual(held(), [2, 1, 1, 1])
})

test('leaves nothing behind if the process has no topic left', async (t) => {
  const scene = new Scene(t)
  const a = scene.start('a')
  const subscribe = a.subscribe.bind(a)
  a.subscribe = (topic, handler) => (topic === TOPIC ? assert.fail('too many') : subscribe(topic, handler))
  await assert.rejects(a.open(), /too many/)
  await scene.advance(10)
  assert.equal(a.handlers.size, 0)
  assert.deepEqual(a.eventNames(), [])
  assert.equal(scene.timers.size, 0)
})

test('closes after a shutdown, and opens no more', async (t) => {
  const scene = new Scene(t)
  const { a, here } = await scene.pair()
  here.add('key', 1)
  await scene.advance(100)
  a.state = 'shutdown'
  a.sent.length = 0
  assert.throws(() => here.add('key', 1), { code: 'ERR_CLUSTER_CLOSED' })
  await assert.rejects(a.open('other'), { code: 'ERR_CLUSTER_CLOSED' })
  a.emit('messages-lost', { source: 'b' })
  a.emit('subscribers-changed', { topic: TOPIC })
  await scene.advance(5_000)
  assert.equal(here.size, 0)
  assert.equal(a.handlers.size, 0)
  assert.equal(a.sent.length, 1)
})

for (const wait of ['listMs', 'readyMs', 'entries'] as const)
  test(`stops opening at its signal, while it waits for ${wait}`, async (t) => {
    const scene = new Scene(t)
    const [a, b] = [scene.start('a'), scene.start('b')]
    await b.open()
    if (wait === 'entries') b.hold()
    else a[wait] = 900
    const controller = new AbortController()
    scene.after(50, () => controller.abort())
    await assert.rejects(a.open('online', { signal: controller.signal }, 50), { name: 'AbortError' })
    assert.equal(a.handlers.size, 0)
    a.sent.length = 0
    await scene.advance(900)
    assert.deepEqual(a.sent, [])
    assert.deepEqual(
      [...scene.timers].filter(({ hasRef }) => hasRef),
      [],
    )
  })

test('ignores its signal once it is open, and closes if opening fails', async (t) => {
  const scene = new Scene(t)
  const a = scene.start('a')
  const { signal } = new AbortController()
  await a.open('online', { signal })
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  a.readyMs = 50
  scene.after(10, () => (a.state = 'shutdown'))
  await assert.rejects(a.open('other'), { code: 'ERR_CLUSTER_CLOSED' })
  assert.deepEqual([...a.handlers.keys()], [HEARTBEAT, TOPIC])
})

/** Presences that find, lose and reload each other. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { presence } from '../../../src/presence/index.ts'
import { changesOf, range, Scene, scripted, TOPIC, valuesOf } from './scene.ts'

test('opens only when the next process would find it', async (t) => {
  const scene = new Scene(t)
  const [a, b] = [scene.start('a'), scene.start('b')]
  a.readyMs = 30
  ;(await a.open()).add('key', 'ann')
  assert.deepEqual(valuesOf(await b.open()), ['ann'])
  assert.equal(scene.now, 32)
})

test('waits as long as pages arrive, and gives up after 5 s without one', async (t) => {
  const { scene, owner, reader } = await scripted(t, ['[7,1,2]'])
  let number = 0
  owner.subscribe('folkmoot.presence/slow', () => {
    owner.hold()
    if (++number < 3) scene.after(4_000, () => owner.release())
    return `[7,${number},1]\n[${number},1,"key",${number}]`
  })
  await scene.advanceTo(10)
  const slow = await reader.open('slow', {}, 20_000)
  assert.deepEqual([valuesOf(slow), slow.unreachable, scene.now], [[1, 2, 3], ['owner'], 13_012])
})

test('does not take the responses of a loaded process for progress', async (t) => {
  const scene = new Scene(t)
  const [a, b, c] = ['a', 'b', 'c'].map((name) => scene.start(name))
  await a.open()
  await b.open()
  b.hold()
  await c.open('other')
  await scene.advanceTo(1_000)
  assert.deepEqual((await c.open('online', {}, 5_010)).unreachable, ['b'])
})

test('waits for a member whose topics are unknown, until they are known', async (t) => {
  const scene = new Scene(t)
  const a = scene.start('a')
  scene.unknown = ['z']
  scene.after(700, () => scene.announce())
  assert.deepEqual((await a.open('first', {}, 5_000)).unreachable, ['z'])
  const opening = presence(a.cluster, 'online')
  await scene.advance(700)
  scene.unknown = []
  scene.announce()
  assert.deepEqual((await scene.settled(opening, 0)).unreachable, [])
  assert.ok([...scene.timers].every(({ hasRef }) => !hasRef))
})

test('names each unreachable member once, in order', async (t) => {
  const scene = new Scene(t)
  const others = ['c', 'b', 'c'].map((name) => scene.start(name))
  for (const other of others) await other.open()
  for (const other of others) other.hold()
  scene.unknown = ['d', 'c']
  assert.deepEqual((await scene.start('a').open('online', {}, 5_000)).unreachable, ['b', 'c', 'd'])
})

test('applies the responses of several processes in turns of their own', async (t) => {
  const scene = new Scene(t)
  const others = ['a', 'b'].map((name) => scene.start(name))
  const reader = scene.start('reader')
  const online = await reader.open()
  reader.hold()
  for (const other of others) other.subscribe(TOPIC, () => '[7,1,2]\n[0,1,"key",1]')
  await scene.advance(10)
  const turns: number[] = []
  const before = scene.turns
  online.on('change', () => turns.push(scene.turns - before))
  reader.release()
  await scene.advance(10)
  assert.deepEqual(turns, [1, 2])
})

test('removes the entries of an unlisted process, stops sending to it, and loads them when it returns', async (t) => {
  const scene = new Scene(t)
  const { a, b, here, there } = await scene.pair()
  there.add('key', 1)
  await scene.advance(100)
  b.isListed = false
  a.sent.length = 0
  a.emit('subscribers-changed', { topic: 'other' })
  await scene.advance(10)
  assert.equal(here.size, 1)
  a.emit('subscribers-changed', { topic: TOPIC })
  await Promise.resolve().then()
  assert.deepEqual(here.unreachable, [])
  await scene.advance(10)
  here.add('own', 1)
  there.add('key', 2)
  await scene.advance(100)
  assert.deepEqual([valuesOf(here), a.metric('peers'), a.sent], [[], 0, []])
  b.isListed = true
  scene.announce()
  await scene.advance(10)
  assert.deepEqual([valuesOf(here), valuesOf(there, 'own')], [[1, 2], [1]])
})

test('reloads a process that returns while its entries are being removed', async (t) => {
  const scene = new Scene(t)
  const { a, b, here, there } = await scene.pair()
  for (const i of range(2_500)) there.add('key', i)
  await scene.advance(100)
  b.hold()
  await scene.advanceTo(25_100)
  b.isListed = false
  here.once('change', () => {
    b.isListed = true
    scene.announce()
  })
  scene.announce()
  await scene.advanceTo(31_000)
  assert.deepEqual([here.size, here.unreachable, a.metric('timeouts')], [0, ['b'], 0])
  b.release()
  await scene.advance(100)
  assert.deepEqual([here.size, here.unreachable], [2_500, []])
})

test('ignores a response that arrives when its process is unlisted', async (t) => {
  const scene = new Scene(t)
  const [owner, reader] = [scene.start('owner'), scene.start('reader')]
  const online = await reader.open()
  const changes = changesOf(online)
  reader.hold()
  owner.subscribe(TOPIC, () => '[7,1,2]\n[0,1,"key",1]')
  await scene.advance(10)
  reader.release()
  owner.isListed = false
  scene.after(0, () => scene.announce())
  await scene.advance(10)
  assert.deepEqual([changes, reader.metric('loads')], [[], 0])
})

test('finds a change of the subscribers within 5 s without an event', async (t) => {
  const scene = new Scene(t)
  const { b, here, there } = await scene.pair()
  there.add('key', 1)
  b.isListed = false
  await scene.advanceTo(4_999)
  assert.equal(here.size, 1)
  await scene.advance(5)
  assert.equal(here.size, 0)
})

test('polls a process that is missing from an outdated list, and removes its entries if it has exited', async (t) => {
  const scene = new Scene(t)
  const { a, b, here, there } = await scene.pair()
  there.add('key', 1)
  a.sent.length = 0
  scene.announce()
  await scene.advance(10)
  assert.deepEqual(a.sent, [])
  b.isListed = false
  scene.unknown = ['b']
  scene.announce()
  await scene.advance(10)
  assert.deepEqual([here.size, here.unreachable, a.sent.length], [1, ['b'], 1])
  b.failure = 'not-alive'
  scene.announce()
  await scene.advance(10)
  assert.equal(here.size, 0)
})

test('does not list a process again only because its member becomes unknown', async (t) => {
  const scene = new Scene(t)
  const { b, here, there } = await scene.pair()
  for (const i of range(2_500)) there.add('key', i)
  await scene.advance(100)
  b.isListed = false
  here.once('change', () => {
    scene.unknown = ['b']
    scene.announce()
  })
  scene.announce()
  await scene.advance(100)
  assert.equal(here.size, 0)
})

test('replaces the entries of a presence that is reopened, in both directions', async (t) => {
  const scene = new Scene(t)
  const { a, b, here, there } = await scene.pair()
  here.add('key', 'a')
  for (const value of [1, 2]) there.add('key', value)
  await scene.advance(100)
  there.close()
  const again = await b.open()
  again.add('key', 3)
  await scene.advance(30)
  for (const online of [here, again]) assert.deepEqual(valuesOf(online), ['a', 3])
  assert.equal(a.metric('loads'), 2)
})

test('polls once when two processes meet, and not because the other one polls', async (t) => {
  const scene = new Scene(t)
  const { a, b } = await scene.pair()
  assert.deepEqual([a.sent.length, b.sent.length], [1, 1])
  await scene.advance(20_000)
  assert.deepEqual([a.sent.length, b.sent.length], [5, 5])
})

test('repairs lost pages when their member is reported, without a new load', async (t) => {
  const scene = new Scene(t)
  const { a, b, here, there } = await scene.pair()
  b.losesPages = true
  there.add('key', 1)
  a.emit('messages-lost', { source: 'c' })
  await scene.advance(100)
  assert.equal(here.size, 0)
  a.emit('messages-lost', { source: 'b' })
  await scene.advance(5)
  assert.deepEqual([here.size, a.metric('loads')], [1, 1])
})

test('loads an idle process only once in five minutes', async (t) => {
  const scene = new Scene(t)
  const { a, here } = await scene.pair()
  await scene.advance(300_000)
  assert.deepEqual([a.metric('loads'), a.metric('timeouts'), here.unreachable], [1, 0, []])
})

test('names a silent process after 10 s, and hides its entries after 30 s', async (t) => {
  const scene = new Scene(t)
  const { a, b, here, there } = await scene.pair()
  there.add('key', 1)
  await scene.advance(100)
  b.hold()
  a.sent.length = 0
  const stateAt = async (ms: number) => {
    await scene.advanceTo(ms)
    return [here.size, here.unreachable.join(), a.metric('timeouts'), a.sent.length]
  }
  assert.deepEqual(await stateAt(9_999), [1, '', 0, 1])
  assert.deepEqual(await stateAt(10_000), [1, 'b', 0, 1])
  assert.deepEqual(await stateAt(29_999), [1, 'b', 0, 1])
  assert.deepEqual(await stateAt(30_000), [0, 'b', 1, 2])
  assert.deepEqual(await stateAt(59_000), [0, 'b', 1, 2])
  b.release()
  assert.deepEqual(await stateAt(59_010), [1, '', 1, 3])
})

for (const [reason, size] of [
  ['not-alive', 0],
  ['no-subscriber', 0],
  ['unreachable', 1],
] as const)
  test(`retries with backoff after ${reason}, and lists ${size} entries meanwhile`, async (t) => {
    const { scene, owner, reader, online } = await scripted(t, Array(3).fill('[7,1,2]\n[0,1,"key",1]'))
    for (const startAt of [100, 5_100]) {
      await scene.advanceTo(startAt)
      owner.failure = reason
      reader.sent.length = 0
      reader.emit('messages-lost', { source: 'owner' })
      await scene.advance(10)
      assert.ok([...scene.timers].every(({ hasRef }) => !hasRef))
      await scene.advanceTo(startAt + 4_899)
      const pauses = reader.sent.slice(1).map(({ at }, i) => at - reader.sent[i].at - 2)
      assert.deepEqual(pauses, [25, 50, 100, 200, 400, 800, 1_600])
      assert.deepEqual([online.size, online.unreachable], [size, ['owner']])
      owner.failure = undefined
      await scene.advanceTo(startAt + 4_950)
      assert.deepEqual([online.size, online.unreachable], [1, []])
    }
  })

test('stops the retries with backoff at 2 s, and retries at once when the subscribers change', async (t) => {
  const { scene, owner, reader, online } = await scripted(t, ['[7,1,2]'])
  owner.failure = 'unreachable'
  reader.emit('messages-lost', { source: 'owner' })
  await scene.advanceTo(5_100)
  reader.sent.length = 0
  await scene.advanceTo(9_900)
  assert.deepEqual(reader.sent, [])
  owner.failure = undefined
  scene.announce()
  await scene.advance(5)
  assert.deepEqual(online.unreachable, [])
})

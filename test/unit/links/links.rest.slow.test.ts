/** Links without work set no timer but that of their keep-alives, and still notice what they must. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type LinkProcess, LinkWorld } from '../../support/link-world.ts'
import { never, numbers, resultOf } from './scene.ts'

const MINUTE_MS = 60_000

/** `a` has links to and from four members, which have opened at different times and rest now. */
async function resting(path = 'relayed') {
  const world = new LinkWorld()
  if (path === 'direct') world.busyMessages = () => 1
  const [a, ...others] = ['a', ...numbers(4)].map((name) => world.add(name))
  for (const one of [a, ...others]) one.subscribe('echo', ({ payload }) => payload)
  for (const other of others) {
    await world.outcome(a.request(other.host.name, 'echo'))
    await world.outcome(other.request('a', 'echo'))
    await world.run(900)
  }
  await world.run(MINUTE_MS / 2)
  assert.deepEqual(
    a.links.describe().map((link) => link.path),
    Array(8).fill(path),
  )
  return { world, a, b: others[0] }
}

function wakesOf(t: TestContext, { links }: LinkProcess): () => number {
  const { mock } = t.mock.method(links.sender, 'wake')
  return () => mock.callCount()
}

for (const path of ['relayed', 'direct']) {
  test(`wakes twice in 10 s for eight idle ${path} links`, async (t) => {
    const { world, a } = await resting(path)
    const wakes = wakesOf(t, a)
    await world.run(MINUTE_MS)
    assert.equal(wakes(), 12)
  })

  test(`writes to each end of an idle ${path} link at least every 10.5 s`, async () => {
    const { world } = await resting(path)
    const writtenAt = new Map(
      world.openConnections.flatMap((end) => [end, end.other]).map((end) => [end, world.now]),
    )
    let longestMs = 0
    world.tamper = (bytes, end) => {
      longestMs = Math.max(longestMs, world.now - (writtenAt.get(end) ?? 0))
      writtenAt.set(end, world.now)
      return bytes
    }
    await world.run(2 * MINUTE_MS)
    assert.ok(Math.max(longestMs, world.now - Math.min(...writtenAt.values())) <= 10_500)
  })
}

test('wakes once in 10 s for a listener of subscribers without links', async (t) => {
  const world = new LinkWorld()
  world.environment = { hasSubscribersListener: () => true }
  const a = world.add('a')
  await world.outcome(a.links.subscribers.list('news', { key: '', members: () => [] }))
  await world.run(MINUTE_MS)
  const wakes = wakesOf(t, a)
  await world.run(MINUTE_MS)
  assert.equal(wakes(), 6)
})

test('closes links that rest after 5 minutes, and then has no timer', async () => {
  const { world, a } = await resting()
  await world.run(4 * MINUTE_MS)
  assert.equal(a.links.describe().length, 8)
  await world.run(MINUTE_MS)
  assert.equal(a.links.describe().length, 0)
  assert.equal(a.timers.size, 0)
})

test('replaces a link that dies during a rest', async () => {
  const { world, a } = await resting()
  const [first] = world.connections
  first.isDropped = first.other.isDropped = true
  await world.run(16_000)
  assert.equal(resultOf(await world.outcome(a.request('0', 'echo', 'ok', { timeout: 100 }))), 'ok')
})

for (const restedMs of [0, 2_500, 5_000, 7_500]) {
  test(`reports a link that ends without a goodbye within 3.5 s, ${restedMs} ms further into a rest`, async () => {
    const { world, a, b } = await resting()
    await world.outcome(b.record('news').ready)
    await world.outcome(a.publish('news', 'first'))
    await world.run(MINUTE_MS + restedMs)
    a.kill()
    await world.run(3_500)
    assert.deepEqual(b.log, ['first', 'lost'])
  })

  test(`gives a handler its full time before it counts as stuck, ${restedMs} ms further into a rest`, async () => {
    const { world, a, b } = await resting()
    await world.outcome(b.subscribe('work', never, { concurrency: 1 }).ready)
    await world.run(MINUTE_MS + restedMs)
    for (const text of numbers(2)) void a.publish('work', text)
    assert.equal(Math.floor((await world.run(MINUTE_MS, () => b.stuck.length > 0)) / 1_000), 30)
  })
}

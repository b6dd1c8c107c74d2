/** Links without work send keep-alives, notice failures, and close after a while. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LinkWorld } from '../../support/link-world.ts'
import { never, numbers, resultOf } from './scene.ts'

const MINUTE_MS = 60_000

/** `a` has links to and from four members, which have opened at different times and are idle now. */
async function idle(path = 'relayed') {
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

for (const path of ['relayed', 'direct']) {
  test(`writes to each end of an idle ${path} link at least every 10.5 s`, async () => {
    const { world } = await idle(path)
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

test('closes idle links after 5 minutes, and then has no timer', async () => {
  const { world, a } = await idle()
  await world.run(4 * MINUTE_MS)
  assert.equal(a.links.describe().length, 8)
  await world.run(MINUTE_MS)
  assert.equal(a.links.describe().length, 0)
  assert.equal(a.timers.size, 0)
})

test('replaces a link that dies while it is idle', async () => {
  const { world, a } = await idle()
  const [first] = world.connections
  first.isDropped = first.other.isDropped = true
  await world.run(16_000)
  assert.equal(resultOf(await world.outcome(a.request('0', 'echo', 'ok', { timeout: 100 }))), 'ok')
})

test('reports a link that ends without a goodbye within 3.5 s, after an idle minute', async () => {
  const { world, a, b } = await idle()
  await world.outcome(b.record('news').ready)
  await world.outcome(a.publish('news', 'first'))
  await world.run(MINUTE_MS)
  a.kill()
  await world.run(3_500)
  assert.deepEqual(b.log, ['first', 'lost'])
})

test('gives a handler its full time before it counts as stuck, after an idle minute', async () => {
  const { world, a, b } = await idle()
  await world.outcome(b.subscribe('work', never, { concurrency: 1 }).ready)
  await world.run(MINUTE_MS)
  for (const text of numbers(2)) void a.publish('work', text)
  assert.equal(Math.floor((await world.run(MINUTE_MS, () => b.stuck.length > 0)) / 1_000), 30)
})

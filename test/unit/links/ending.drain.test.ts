/** The end of a process: what it waits for, and when it says that something may be missing. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Backlog } from '../../../src/socket-io/backlog.ts'
import { type LinkProcess, LinkWorld } from '../../support/link-world.ts'
import { holdsDrain } from './holds-drain.ts'
import { numbers, pair, resultOf, WITH_KEY } from './scene.ts'

/** The steps of `drain()` after the leave. */
async function drain({ links, host: { world } }: LinkProcess, deadlineMs = 60_000) {
  const { ending } = links
  const startedAt = world.now
  let how = 'deadline'
  world.microtasks = 32
  void (async () => {
    await ending.finishReceiving()
    await ending.finishSending(holdsDrain(links))
    how = ending.mayLackSince(startedAt) ? 'undelivered' : 'done'
  })()
  await world.run(deadlineMs, () => how !== 'deadline')
  return how
}

for (const sender of ['that has seen the leave', 'that has not seen the leave']) {
  test(`handles the whole queue of a publisher ${sender}`, async () => {
    const { world, a, b } = await pair()
    let handled = 0
    await world.outcome(b.subscribe('jobs', () => world.sleep(1_500).then(() => handled++)).ready)
    for (let i = 0; i < 6_000; i++) void a.publish('jobs', 'x'.repeat(1_000))
    await world.run(1_000)
    if (sender !== 'that has not seen the leave') world.list('b', 'left')
    assert.equal(await drain(b), 'done')
    assert.equal(handled, 6_000)
    assert.deepEqual(b.log, [])
    assert.deepEqual(world.openConnections, [])
  })
}

test('handles the whole queue in a process that leaves its share, while the publisher goes on', async () => {
  const world = new LinkWorld()
  const [a, leaving] = [world.add('a'), world.add('web', { share: 'web' })]
  const staying = leaving.host.attach()
  let handled = 0
  leaving.subscribe('jobs', () => world.sleep(1_500).then(() => handled++))
  staying.record('jobs')
  for (let i = 0; i < 4_000; i++) void a.publish('jobs', 'x'.repeat(1_000))
  await world.run(1_000)
  leaving.leave()
  for (let i = 1; i <= 100; i++) world.schedule.at(world.now + 10 * i, () => a.publish('jobs', 'later'))
  assert.equal(await drain(leaving), 'done')
  assert.equal(handled, 4_000)
  assert.deepEqual(leaving.log, [])
  assert.equal(staying.log.length, 4_100)
})

test('handles the queued messages that are addressed to a process that leaves its share', async () => {
  const world = new LinkWorld()
  const [a, leaving] = [world.add('a'), world.add('web', { share: 'web' })]
  leaving.host.attach()
  let handled = 0
  leaving.subscribe('jobs', () => world.sleep(1_500).then(() => handled++))
  for (let i = 0; i < 4_000; i++)
    void a.links.sender.publish('jobs', 'x'.repeat(1_000), 'web', { process: leaving.id })
  await world.run(1_000)
  leaving.leave()
  assert.equal(await drain(leaving), 'done')
  assert.equal(handled, 4_000)
})

test('handles the messages of a publisher whose link is still opening', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a', WITH_KEY), world.add('b', WITH_KEY)]
  b.record('news')
  void a.publish('news', 'first')
  await world.run(100, () => b.links.describe().length > 0)
  a.block()
  world.schedule.at(world.now + 5_000, () => a.unblock())
  assert.equal(await drain(b), 'done')
  assert.deepEqual(b.log, ['first'])
})

test('waits for a blocked publisher, but not for a blocked caller that has its responses', async () => {
  const { world, a, b } = await pair()
  await world.run(15_000)
  a.block()
  assert.equal(await drain(b, 1_100), 'done')
  const other = await pair()
  other.b.record('news')
  void other.a.publish('news', 'first', 'b')
  await other.world.run(100)
  void other.a.publish('news', 'queued', 'b')
  other.a.block()
  assert.equal(await drain(other.b, 10_000), 'deadline')
})

test('says undelivered in a subscriber whose publisher is killed during the drain', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'first')
  await world.run(100)
  void a.publish('news', 'never sent')
  a.kill()
  assert.equal(await drain(b), 'undelivered')
  assert.deepEqual(b.log, ['first', 'lost'])
})

test('waits until a blocked subscriber has confirmed', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  b.block()
  void a.publish('news', 'last')
  world.schedule.at(world.now + 8_000, () => b.unblock())
  assert.equal(await drain(a), 'done')
  assert.deepEqual(b.log, ['last'])
})

test('causes no report after done, even if a reset discards the last bytes of the link', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'last')
  await world.run(2_000)
  assert.equal(await drain(a), 'done')
  world.connections[0].other.reset()
  await a.links.close(new Error())
  await world.run(10_000)
  assert.deepEqual(b.log, ['last'])
})

test('waits until a subscriber can be reached again', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  b.host.stop()
  await world.run(100)
  void a.publish('news', 'last')
  world.schedule.at(world.now + 4_000, () => b.host.start())
  assert.equal(await drain(a), 'done')
  assert.deepEqual(b.log, ['last'])
})

test('says undelivered if a link loses messages, although the loss is reported in time', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  world.connections[0].isDropped = true
  void a.publish('news', 'dropped')
  assert.equal(await drain(a), 'undelivered')
  assert.deepEqual(b.log, ['lost'])
})

test('says undelivered if a message was skipped because the connection hid a subscription', async () => {
  const { world, a, b } = await pair()
  await world.run(1_000)
  world.connections[0].other.isDropped = true
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'skipped')
  assert.equal(await drain(a), 'undelivered')
  assert.deepEqual(b.log, ['lost'])
})

test('says undelivered if a subscriber that was killed with unread messages is still listed at the call', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  b.block()
  void a.publish('news', 'unread')
  await world.run(100)
  b.kill()
  await world.run(100)
  world.schedule.at(world.now + 500, () => world.list('b', 'failed'))
  assert.equal(await drain(a), 'undelivered')
})

for (const [returning, expected] of [
  ['the same process', 'undelivered'],
  ['a successor', 'done'],
]) {
  test(`says ${expected} if a failed member returns as ${returning} just before the call`, async () => {
    const { world, a, b } = await pair()
    await world.outcome(b.record('news').ready)
    world.list('b', 'failed')
    void a.publish('news', 'missed')
    await world.run(1_000)
    const next = returning === 'a successor' ? world.addUnlisted('b') : b
    next.record('other')
    world.list('b', 'alive')
    assert.equal(await drain(a), expected)
    assert.deepEqual(next.log, ['lost'])
  })
}

test('says done after an earlier loss that was reported, and beside a member that failed earlier', async () => {
  const { world, a, b } = await pair()
  world.add('c')
  world.list('c', 'failed')
  await world.outcome(b.record('news').ready)
  world.connections[0].isDropped = true
  void a.publish('news', 'dropped')
  await world.run(20_000)
  void a.publish('news', 'last')
  assert.equal(await drain(a), 'done')
  assert.deepEqual(b.log, ['lost', 'last'])
})

for (const [intervalMs, expected] of [
  [5, 'done'],
  [1, 'undelivered'],
] as const) {
  test(`ends with ${expected} if the application goes on publishing every ${intervalMs} ms`, async () => {
    const { world, a, b } = await pair()
    await world.outcome(b.record('news').ready)
    world.delay = 2
    const texts = numbers(2_000)
    for (const [i, text] of texts.entries())
      world.schedule.at(world.now + i * intervalMs, () => a.publish('news', text))
    await world.run(101)
    const how = await drain(a, 1_100)
    const published = a.stats['links.messages.published']
    assert.equal(how, expected)
    assert.equal(b.log.length === published, expected === 'done')
  })
}

for (const [name, options] of Object.entries({ 'without keys': {}, 'with keys': WITH_KEY })) {
  test(`reports a publisher that has left before its first link opened, ${name}`, async () => {
    const world = new LinkWorld()
    const [a, b] = [world.add('a', options), world.add('b', options)]
    b.record('news')
    b.block()
    void a.publish('news', 'never sent')
    await world.run(1_000)
    world.list('a', 'left')
    await a.links.close(new Error())
    await world.run(1_000)
    b.unblock()
    await world.run(5_000)
    assert.deepEqual(b.log, ['lost'])
  })
}

test('reports a process that has left its share before its first link opened', async () => {
  const world = new LinkWorld()
  const [leaving, b] = [world.add('web', { share: 'web' }), world.add('b')]
  leaving.host.attach()
  b.record('news')
  b.block()
  void leaving.publish('news', 'never sent')
  await world.run(1_000)
  leaving.leave()
  await leaving.links.close(new Error())
  await world.run(1_000)
  b.unblock()
  await world.run(10_000)
  assert.deepEqual(b.log, ['lost'])
})

test('reports nothing if a caller that stays has given up an unopened link', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b')]
  b.record('news')
  b.block()
  assert.equal(resultOf(await world.outcome(a.request('b', 'news'))), 'timeout')
  await world.run(60_000)
  b.unblock()
  await world.run(10_000)
  assert.deepEqual(b.log, [])
})

test("waits for the Socket.IO adapter's backlog, also while the links have nothing to send", async () => {
  const { world, a, b } = await pair()
  let handled = 0
  await world.outcome(b.subscribe('news', () => void handled++).ready)
  const { memory } = a.links
  // The adapter continues late, so the links run empty between two of its windows.
  const backlog = new Backlog(async (topic, payload) => {
    await a.publish(topic, payload)
    await world.sleep(2_000)
  }, memory)
  for (let i = 0; i < 20; i++) backlog.add('news', new Uint8Array(1_000_000), undefined)
  assert.ok(memory.backlog.bytes > 0)
  assert.equal(await drain(a), 'done')
  assert.equal(handled, 20)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Peer } from '../../../src/links/sending/peer.ts'
import type { Reply } from '../../../src/links/types.ts'
import { LinkWorld } from '../../support/link-world.ts'
import { KEY, NEW_KEY, never, numbers, pair, resultOf, tally, WITH_KEY } from './scene.ts'

test('flushes until the receivers have read everything, for a second at most', async () => {
  const { world, a, b } = await pair()
  b.record('news')
  for (const text of numbers(2_000)) void a.publish('news', text.padEnd(1_000), 'b')
  await world.outcome(a.links.ending.flush(), 100)
  assert.equal(b.log.length, 2_000)
  b.block()
  void a.publish('news', 'unread')
  const from = world.now
  await world.outcome(a.links.ending.flush())
  assert.equal(world.now - from, 1_000)
})

test('finishes under load without a request that may have run and has no response', async () => {
  const { world, a, b } = await pair()
  let ran = 0
  b.subscribe('work', () =>
    world.sleep(20).then(() => {
      ran += 1
      return 'done'
    }),
  )
  const requests: Promise<Reply>[] = []
  for (let i = 0; i < 300; i++) world.schedule.at(world.now + i, () => requests.push(a.request('b', 'work')))
  await world.run(100)
  await world.outcome(b.links.ending.handled(), 30)
  await world.outcome(b.links.ending.finishReceiving(), 50)
  await b.links.close(new Error())
  b.kill()
  await world.run(300)
  const { done, unreachable } = await tally(world, requests)
  assert.equal(done, ran)
  assert.equal(unreachable, 300 - ran)
})

test('reports the handlers that a deadline cuts off', async () => {
  const { world, a, b } = await pair()
  b.subscribe('hang', never)
  void a.publish('hang', '', 'b')
  await world.run(10)
  for (let i = 0; i < 2; i++) b.links.receiver.inbox.cut()
  assert.deepEqual(
    b.failures.map(([topic, reason]) => [topic, reason]),
    [['hang', 'cut']],
  )
})

test('rejects pending requests and releases waiting publishers when it closes', async () => {
  const { world, a, b, result } = await pair()
  b.block()
  const request = result(a.request('b', 'echo'))
  await world.run(0)
  const waiting = a.publish('echo', new Uint8Array(4 * 2 ** 20))
  await a.links.close(new RangeError())
  await waiting
  assert.equal(await request, 'RangeError')
  assert.equal(world.openConnections.length, 0)
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('calls no further handler when the handler of its own message closes it', async () => {
  const world = new LinkWorld()
  const a = world.add('a')
  let closed: Promise<void> | undefined
  a.record('news')
  a.subscribe('stop', () => {
    void a.publish('news', 'bye')
    closed = a.links.close(new RangeError())
  })
  void a.publish('stop', 'the payload of stop')
  await world.run(10)
  await closed
  assert.deepEqual(a.log, [])
})

test('keeps the links of a sender whose gossip crashes, and reports a gap to a receiver whose does', async () => {
  const { world, a, b, result } = await pair()
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'first')
  a.host.stop()
  await world.run(1_000)
  a.host.start()
  void a.publish('news', 'second')
  b.host.stop()
  b.host.start()
  // It gets the stream number that the link of `a` had.
  assert.equal(await result(world.add('c').request('b', 'echo', 'c')), 'c')
  await world.run(1_000)
  assert.deepEqual(b.log, ['first', 'lost'])
  assert.deepEqual(
    b.links.describe().map(({ member }) => member),
    ['c', 'a'],
  )
})

test('replaces links without loss when a key is removed, but not when one is added', async () => {
  const { world, a, b } = await pair(WITH_KEY)
  b.subscribe('slow', () => world.sleep(300).then(() => 'done'))
  // The backlog of this topic outlasts the link.
  await world.outcome(
    b.subscribe('news', (message) => {
      b.log.push(message.text())
      return world.sleep(200)
    }).ready,
  )
  const requests: Promise<Reply>[] = []
  const texts = numbers(4_000)
  for (let i = 0; i < 100; i++) {
    for (const text of texts.slice(40 * i, 40 * i + 40)) void a.publish('news', text)
    requests.push(a.request('b', 'slow'))
    if (i === 20) for (const { host } of [a, b]) host.setKeys(NEW_KEY, KEY)
    if (i === 50) assert.equal(world.connections.length, 1)
    if (i === 50) b.host.setKeys(NEW_KEY)
    if (i === 70) a.host.setKeys(NEW_KEY)
    await world.run(1)
  }
  assert.deepEqual(await tally(world, requests), { done: 100 })
  await world.run(2_000)
  assert.deepEqual(b.log, texts)
  assert.equal(world.connections.length, 2)
  assert.equal(world.openConnections.length, 1)
})

test('keeps a link when a key is removed that it does not depend on', async () => {
  const { world, a, b, result } = await pair({ encryptionKeys: [KEY, NEW_KEY] })
  for (const { host } of [a, b]) host.setKeys(KEY)
  await world.run(40_000)
  assert.equal(await result(a.request('b', 'echo', 'same')), 'same')
  assert.equal(world.connections.length, 1)
})

for (const side of ['a', 'b'] as const) {
  test(`finishes a long request on a link whose key ${side} has removed, and then closes the link`, async () => {
    const { world, a, b, result } = await pair(WITH_KEY)
    b.subscribe('report', () => world.sleep(100_000).then(() => 'done'))
    const report = a.request('b', 'report', '', { timeout: 200_000 })
    for (const { host } of [a, b]) host.setKeys(NEW_KEY, KEY)
    await world.run(100)
    const removing = { a, b }[side]
    removing.host.setKeys(NEW_KEY)
    await world.run(100)
    assert.equal(await result(a.request('b', 'echo', 'new')), 'new')
    assert.equal(world.connections.length, 2)
    assert.equal(await result(report), 'done')
    await world.run(2_000)
    assert.equal(world.openConnections.length, 1)
    assert.deepEqual(b.log, [])
  })
}

test('takes no new work from a link 30 s after the removal of its key, whatever the sender does', async (t) => {
  const { world, a, b, result } = await pair(WITH_KEY)
  b.subscribe('report', () => world.sleep(40_000).then(() => 'done'))
  await world.outcome(b.record('news').ready)
  const report = a.request('b', 'report', '', { timeout: 200_000 })
  await world.run(100)
  t.mock.method(Peer.prototype, 'retire', () => undefined)
  b.host.setKeys(NEW_KEY)
  await world.run(29_000)
  assert.equal(await result(a.request('b', 'echo', 'in time')), 'in time')
  await world.run(2_000)
  void a.publish('news', 'late')
  assert.equal(await result(a.request('b', 'echo', 'late')), 'full')
  assert.equal(await result(report), 'done')
  assert.deepEqual(b.log, ['lost'])
  await world.run(2_000)
  assert.equal(world.openConnections.length, 0)
})

test('replaces the links of a process of a share whose key was removed while it was not attached', async () => {
  const world = new LinkWorld()
  const [a, b] = [
    world.add('a', { ...WITH_KEY, share: 'web' }),
    world.add('b', { encryptionKeys: [KEY, NEW_KEY] }),
  ]
  b.subscribe('echo', () => undefined)
  await world.outcome(a.request('b', 'echo'))
  a.host.share([])
  a.host.setKeys(NEW_KEY)
  a.host.share()
  await world.run(100)
  await world.outcome(a.request('b', 'echo'))
  assert.equal(world.connections.length, 2)
  assert.equal(world.openConnections.length, 1)
})

test('never sends plaintext once it has a key, and continues when both members have it', async () => {
  const { world, a, b, result } = await pair({ verifyIncoming: false, verifyOutgoing: false })
  await world.outcome(b.record('news').ready)
  a.subscribe('echo', () => 'plain')
  a.host.setKeys(KEY)
  await world.run(10)
  world.tamper = (bytes) => {
    assert.ok(!Buffer.from(bytes).includes('secret'))
    return bytes
  }
  void a.publish('news', 'secret')
  assert.equal(await result(a.request('b', 'echo', 'secret')), 'unreachable')
  assert.equal(await result(b.request('a', 'echo', 'secret')), 'unreachable')
  assert.ok(a.host.counter('drop.link-unencrypted') > 0)
  b.host.setKeys(KEY)
  await world.run(10_000)
  assert.deepEqual(b.log, ['secret'])
  assert.equal(b.links.describe().at(-1)?.encrypted, true)
})

/** A caller, and a shared member whose processes respond with their numbers and record `news`. */
function shared(count: number) {
  const world = new LinkWorld()
  const caller = world.add('caller')
  const { host } = world.add('web', { share: 'web' })
  while (host.processes.length < count) host.attach()
  const processes = [...host.processes]
  for (const [i, one] of processes.entries()) {
    one.subscribe('who', () => world.sleep(10).then(() => String(i)))
    one.record('news')
  }
  const who = (key?: string) => caller.request('web', 'who', '', key === undefined ? {} : { key })
  return { world, caller, host, processes, who }
}

test('sends messages to each process of a share, and requests in turns, from the first contact on', async () => {
  const { world, caller, processes, who } = shared(300)
  void caller.publish('news', 'first')
  const counts = await tally(
    world,
    numbers(600).map(() => who()),
  )
  assert.deepEqual(Object.values(counts), Array(300).fill(2))
  void processes[0].publish('news', 'second')
  await world.run(1_000)
  assert.deepEqual(
    processes.map(({ log }) => log),
    Array(300).fill(['first', 'second']),
  )
})

test('asks only the processes that subscribe, also before their topics are known', async () => {
  const { world, caller, processes } = shared(4)
  processes[2].subscribe('rare', () => 'found')
  const requests = numbers(8).map((key) => caller.request('web', 'rare', '', Number(key) % 2 ? { key } : {}))
  assert.deepEqual(await tally(world, requests), { found: 8 })
  assert.deepEqual(await tally(world, [caller.request('web', 'nothing')]), { 'no-subscriber': 1 })
})

test('sends a key to the same process from all callers, and moves only the keys of one that ends', async () => {
  const { world, processes, who } = shared(4)
  const owners = async (ask: (key: string) => Promise<Reply>) => {
    const found: string[] = []
    for (const key of numbers(40)) found.push(resultOf(await world.outcome(ask(key))))
    return found
  }
  const before = await owners(who)
  const other = world.add('other')
  assert.deepEqual(await owners((key) => other.request('web', 'who', '', { key })), before)
  assert.equal(new Set(before).size, 4)
  processes[1].kill()
  await world.run(5)
  const after = await owners(who)
  assert.ok(after.every((owner, i) => (before[i] === '1' ? /^[023]$/.test(owner) : owner === before[i])))
})

test('keeps the order of requests and messages at each process, at the first contact and when one ends', async () => {
  const { world, caller, processes } = shared(3)
  for (const [i, text] of numbers(200).entries()) {
    world.schedule.at(i / 2, () => {
      if (i === 100) processes[0].kill()
      if (i % 2 === 0) void caller.publish('news', text)
      else caller.request('web', 'news', text).catch(() => undefined)
    })
  }
  await world.run(5_000)
  for (const { log } of processes.slice(1)) {
    assert.deepEqual(
      log,
      log.toSorted((one, other) => Number(one) - Number(other)),
    )
    assert.ok(log.length > 130)
  }
})

test('asks a process again after its link has broken', async () => {
  const { world, who } = shared(2)
  await tally(world, [who()])
  world.openConnections[0].reset()
  await world.run(1_000)
  assert.deepEqual(await tally(world, [who(), who()]), { 0: 1, 1: 1 })
})

test('does not let a blocked process hold up the first contact for more than a second', async () => {
  const { world, processes, who } = shared(2)
  processes[0].block()
  assert.deepEqual(await tally(world, [who(), who()]), { 1: 2 })
  assert.ok(world.now < 1_100)
})

test('waits at the first contact until one process of a share has sent its topics', async () => {
  const { world, caller, processes } = shared(2)
  processes[1].subscribe('rare', () => 'found')
  for (const one of processes) one.block()
  const requests = numbers(2).map(() => caller.request('web', 'rare'))
  await world.run(3_000)
  for (const one of processes) one.unblock()
  assert.deepEqual(await tally(world, requests), { found: 2 })
})

test('sends a named message only to the processes that subscribe, if one is known to', async () => {
  const { world, caller, processes } = shared(2)
  processes[0].record('rare')
  void caller.publish('rare', 'x'.repeat(1_000), 'web')
  await world.run(100)
  assert.equal(processes[0].log.length, 1)
  assert.ok(processes[1].stats['links.received.bytes'] < 1_000)
  processes[1].record('new')
  void caller.publish('new', 'not ready', 'web')
  await world.run(100)
  assert.deepEqual(processes[1].log, ['not ready'])
})

test('resolves ready in a new process when the publishers of the member have reached it', async () => {
  const { world, caller, host, processes } = shared(1)
  void caller.publish('news', 'before')
  await world.run(100)
  for (const isBlocked of [false, true]) {
    if (isBlocked) caller.block()
    const added = host.attach()
    await world.run(0)
    await world.outcome(added.record('news').ready, isBlocked ? 1_100 : 20)
    void caller.publish('news', 'after')
    caller.unblock()
    await world.run(100)
    assert.ok(added.log.includes(isBlocked ? 'lost' : 'after'), String(added.log))
  }
  assert.deepEqual(processes[0].log, ['before', 'after', 'after'])
})

test('moves the requests of a process that drains to the others', async () => {
  const { world, processes, who } = shared(2)
  const requests: Promise<Reply>[] = []
  for (let i = 0; i < 200; i++) world.schedule.at(i, () => requests.push(who()))
  await world.run(50)
  processes[0].leave()
  await world.outcome(processes[0].links.ending.finishReceiving(), 50)
  processes[0].kill()
  await world.run(200)
  assert.deepEqual(Object.keys(await tally(world, requests)), ['0', '1'])
})

test('loses no message and fails no request in a hand-over, even if a process attaches late', async () => {
  const { world, caller, host, processes, who } = shared(3)
  const requests: Promise<Reply>[] = []
  for (const text of numbers(500)) {
    world.schedule.at(Number(text), () => {
      requests.push(who())
      void caller.publish('news', text)
    })
  }
  await world.run(50)
  await world.outcome(host.ask({ type: 'retire-links' }), 50)
  host.stop()
  await world.run(100)
  host.start()
  host.share(processes.slice(1))
  await world.run(300)
  host.share()
  await world.run(1_000)
  assert.deepEqual(Object.keys(await tally(world, requests)), ['0', '1', '2'])
  for (const { log } of processes) assert.deepEqual(log, numbers(500))
})

test('reports a gap to a process that attaches again after it was taken for gone', async () => {
  const { world, caller, host, processes } = shared(2)
  void caller.publish('news', 'first')
  await world.run(1_000)
  host.share(processes.slice(1))
  await world.run(10)
  void caller.publish('news', 'missed')
  await world.run(10_000)
  assert.deepEqual(processes[0].log.splice(0), ['first', 'lost'])
  host.share()
  await world.run(1_000)
  assert.deepEqual(processes[0].log, ['lost'])
})

test('learns at once that a process which was not attached for long has returned or exited', async () => {
  const world = new LinkWorld()
  const [a, { host }] = [world.add('a'), world.add('b', { share: 'web' })]
  const [returning, exiting] = [host.attach(), host.attach()]
  await world.outcome(a.request('b', 'unknown'))
  const processes = host.processes.map(({ processIndex, id }) => ({ processIndex, id, hasLeft: false }))
  const share = (absent: number[]) =>
    host.tell({
      type: 'link-share',
      processes: processes.map((one) =>
        absent.includes(one.id) ? { ...one, processIndex: undefined } : one,
      ),
    })
  const states = () =>
    a.links.sender
      .destination('b')
      .listedPeers.map((peer) => (peer.isUnreachable ? 'unreachable' : peer.state))
  share([returning.id, exiting.id])
  await world.run(20_000)
  assert.deepEqual(states(), ['open', 'unreachable', 'unreachable'])
  processes.pop()
  share([returning.id])
  await world.run(100)
  assert.deepEqual(states(), ['open', 'unreachable'])
  share([])
  await world.run(100)
  assert.deepEqual(states(), ['open', 'open'])
})

test('drops a killed host process as soon as its successor reports the crash', async () => {
  const world = new LinkWorld()
  const [a, killed] = [world.add('a'), world.add('b', { share: 'web' })]
  const { host } = killed
  const successor = host.attach()
  await world.outcome(a.request('b', 'unknown'))
  host.stop()
  killed.kill()
  await world.run(800)
  host.start()
  successor.links.sender.reportLoss(world.alive)
  await world.run(100)
  const { listedPeers } = a.links.sender.destination('b')
  assert.deepEqual(
    listedPeers.map(({ processId }) => processId),
    [successor.id],
  )
})

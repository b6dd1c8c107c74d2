/** The window of a link, the grants of a throttled topic, and the deadlines of requests. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MiB, numbers } from '../scene.ts'
import { hello, inFragments, linked, Script, watch } from '../scripted.ts'

const KiB = 1_024
/** Its frame costs 64 KiB. */
const BLOCK = Buffer.alloc(64 * KiB - 64)

test('sends a throttled topic as far as its grants reach, and other topics freely', async () => {
  const { a, link, publish, request } = await linked()
  await link.send('throttle t #130')
  for (const text of numbers(6)) await publish('t', text)
  await request('u')
  assert.equal(link.take(), 'message t =0, message t =1, request u')
  for (const [frame, expected] of [
    ['throttle t #1', 'message t =2'],
    ['throttle t #64', ''],
    ['resume u', ''],
    ['throttle t #1', 'message t =3'],
    ['unsubscribe t', 'message t =4, message t =5'],
  ]) {
    await link.send(frame)
    assert.deepEqual(link.take(), expected)
  }
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('forgets the throttles of a link that has ended', async () => {
  const { b, link, run, publish } = await linked()
  await link.send('throttle t')
  await publish('t')
  await link.close()
  await run(50)
  assert.equal(b.link.take(), 'message t')
})

test('fails only the queued requests of a saturated topic', async () => {
  const { link, publish, request } = await linked()
  const sent = await request()
  await link.send('throttle t', 'throttle u')
  const all = [sent, await request(), await request('u')]
  await publish('t')
  await link.send('saturated t', 'saturated v', 'resume t')
  assert.deepEqual(
    all.map(({ state }) => state),
    ['pending', 'full', 'pending'],
  )
  assert.equal(link.take(), 'request t, message t')
})

test('keeps 1 MiB in flight, and makes a publisher wait above another 1 MiB', async () => {
  const { link, publish } = await linked()
  link.isPaused = true
  const all = []
  for (let i = 0; i < 32; i++) all.push(await publish('t', BLOCK))
  const other = await publish('u', '', 'b')
  assert.equal(link.unconfirmed, MiB)
  assert.equal(all[30].state, 'resolved')
  assert.equal(all[31].state, 'pending')
  assert.equal(other.state, 'pending')
  await link.confirm(1)
  assert.equal(link.count('message'), 17)
  assert.equal(all[31].state, 'resolved')
  assert.equal(other.state, 'resolved')
  await link.send(`credit #${link.unconfirmed + 1}`)
  assert.equal(link.isClosed, true)
})

test('releases a publisher 1.5 s after the last credit, however small', async () => {
  const { link, run, timeUntil, publish } = await linked()
  await run(2_000)
  link.isPaused = true
  const published = await publish('t', Buffer.alloc(2 * MiB))
  await run(1_000)
  await link.confirm(1)
  assert.equal(await timeUntil(() => published.state === 'resolved'), 1_500)
})

test('divides the room for publishers among the throttled topics', async () => {
  const { b, link, run, publish } = await linked()
  await link.send('throttle t', 'throttle u')
  const all = [
    await publish('t', Buffer.alloc(400 * KiB)),
    await publish('t', Buffer.alloc(400 * KiB)),
    await publish('u', Buffer.alloc(600 * KiB), 'b'),
    await publish('v', '', 'b'),
  ]
  const waiting = () => all.map(({ state }) => state === 'pending')
  assert.deepEqual(waiting(), [false, true, true, false])
  await run(1_000)
  await link.send('throttle t')
  await run(500)
  assert.deepEqual(waiting(), [false, true, false, false])
  b.list('failed')
  await run()
  assert.deepEqual(waiting(), [false, false, false, false])
})

test('waits for the slowest of several subscribers', async () => {
  const { link, member, publish } = await linked()
  const c = member('c')
  await publish('t')
  for (const one of [link, c.link]) await one.send('throttle t')
  const published = await publish('t', Buffer.alloc(MiB))
  for (const one of [link, c.link]) {
    assert.equal(published.state, 'pending')
    await one.send('resume t')
  }
  assert.equal(published.state, 'resolved')
})

test('yields after 1,024 messages or 1 MiB', async () => {
  const { a } = new Script()
  for (const [count, bytes] of [
    [1_024, 0],
    [16, 64 * KiB - 11],
  ]) {
    const all = numbers(count + 1).map(() => watch(a.links.sender.publish('t', Buffer.alloc(bytes), [])))
    await Promise.resolve()
    assert.deepEqual(
      all.flatMap(({ state }, index) => (state === 'pending' ? index + 1 : [])),
      [count],
    )
  }
})

test('lets topics take turns, with one large payload at a time', async () => {
  const { a, link, run } = await linked()
  for (const [topic, bytes] of [
    ['x', 64 * KiB + 1],
    ['x', 64 * KiB + 2],
    ['y', 64 * KiB + 3],
    ['z', 64 * KiB],
    ['z', 100],
  ] as const)
    void a.publish(topic, Buffer.alloc(bytes, '.'), 'b')
  await run()
  assert.equal(
    link.take('message', 'fragment').replaceAll(' =65536 bytes', ''),
    'message x, fragment, message z, fragment =., message z =100 bytes, message y, fragment, fragment =..., message x, fragment, fragment =..',
  )
})

test('finishes a large payload whose topic is throttled or saturated meanwhile', async () => {
  const { link, request } = await linked()
  link.isPaused = true
  const reply = await request('t', { payload: Buffer.alloc(MiB + 128 * KiB) })
  await link.send('throttle t', 'saturated t')
  await link.confirm()
  assert.equal(link.count('fragment'), 18)
  assert.equal(reply.state, 'pending')
})

test('abandons a large request with an empty fragment', async () => {
  const { a, link, run, request } = await linked()
  link.isPaused = true
  const reply = await request('t', { payload: Buffer.alloc(MiB + 128 * KiB), timeout: 10 })
  await run(600)
  link.take()
  await link.confirm()
  assert.equal(link.take('fragment', 'cancel', 'deadline'), 'fragment')
  assert.equal(reply.state, 'timeout')
  assert.equal(a.stats['links.queued.bytes'], 0)
})

for (const [windowBytes, rtts, expected] of [
  [3 * MiB, [10, 10, 10, 10], [1, 2, 3, 3]],
  [0, [10, 10, 10], [1, 1, 1]],
  [3 * MiB, [4, 4, 4], [1, 1, 1]],
  [3 * MiB, [5, 5, 100, 100], [1, 2, 1.5, 1.125]],
  [3 * MiB, [10, 10, 1], [1, 2, 1]],
] as const)
  test(`has windows of ${expected} MiB after round trips of ${rtts} ms, if the peer allows ${windowBytes} bytes`, async () => {
    const { a, b, run, publish } = new Script()
    b.isPaused = true
    b.hello = { windowBytes }
    await publish('t', '', 'b')
    const windows = []
    for (const ms of rtts) {
      await run(ms)
      await b.link.confirm()
      while (a.stats['links.queued.bytes'] < 3.2 * MiB) void a.publish('t', BLOCK, 'b')
      await run()
      windows.push(b.link.unconfirmed / MiB)
    }
    assert.deepEqual(windows, expected)
  })

test('states a deadline less the round trip, unless the last one is at most 1% earlier', async () => {
  const { b, run, publish, request } = new Script()
  b.isPaused = true
  await publish('t', '', 'b')
  await run(40)
  await b.link.resume()
  for (const timeout of [Infinity, 990, 990, 1_000, 1_001, 1_000, 80, 2 ** 31 + 1, Infinity, 2 ** 31])
    await request('t', { timeout })
  assert.deepEqual(b.link.numbersOf('deadline'), [950, 961, 960, 60, 0, 2 ** 31 - 40])
  assert.equal(b.link.frames.findLast(({ name }) => name === 'deadline')?.payload.readUInt32BE(), 40)
})

test('times out each request on time, and cancels only those that the receiver has not settled', async () => {
  const { a, link, timeUntil, request } = await linked()
  for (const [frame, expected] of [
    ['response #last =x', 'x'],
    ['failure full #last', 'full'],
    ['failure dropped #last', 'full, may have run'],
    ['failure no-subscriber #last', 'no-subscriber'],
    ['failure threw #last', 'threw, may have run'],
  ]) {
    const reply = await request()
    await link.send(frame, frame)
    assert.equal(reply.state, expected)
    assert.equal(link.take(), 'request t')
  }
  for (const reply of [await request('t', { timeout: 30 }), await request('t', { timeout: 60 })]) {
    assert.equal(await timeUntil(() => reply.state !== 'pending'), 30)
    assert.equal(link.take('cancel'), 'cancel')
  }
  watch(a.request(undefined, 't'))
  assert.deepEqual(
    ['full', 'timeout', 'not-alive'].map((reason) => a.stats[`links.requests.failed{reason=${reason}}`]),
    [2, 2, 1],
  )
  assert.equal(a.stats['links.requests.pending'], 0)
  assert.equal(a.timers.size, 1)
})

test('fails the requests that have waited for half of their time, after a similar one has timed out in the queue', async () => {
  const { link, run, request } = await linked()
  await run(100)
  await link.send('throttle t', 'throttle u')
  const all = []
  for (const timeout of [100, 200, 201]) all.push(await request('t', { timeout }))
  all.push(await request('u', { timeout: 200 }))
  await run(50)
  for (const timeout of [120, 121]) all.push(await request('t', { timeout }))
  await run(60)
  await link.send('resume t', 'resume u')
  assert.deepEqual(
    all.map(({ state }) => state),
    ['timeout', 'full', 'pending', 'pending', 'full', 'pending'],
  )
})

for (const [queuedMs, reason, laterMs, expected] of [
  [50, 'full', 999, 'full'],
  [50, 'full', 1_000, 'pending'],
  [49, 'full', 60, 'pending'],
  [50, 'threw', 60, 'pending'],
] as const)
  test(`finds a late request ${expected}, ${laterMs} ms after one was queued for ${queuedMs} of 100 ms and ended as ${reason}`, async () => {
    const { link, run, request } = await linked()
    const delayed = async (ms: number) => {
      await link.send('throttle t')
      const reply = await request('t', { timeout: 100 })
      await run(ms)
      await link.send('resume t')
      return reply
    }
    await delayed(queuedMs)
    await run(10)
    await link.send(`failure ${reason} #last`)
    await run(laterMs - 60)
    assert.deepEqual((await delayed(60)).state, expected)
  })

test('fails a request whose large response finds no memory', async () => {
  const { a, link, request } = await linked()
  const reply = await request()
  const [, id] = link.numbersOf('request')
  a.links.memory.backlog.bytes = a.links.memory.maxBytes
  for (const [type, expected] of [
    ['message', 'pending'],
    ['response', 'full, may have run'],
  ]) {
    await link.send(...inFragments(`${type} #${id}`, 70_000))
    assert.deepEqual(reply.state, expected)
  }
})

test('queues only 64 KiB for a peer while the memory is full', async () => {
  const { a, link, request } = await linked()
  await link.send('throttle t')
  a.links.memory.backlog.bytes = a.links.memory.maxBytes
  for (const expected of ['pending', 'full']) {
    assert.deepEqual((await request('t', { payload: Buffer.alloc(40 * KiB) })).state, expected)
  }
})

test('frees a large frame after its last receiver, unless a socket may still read it', async () => {
  const freed: number[] = []
  const { world, link, member, publish, request } = await linked({
    free: (buffers) => freed.push(...buffers.map(({ length }) => length)),
  })
  member('c')
  await publish('t')
  await link.send('throttle t')
  await publish('t', Buffer.alloc(70_000))
  assert.deepEqual(freed, [])
  await link.send('resume t')
  await request('t', { payload: Buffer.alloc(80_000) })
  world.connections[0].isBackedUp = true
  await publish('t', Buffer.alloc(90_000))
  assert.deepEqual(freed, [70_011, 80_011])
})

test('states the deadline of a large request before its last fragment', async () => {
  const { link, request } = await linked()
  await request('t', { payload: Buffer.alloc(140_000), timeout: 100 })
  assert.equal(
    link.take('request', 'fragment', 'deadline').replace(/ =[^,]+/g, ''),
    'request t, fragment, fragment, deadline #100, fragment',
  )
})

test('spends no grant on a request that has timed out in the queue', async () => {
  const { a, link, run, publish, request } = await linked()
  await link.send('throttle t')
  await request('t', { timeout: 1 })
  await publish('t')
  await publish('t')
  await run(1)
  await link.send('throttle t #64')
  assert.equal(link.take(), 'message t')
  assert.equal(a.links.describe()[0].pending, 0)
})

test('does not count the queue of a throttled topic against the publishers of others', async () => {
  const { b, link, run, publish } = await linked()
  link.isPaused = true
  await publish('t', Buffer.alloc(2 * MiB))
  await link.send('throttle t')
  assert.equal((await publish('u', '', 'b')).state, 'resolved')
  await link.send('resume t')
  const waiting = await publish('u', '', 'b')
  assert.equal(waiting.state, 'pending')
  b.list('failed')
  await run()
  assert.equal(waiting.state, 'resolved')
})

test('makes a publisher wait again after a stall has ended, and until its topic is resumed', async () => {
  const { link, run, publish } = await linked()
  link.isPaused = true
  await publish('fill', Buffer.alloc(MiB - 100), 'b')
  await link.send('throttle t', 'throttle u')
  await publish('t', Buffer.alloc(600 * KiB))
  await run(1_500)
  await link.send('throttle t')
  const published = await publish('t')
  assert.equal(published.state, 'pending')
  await link.send('resume t')
  assert.equal(published.state, 'resolved')
})

test('adds the round trip to the time after which a receiver counts as stalled', async () => {
  const { b, run, timeUntil, publish, request } = new Script()
  b.isPaused = true
  await request()
  await run(1_000)
  await b.link.confirm()
  const published = await publish('t', Buffer.alloc(2 * MiB), 'b')
  assert.equal(await timeUntil(() => published.state === 'resolved'), 2_500)
})

test('counts that time from the opening of a slow link', async () => {
  const { b, run, timeUntil, publish } = new Script()
  b.answer = 'greeting'
  const published = await publish('t', Buffer.alloc(2 * MiB), 'b')
  await run(1_000)
  await b.link.send(hello())
  assert.equal(await timeUntil(() => published.state === 'resolved'), 1_500)
})

test('queues for other topics while one is at its limit', async () => {
  const { link, publish, request } = await linked({ memoryLimitBytes: 40_000 })
  await link.send('throttle t', 'throttle u')
  await publish('t', Buffer.alloc(10_000 - 651))
  assert.equal((await request('t')).state, 'full')
  assert.equal((await request('u')).state, 'pending')
})

test('queues 2 MiB for a peer that keeps up while others fill the queues, and only shared frames for a stalled one', async () => {
  const { a, link, run, member, publish } = await linked()
  const [c, payload] = [member('c'), Buffer.alloc(MiB)]
  c.answer = 'greeting'
  await publish('t')
  await run(1_500)
  await link.send('throttle t')
  a.links.memory.queued.bytes += a.links.memory.queued.maxBytes
  const dropped = []
  for (const name of ['c', undefined, 'b', 'b']) {
    await publish('t', payload, name)
    dropped.push(a.stats['links.messages.dropped'])
  }
  assert.deepEqual(dropped, [1, 1, 1, 2])
})

test('releases a handler that waits to publish on its own stalled topic after 4 s, and lets later ones pass', async () => {
  let current: string | undefined
  const handlerScope = {
    getStore: () => current,
    run<Result>(topic: string, call: () => Result) {
      current = topic
      try {
        return call()
      } finally {
        current = undefined
      }
    },
  }
  const { world, a, link, run, dial, hold } = await linked({ handlerScope })
  const inbound = await dial()
  const endedAt: number[] = []
  for (const topic of ['t', 'u'])
    a.subscribe(topic, () => a.publish(topic, Buffer.alloc(MiB), 'b').then(() => endedAt.push(world.now)), {
      concurrency: 1,
    })
  hold('v', { concurrency: 1 })
  await link.send('throttle t', 'throttle v')
  await inbound.send('message t', 'message t', 'message v', 'message v')
  for (let i = 0; i < 8; i++) {
    await run(500)
    await link.send('throttle t', 'throttle u')
  }
  await inbound.send('message u')
  assert.deepEqual(endedAt, [4_000, 4_000])
  a.links.receiver.inbox.cut()
  assert.deepEqual(a.failures.map(([topic]) => topic).sort(), ['u', 'v', 'v'])
})

test('remembers a miss for each topic', async () => {
  const { link, run, request } = await linked()
  await link.send('throttle t', 'throttle u')
  const all = []
  for (const timeout of [100, 150])
    for (const topic of ['t', 'u']) all.push(await request(topic, { timeout }))
  await run(110)
  await link.send('resume t', 'resume u')
  assert.deepEqual(
    all.map(({ state }) => state),
    ['timeout', 'timeout', 'full', 'full'],
  )
})

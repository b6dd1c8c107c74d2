import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestFailed } from '../../../../src/errors/links.ts'
import { encodeFrame, FRAME } from '../../../../src/links/frames/protocol.ts'
import type { Message } from '../../../../src/links/types.ts'
import { ID_BEFORE_FIRST } from '../../../../src/util/id-map.ts'
import { MiB, never, numbers, pair, tally, WITH_KEY } from '../scene.ts'

test('passes a request to the first handler, and its return value back', async () => {
  const { world, a, b } = await pair()
  b.subscribe('who', ({ topic, source, isRequest }) => JSON.stringify([topic, source, isRequest]))
  b.subscribe('who', () => assert.fail('the second handler was called'))
  const reply = await world.outcome(a.request('b', 'who'))
  assert.ok(!(reply instanceof Error))
  assert.equal(reply.from, 'b')
  assert.deepEqual(reply.json(), ['who', 'a', true])
})

for (const [name, options] of Object.entries({ 'without keys': {}, 'with keys': WITH_KEY })) {
  test(`carries payloads of each size in any chunks ${name}`, async () => {
    const { world, a } = await pair(options)
    const sizes = [0, 1, 1_024, 1_025, 65_535, 65_536, 65_537, 131_072]
    for (const [chunkBytes, chosen] of [
      [1, [0, 300]],
      [4_099, sizes],
      [65_536, [16 * MiB]],
    ] as const) {
      world.chunkBytes = chunkBytes
      for (const size of chosen) {
        const payload = Buffer.alloc(size, 'a pattern of 23 bytes..')
        const reply = await world.outcome(a.request('b', 'echo', payload))
        assert.ok(!(reply instanceof Error) && payload.equals(reply.payload), `${size} bytes`)
      }
    }
  })
}

test('copies the payload at the call', async () => {
  const { a, result } = await pair()
  const payload = Buffer.from('before')
  const request = a.request('b', 'echo', payload)
  payload.fill(0)
  assert.equal(await result(request), 'before')
})

test('rejects invalid arguments, and sends nothing', async () => {
  const { a, b, result } = await pair()
  const wrong = JSON.parse('7')
  for (const topic of ['', 'x'.repeat(256), 'é'.repeat(128), '\ud800', wrong])
    assert.equal(await result(a.request('b', topic)), 'InvalidArgument')
  for (const options of [
    { timeout: 0 },
    { timeout: Number.NaN },
    { key: wrong },
    { signal: wrong },
    { wait: 1 },
    wrong,
  ])
    assert.equal(await result(a.request('b', 'echo', '', options)), 'InvalidArgument')
  assert.equal(await result(a.request(wrong, 'echo')), 'InvalidArgument')
  assert.equal(await result(a.request('b', 'echo', new Map())), 'InvalidArgument')
  for (const payload of [new Uint8Array(16 * MiB + 1), 'é'.repeat(8 * MiB + 1)])
    assert.equal(await result(a.request('b', 'echo', payload)), 'MessageTooLarge')
  assert.equal(b.stats['links.requests.received'], 1)
})

test('returns the message, the code and the stack of a thrown error, but no other field', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('throw', function failingFunction() {
    throw Object.assign(new Error('no such key'), { code: 'ENOKEY', secret: 1 })
  })
  const error = await world.outcome(a.request('b', 'throw'))
  assert.ok(error instanceof RequestFailed)
  assert.equal(error.reason, 'threw')
  assert.equal(error.mayHaveRun, true)
  assert.equal(error.member, 'b')
  assert.equal(error.topic, 'throw')
  assert.equal(error.cause?.message, 'no such key')
  assert.deepEqual({ ...error.cause }, { code: 'ENOKEY' })
  assert.match(String(error.cause?.stack), /failingFunction/)
  // Frameworks pass these on to HTTP clients.
  assert.doesNotMatch(`${error.message}${error.stack}${JSON.stringify(error)}`, /failingFunction/)
  const values = [() => 7n, () => new Uint8Array(16 * MiB + 1), () => Promise.reject(Object.create(null))]
  for (const [i, handler] of values.entries()) {
    b.subscribe(`invalid ${i}`, handler)
    assert.equal(await result(a.request('b', `invalid ${i}`)), 'threw, may have run')
  }
  assert.deepEqual(
    b.failures.map(([topic, reason]) => `${topic} ${reason}`),
    ['throw threw', 'invalid 0 threw', 'invalid 1 threw', 'invalid 2 threw'],
  )
  assert.match(Object(b.failures[0][2]).stack, /failingFunction/)
})

test('reports no failure for a handler that stops because its request was aborted', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('work', ({ signal }) => world.sleep(500).then(() => signal.throwIfAborted()))
  assert.equal(await result(a.request('b', 'work', '', { timeout: 100 })), 'timeout, may have run')
  await world.run(1_000)
  assert.deepEqual(b.failures, [])
})

test('escapes and truncates the error text of a peer', async () => {
  const { world, a, b } = await pair()
  b.subscribe('hang', never)
  const request = a.request('b', 'hang')
  await world.run(10)
  const sent = { message: `one\ntwo \x1b[2J${'x'.repeat(5_000)}`, code: '\r\u202e' }
  world.connections[0].other.write(
    encodeFrame(FRAME.failure, ID_BEFORE_FIRST + 2, 'threw', JSON.stringify(sent)),
  )
  const error = await world.outcome(request)
  assert.ok(error instanceof RequestFailed)
  assert.ok(error.message.includes('one\\ntwo \\x1b[2Jxxx') && error.message.length < 1_100)
  assert.equal(error.cause?.code, '\\r\\u202e')
})

test('fails immediately, without a dial, for members that cannot respond', async () => {
  const { world, a, result } = await pair()
  world.list('agent', 'alive', { delegate: { min: 2, max: 5, current: 5 } })
  world.list('failed', 'failed')
  world.list('left', 'left')
  const { now } = world
  assert.equal(await result(a.request('agent', 'echo')), 'no-links')
  for (const name of ['failed', 'left', undefined])
    assert.equal(await result(a.request(name, 'echo')), 'not-alive')
  await a.publish('echo')
  assert.equal(world.now, now)
  await world.run(5_000)
  assert.equal(world.connections.length, 1)
  assert.equal(await result(a.request('b', 'nothing')), 'no-subscriber')
})

test('holds requests and messages for a second while their member is unknown', async () => {
  const { world, a, result } = await pair()
  const late = world.addUnlisted('late')
  late.record('news')
  late.subscribe('echo', ({ payload }) => payload)
  void a.publish('news', 'held', 'late')
  const request = a.request('late', 'echo', 'held')
  await world.run(900)
  world.list('late', 'alive')
  assert.equal(await result(request), 'held')
  assert.deepEqual(late.log, ['held'])
  const from = world.now
  assert.equal(await result(a.request('nobody', 'echo')), 'not-alive')
  assert.equal(world.now - from, 1_000)
})

test('fails a request as soon as its process ends or its member fails', async () => {
  for (const how of ['killed', 'failed', 'moved']) {
    const { world, a, b, result } = await pair()
    b.subscribe('hang', never)
    const request = a.request('b', 'hang')
    await world.run(10)
    const from = world.now
    if (how === 'killed') b.kill()
    else
      world.list('b', how === 'failed' ? 'failed' : 'alive', {
        address: how === 'moved' ? '127.0.0.2' : '127.0.0.1',
      })
    assert.equal(await result(request), 'broken, may have run', how)
    assert.ok(world.now - from <= 1)
    if (how !== 'killed') continue
    assert.equal(await result(a.request('b', 'hang')), 'unreachable')
    assert.deepEqual(a.probed, ['b'])
    assert.deepEqual(
      a.links.describe().map(({ state, error }) => [state, error]),
      [['retrying', 'ECONNREFUSED']],
    )
  }
})

test('receives the response of a member that has left', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('slow', () => world.sleep(3_000).then(() => 'done'))
  const request = a.request('b', 'slow')
  await world.run(10)
  world.list('b', 'left')
  assert.equal(await result(request), 'done')
})

test('reads the response that has arrived while the caller was blocked, before it times out', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('slow', () => world.sleep(200).then(() => 'done'))
  const request = a.request('b', 'slow', '', { timeout: 100 })
  await world.run(10)
  a.block()
  await world.run(1_000)
  a.unblock()
  assert.equal(await result(request), 'done')
})

test('aborts the signal of the handler when the caller times out, aborts, ends or fails', async () => {
  for (const how of ['timeout', 'abort', 'kill', 'fail']) {
    const { world, a, b, result } = await pair()
    const received: Message[] = []
    b.subscribe('hang', (message) => {
      received.push(message)
      return never()
    })
    const controller = new AbortController()
    const request = a.request('b', 'hang', '', {
      timeout: how === 'timeout' ? 100 : 60_000,
      signal: controller.signal,
    })
    request.catch(() => undefined)
    await world.run(50)
    assert.equal(received[0].signal.aborted, false)
    if (how === 'abort') controller.abort(new RangeError())
    if (how === 'kill') a.kill()
    if (how === 'fail') world.list('a', 'failed')
    await world.run(100)
    assert.equal(received[0].signal.aborted, true, how)
    if (how === 'timeout') assert.equal(await result(request), 'timeout, may have run')
    if (how === 'abort') assert.equal(await result(request), 'RangeError')
  }
})

test('does not run a request that was given up in a queue, in a backlog or between its fragments', async () => {
  const { world, a, b, result } = await pair()
  const ran: string[] = []
  b.subscribe('work', (message) => (message.isRequest ? void ran.push('request') : world.sleep(800)))
  assert.equal(await result(a.request('b', 'work', '', { signal: AbortSignal.abort() })), 'AbortError')
  const controller = new AbortController()
  const queued = a.request('b', 'work', '', { signal: controller.signal })
  controller.abort()
  assert.equal(await result(queued), 'AbortError')
  world.bytesPerMs = 10_000
  assert.equal(await result(a.request('b', 'work', new Uint8Array(8 * MiB), { timeout: 100 })), 'timeout')
  await world.run(1_000)
  for (const text of numbers(1_024)) void a.publish('work', text, 'b')
  assert.equal(await result(a.request('b', 'work', '', { timeout: 100 })), 'full')
  const waiting = new AbortController()
  void world.sleep(100).then(() => waiting.abort())
  assert.equal(await result(a.request('b', 'work', '', { signal: waiting.signal })), 'AbortError')
  await world.run(5_000)
  assert.deepEqual(ran, [])
  assert.equal(b.stats['links.held.bytes'], 0)
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('responds to a burst that exceeds the limit of running handlers', async () => {
  const { world, a, b } = await pair()
  let running = 0
  let peak = 0
  b.subscribe('work', async () => {
    peak = Math.max(peak, ++running)
    await world.sleep(700)
    running -= 1
    return 'done'
  })
  const requests = numbers(4_000).map(() => a.request('b', 'work'))
  assert.deepEqual(await tally(world, requests), { done: 4_000 })
  assert.equal(peak, 1_024)
})

test('ends handlers that call each other with full, long before their timeouts', async () => {
  const { world, a, b } = await pair()
  const options = { timeout: 60_000 }
  for (const [own, other] of [
    [a, 'b'],
    [b, 'a'],
  ] as const) {
    own.subscribe('call', async (message) => {
      if (message.text() === 'nested') return 'done'
      await world.sleep(10)
      return own.request(other, 'call', 'nested', options).then(
        () => 'done',
        (error) => error.reason,
      )
    })
  }
  const requests = numbers(1_024).flatMap(() => [
    a.request('b', 'call', '', options),
    b.request('a', 'call', '', options),
  ])
  const { done = 0, full } = await tally(world, requests)
  assert.equal(done + full, 2_048)
  assert.ok(full > 0)
  assert.ok(world.now < 3_000)
})

test('fails the requests that wait at the sender for a saturated topic', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('hang', never)
  for (const text of numbers(1_100)) void a.publish('hang', text, 'b')
  await world.run(100)
  assert.equal(await result(a.request('b', 'hang')), 'full')
  assert.ok(world.now < 2_000)
})

test('stops calling a handler while its large responses wait, and serves other topics', async () => {
  const { world, a, b, result } = await pair()
  const large = 'x'.repeat(MiB)
  let calls = 0
  b.subscribe('large', () => {
    calls += 1
    return large
  })
  world.bytesPerMs = 20_000
  const requests = numbers(40).map(() => a.request('b', 'large'))
  await world.run(10)
  assert.ok(calls <= 6, `${calls} calls`)
  const from = world.now
  assert.equal(await result(a.request('b', 'echo', 'small')), 'small')
  assert.ok(world.now - from < 100)
  assert.deepEqual(await tally(world, requests), { [large]: 40 })
})

test('sends a small request between the fragments of a large one', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('upload', () => 'done')
  world.bytesPerMs = 12_500
  const upload = a.request('b', 'upload', new Uint8Array(16 * MiB))
  await world.run(100)
  assert.equal(await result(a.request('b', 'echo', 'small')), 'small')
  assert.ok(world.now < 300)
  assert.equal(await result(upload), 'done')
})

test('serves its own requests without a connection', async () => {
  const { world, b, result } = await pair()
  assert.equal(await result(b.request('b', 'echo', 'self')), 'self')
  assert.equal(world.connections.length, 1)
  assert.equal(b.links.describe().length, 1)
})

test('says that no member has the name only if that is the cause', async () => {
  const { world, a, b } = await pair()
  b.subscribe('never', never)
  const errorOf = async (name: string) => String(await world.outcome(a.request(name, 'never')))
  assert.match(await errorOf('nobody'), /not-alive.*no member is named "nobody"/)
  world.list('b', 'failed')
  assert.doesNotMatch(await errorOf('b'), /no member is named/)
})

/** Payloads, headers and records at their limits. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InvalidArgument } from '../../../../src/errors/errors.ts'
import { encodeFrame, FRAME } from '../../../../src/links/frames/protocol.ts'
import type { FromRelay } from '../../../../src/mail/mail.ts'
import { LinkWorld } from '../../../support/link-world.ts'
import { MiB, pair, resultOf, WITH_KEY } from '../scene.ts'
import { accepted, inFragments, linked, Script } from '../scripted.ts'

test('counts headers in the window and in the memory, up to 8 KiB of them', async () => {
  const { a, link, run } = await linked()
  const headers = (bytes: number) => ({ headers: { k: 'x'.repeat(bytes - 8) } })
  const queued = (details: object) => {
    const before = a.stats['links.queued.bytes']
    void a.links.sender.publish('t', '', 'b', details)
    return a.stats['links.queued.bytes'] - before
  }
  const [first, plain] = [queued({}), queued({ headers: { k: undefined } })]
  assert.equal(first - plain, 320)
  assert.equal(queued(headers(8_192)) - plain, 320 + 10 + 8_192)
  assert.throws(() => queued(headers(8_193)), { name: 'MessageTooLarge' })
  await run()
  await link.confirm()
  assert.equal(link.count('headers'), 1)
  assert.equal(link.isClosed, false)
  assert.equal(a.links.ending.mayLackSince(0), false)
})

test('applies received headers to one frame, and reads nothing after headers that are too large', async () => {
  const { link, hold } = await accepted()
  const { calls } = hold('t')
  await link.send(
    `headers s =${'{"k":"v","n":1}'.padEnd(8_192)}`,
    'message t',
    'message t',
    'headers s =[]',
    'request t #1',
  )
  assert.deepEqual(
    calls.map((one) => [one.topic, 'subject' in one, { ...one.headers }]),
    [
      ['t', true, { k: 'v' }],
      ['t', false, {}],
      ['t', false, {}],
    ],
  )
  await link.send(`headers =${' '.repeat(8_193)}`, 'message t')
  assert.equal(link.isClosed, true)
  assert.equal(calls.length, 3)
})

test('handles no frame and counts no byte after a violation', async () => {
  const { a, link, dial } = await linked()
  const inbound = await dial()
  await inbound.send('moved', 'moved')
  await link.send('moved', 'topics #5')
  assert.equal(a.stats['links.violations'], 2)
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('gives each message a payload of its own that can be replaced, up to a whole fragment', async () => {
  const { link, hold } = await accepted()
  const { calls } = hold('t')
  await link.send(
    'message t',
    'message t',
    'message t =old',
    encodeFrame(FRAME.message, 0, 't', Buffer.alloc(65_536)),
  )
  assert.notEqual(calls[0].payload.buffer, calls[1].payload.buffer)
  Object.assign(calls[2], { payload: Buffer.from('new') })
  assert.equal(calls[2].text(), 'new')
  assert.equal(calls[3].payload.length, 65_536)
})

test('makes no bytes of up to 4 KiB of text that is only read as text', async (t) => {
  const { a, link, request, dial } = await linked()
  const decode = t.mock.method(TextDecoder.prototype, 'decode')
  const inbound = await dial()
  a.record('t')
  for (const [text, decodes] of [
    [' ', 0],
    ['~'.repeat(4_096), 0],
    ['x'.repeat(4_097), 3],
    ['\u001f', 3],
    ['\u007f', 3],
  ] as const) {
    const reply = await request()
    decode.mock.resetCalls()
    await link.send(`response #last =${text}`)
    await inbound.send(`message t =${text}`, `request t #1 =${text}`)
    assert.equal(reply.state, text)
    assert.deepEqual(a.log.splice(0), [text, text])
    assert.equal(decode.mock.callCount(), decodes)
  }
})

test('tells topics apart that differ only in their length or their last byte', async () => {
  const { a, link } = await accepted()
  const topics = ['ab', 'ab', 'a', 'ab', 'ac', 'acc', 'x'.repeat(255)]
  for (const topic of new Set(topics)) a.subscribe(topic, () => a.log.push(topic))
  await link.send(...topics.map((topic) => `message ${topic}`))
  assert.deepEqual(a.log, topics)
})

test('tells null from an empty response', async () => {
  const { world, a, b } = await pair()
  b.subscribe('null', () => null)
  const [one, empty] = [a.request('b', 'null'), a.request('b', 'echo')]
  await world.run(10)
  assert.deepEqual((await one).json(), null)
  await assert.rejects(
    empty.then((reply) => reply.json()),
    /JSON/,
  )
})

test('keeps a large payload for 30 s after its last fragment, whatever arrives in between', async () => {
  const { a, link, run, timeUntil } = await accepted()
  const [header, ...fragments] = inFragments('request t #1', 140_000)
  const small = encodeFrame(FRAME.message, 0, 'u', 'split')
  a.record('t')
  await link.send(header)
  await run(1_000)
  await link.send(fragments[0])
  await run(1_000)
  for (const piece of [small.subarray(0, 12), small.subarray(12)]) await link.send(piece)
  assert.equal(await timeUntil(() => a.links.memory.held.bytes === 0), 29_000)
  await link.send(...fragments.slice(1))
  assert.equal(link.take(), 'failure full #1')
})

test('closes an encrypted link at a repeated record', async () => {
  const { world, a, b } = await pair(WITH_KEY)
  assert.equal(a.links.describe()[0].encrypted, true)
  b.record('t')
  await world.run(10)
  world.tamper = (bytes) => Buffer.concat([bytes, bytes])
  void a.publish('t', 'once')
  await world.run(1)
  assert.equal(b.stats['links.violations'], 1)
})

for (const [name, change] of Object.entries<(mail: Extract<FromRelay, { type: 'link-accepted' }>) => unknown>(
  {
    secret: (mail) => Object.assign(mail, { secret: new Uint8Array(32) }),
    name: (mail) => Object.assign(mail, { source: 'c' }),
    greeting: (mail) => Object.assign(mail, { greeting: Uint8Array.of(1) }),
  },
))
  test(`completes no handshake if the ends disagree on the ${name}`, async () => {
    const world = new LinkWorld()
    const [a, b] = [world.add('a', WITH_KEY), world.add('b', WITH_KEY)]
    const receive = b.receive.bind(b)
    b.receive = (mail) => {
      if (mail.type === 'link-accepted') change(mail)
      receive(mail)
    }
    assert.equal(resultOf(await world.outcome(a.request('b', 't'))), 'unreachable')
  })

test('frees a sent frame, the records that it has read, and those that no socket holds', async () => {
  let freed = 0
  const world = new LinkWorld()
  world.environment.free = (buffers) => {
    freed += buffers.filter(({ length }) => length >= 20_000).length
  }
  const [a] = [world.add('a', WITH_KEY), world.add('b', WITH_KEY)]
  for (const expected of [3, 5]) {
    void a.publish('t', Buffer.alloc(20_000), 'b')
    await world.run(200)
    world.connections[0].isBackedUp = true
    assert.deepEqual(freed, expected)
  }
})

test('joins the small frames of a turn for one write, and does not copy large ones', async (t) => {
  const { world, a, run } = await linked()
  const writev = t.mock.method(world.connections[0], 'writev')
  for (const bytes of [100, 20_000]) {
    for (let i = 0; i < 5; i++) void a.publish('t', Buffer.alloc(bytes))
    await run()
  }
  assert.deepEqual(
    writev.mock.calls.map((call) => call.arguments[0].length > 1),
    [false, true],
  )
})

test('lets small frames share buffers only while the queues are short', async (t) => {
  const { a, link } = await linked()
  await link.send('throttle t')
  const allocate = t.mock.method(Buffer, 'allocUnsafeSlow')
  const allocations = () => {
    allocate.mock.resetCalls()
    for (let i = 0; i < 20; i++) void a.publish('t', 'small')
    return allocate.mock.callCount()
  }
  assert.ok(allocations() <= 1)
  void a.publish('t', Buffer.alloc(2 * MiB))
  assert.equal(allocations(), 20)
})

test('names the responder, and measures the time of a request', async () => {
  const { a, link, run } = await linked()
  await run(100)
  const reply = a.request('b', 't')
  await run(30)
  await link.send('response #last =[1]')
  assert.equal((await reply).from, 'b')
  assert.deepEqual((await reply).json(), [1])
  assert.equal(a.stats['links.request.ms.max'], 30)
  await assert.rejects(a.request('b', 't', '', { timeout: '5' as never }), InvalidArgument)
})

test('keeps the caller in the stack of a request that fails at once or later', async () => {
  const { world, a, b } = await linked()
  async function awaitingCaller() {
    await a.request('b', 't', '', { timeout: 1 })
  }
  const plainCaller = () => a.request('b', 't')
  assert.match(String(((await world.outcome(awaitingCaller())) as Error).stack), /awaitingCaller/)
  b.list('left')
  await assert.rejects(plainCaller(), { stack: /plainCaller/ })
})

test('takes only a string or a number as the code of a remote error', async () => {
  const { a, link, run } = await linked()
  for (const [code, expected] of [
    ['5', 5],
    ['{}', undefined],
  ]) {
    const failed = a.request('b', 't').catch(({ cause }) => cause.code)
    await run()
    await link.send(`failure threw #last ={"code":${code}}`)
    assert.deepEqual(await failed, expected)
  }
})

test('checks each topic, whichever came before', () => {
  const { a } = new Script()
  const use = (topic: string) => void a.links.sender.publish(topic, '', [])
  for (const invalid of ['', 'x'.repeat(256), '열'.repeat(86), 'a\ud800'])
    for (const valid of ['a', 'x'.repeat(255), '열'.repeat(85)]) {
      use(valid)
      assert.throws(() => use(invalid), { code: 'ERR_INVALID_ARGUMENT' })
      assert.throws(() => use(invalid), { code: 'ERR_INVALID_ARGUMENT' }, 'the second time')
    }
})

test('does not decode the topic of consecutive frames again', async (t) => {
  const { link } = await accepted()
  const frame = encodeFrame(FRAME.message, 0, 'repeated')
  await link.send(frame)
  const decode = t.mock.method(Buffer.prototype, 'toString')
  await link.send(frame, frame)
  assert.deepEqual(
    decode.mock.calls.filter(({ result }: { result: unknown }) => result === 'repeated'),
    [],
  )
})

/** When a sender dials, and how it replaces a link. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readHello } from '../../../../src/links/frames/hello.ts'
import { writeGreeting } from '../../../../src/wire/messages/link-opener.ts'
import { numbers, pair, WITH_KEY } from '../scene.ts'
import { hello, linked, Script, watch } from '../scripted.ts'

test('doubles the delay between failed dials up to 5 s, and asks for one probe', async () => {
  const { a, b, run, publish, states } = new Script()
  b.answer = 'reset'
  await publish('t', 'x')
  await run(12_000)
  assert.deepEqual(b.dialTimes, [0, 50, 150, 350, 750, 1_550, 3_150, 6_350, 11_350])
  assert.deepEqual(a.probed, ['b'])
  assert.equal(a.stats['links.broken'], 9)
  assert.equal(states(), 'retrying')
  assert.deepEqual(a.links.describe(), [
    {
      member: 'b',
      direction: 'outbound',
      process: 0,
      state: 'retrying',
      path: 'relayed',
      encrypted: false,
      topics: 0,
      queuedBytes: a.stats['links.queued.bytes'],
      pending: 0,
      sentBytes: 0,
      receivedBytes: 0,
      error: 'the connection was reset',
    },
  ])
  b.list('left')
  assert.equal(states(), '')
})

test('keeps a request for 2 s while the member refuses links, and dials every 200 ms', async () => {
  const { a, b, run, request } = new Script()
  b.answer = 'refusal'
  const reply = await request()
  await run(2_000)
  assert.equal(reply.state, 'pending')
  assert.deepEqual(a.probed, [])
  assert.deepEqual(b.dialTimes.slice(0, 6), [0, 50, 150, 350, 550, 750])
  await run(200)
  assert.equal(reply.state, 'unreachable')
  assert.equal((await request()).state, 'unreachable')
})

test('grants the same time after the receiver has asked for a new link', async () => {
  const { b, link, timeUntil, request } = await linked()
  b.answer = 'reset'
  await link.send('retire')
  assert.equal(link.isClosed, true)
  assert.equal(b.dials.length, 1)
  const reply = await request()
  assert.equal(await timeUntil(() => reply.state === 'unreachable'), 2_150)
})

test('grants it again if it has passed without a dial', async () => {
  const { b, link, run, request } = await linked()
  await link.send('retire')
  await run(2_000)
  b.answer = 'refusal'
  assert.equal((await request()).state, 'pending')
})

for (const [answer, ms] of [
  ['silence', 8_500],
  ['greeting', 30_500],
] as const)
  test(`gives up a dial that gets only ${answer} after ${ms} ms`, async () => {
    const { b, timeUntil, request, states } = new Script()
    b.answer = answer
    const reply = await request('t', { timeout: 60_000 })
    assert.equal(states(), 'connecting')
    assert.deepEqual(await timeUntil(() => reply.state === 'unreachable'), ms)
    assert.equal(b.dials.length, 1)
    assert.equal(b.link.isClosed, true)
  })

test('reads a greeting in pieces, and the frames behind it', async () => {
  const { b, request } = new Script()
  b.answer = 'silence'
  await request()
  const greeting = writeGreeting({ isAccepted: true, processes: [0] })
  await b.link.send(greeting.subarray(0, 2))
  assert.deepEqual(b.link.frames, [])
  await b.link.send(greeting.subarray(2), hello())
  assert.equal(b.link.take(), 'request t')
})

test('names the keys as the likely cause of an invalid greeting', async () => {
  const { a, b, request } = new Script()
  b.answer = 'silence'
  await request()
  await b.link.send(Uint8Array.of(13))
  assert.match(a.links.describe()[0].error ?? '', /keys differ/)
})

test('dials 32 members at a time, and 32 more for requests', async () => {
  const { a, b, run, member, publish } = new Script()
  const all = [b, ...numbers(99).map(member)]
  const dials = () => all.flatMap((one) => one.dials).length
  for (const one of all) one.answer = 'greeting'
  await publish('t')
  assert.equal(dials(), 32)
  await b.link.send(hello(), 'topics')
  assert.equal(dials(), 33)
  await all[1].link.close()
  assert.equal(dials(), 34)
  for (const name of numbers(99).slice(59)) watch(a.request(name, 't'))
  await run()
  assert.equal(dials(), 66)
  assert.equal(all[59].dials.length, 0)
  assert.equal(all[60].dials.length, 1)
  all[99].list('failed')
  await run(500)
  assert.equal(dials(), 98)
  assert.equal(all[98].dials.length, 1)
  assert.equal(all[99].dials.length, 0)
})

test('makes a new opener if the keys change during a dial, and connects to no member that fails then', async () => {
  const openers: (() => void)[] = []
  const { world, a, b, run, request } = new Script({
    opener: (_name, bytes) =>
      new Promise((resolve) => openers.push(() => resolve({ bytes, key: undefined }))),
  })
  await request()
  a.links.receive({ type: 'link-keys', keys: [] })
  openers[0]()
  await run()
  assert.equal(openers.length, 2)
  assert.equal(world.connections.length, 0)
  b.list('failed')
  openers[1]()
  await run()
  assert.deepEqual(world.connections, [])
})

test('replaces a link without encryption only when there are keys', async () => {
  const { a, link, run } = await linked()
  for (const keys of [[], ['key']]) {
    a.receive({ type: 'link-keys', keys })
    await run()
    assert.deepEqual(link.isClosed, keys.length > 0)
  }
})

test('dials the next link only when the old one is read, and keeps that for its responses', async () => {
  const { a, b, link, publish, request, states } = await linked()
  link.isPaused = true
  await publish('t', 'old')
  const reply = await request()
  await link.send('retire')
  await publish('t', 'new')
  assert.equal(link.take(), 'message t =old, request t')
  assert.equal(states(), 'closing')
  assert.equal(b.dials.length, 1)
  await link.resume()
  assert.equal(link.take(), 'complete')
  assert.equal(b.link.take(), 'message t =new')
  assert.equal(states(), 'closing,open')
  await link.send('retire', 'throttle t')
  await publish('t', 'next')
  assert.equal(b.link.take(), 'message t =next')
  assert.equal(b.dials.length, 2)
  await b.link.send('throttle t')
  await publish('t')
  assert.deepEqual(
    a.links.describe().map(({ pending, queuedBytes }) => [pending, queuedBytes > 0]),
    [
      [1, false],
      [0, true],
    ],
  )
  await link.send('response #last =late')
  assert.equal(reply.state, 'late')
  assert.equal(link.isClosed, true)
  assert.equal(states(), 'open')
})

test('keeps a replaced link alive for a long request, and closes it when the member fails', async () => {
  const { b, link, run, request } = await linked()
  const reply = await request('t', { timeout: 60_000 })
  await link.send('retire')
  link.take()
  await run(10_000)
  assert.equal(link.take('sync'), 'sync')
  b.list('left')
  await run(1_000)
  assert.equal(link.isClosed, false)
  b.list('failed')
  await run()
  assert.equal(reply.state, 'broken, may have run')
})

test('sends its whole queue on a last link, and dials again only for a reason', async () => {
  const { a, b, link, run, publish, request, states } = await linked()
  await link.send('throttle t')
  await publish('t', 'queued')
  await link.send('retire #1')
  assert.equal(states(), 'closing')
  assert.equal((await request('t', { process: 8 })).state, 'not-alive')
  await link.send('resume t')
  assert.equal(link.take(), 'message t =queued, complete')
  assert.equal(link.isClosed, true)
  await publish('t', 'missed')
  await run(1_000)
  assert.equal(b.dials.length, 1)
  assert.equal(a.links.ending.mayLackSince(0), false)
  assert.equal(a.stats['links.messages.dropped'] ?? 0, 0)
  b.list('alive')
  await run()
  assert.equal(b.link.take(), 'gap')
})

test('takes any request to retire for the last one if the member has left', async () => {
  const { b, link, publish } = await linked()
  await link.send('throttle t')
  await publish('t', 'queued')
  b.list('left')
  await link.send('retire')
  await link.send('resume t')
  assert.equal(link.take(), 'message t =queued, complete')
})

test('sends its queue on a link that is declared the last one while it opens', async () => {
  const { b, publish } = new Script()
  b.isPaused = true
  await publish('t', 'x')
  await b.link.send('retire #1')
  assert.equal(b.link.take(), '')
  await b.link.resume()
  assert.equal(b.link.take(), 'message t =x, complete')
  assert.equal(b.link.isClosed, true)
})

for (const [first, sent] of [
  ['retire', 'message t =2'],
  ['retire #1', ''],
])
  test(`sends "${sent}" if a link becomes the last one after "${first}"`, async () => {
    const { link, publish } = await linked()
    link.isPaused = true
    await publish('t', '1')
    await link.send(first)
    await publish('t', '2')
    link.take()
    await link.send('retire #1')
    assert.deepEqual(link.take(), sent)
  })

test('pings its link at a restart, and closes it only if the process is another one', async () => {
  const { a, link, run } = await linked()
  for (const id of [undefined, 7]) {
    a.links.onMemberRestarted('b', id)
    await run()
    assert.equal(link.take('sync'), 'sync')
    assert.equal(link.isClosed, false)
  }
  a.links.onMemberRestarted('b', 8)
  await run()
  assert.equal(link.isClosed, true)
})

test('keeps a fresh dial at a restart, and repeats an older one', async () => {
  const { a, b, run, publish } = new Script()
  b.answer = 'greeting'
  await publish('t')
  for (const ms of [500, 0]) {
    a.links.onMemberRestarted('b', 8)
    await run(ms)
  }
  assert.deepEqual(b.dialTimes, [0, 500])
  assert.deepEqual(a.probed, [])
})

test('ends the backoff at a restart, a change of the member, a request and a reported gap', async () => {
  const { a, b, run, member, publish, request, dial } = new Script()
  b.answer = 'reset'
  await publish('t')
  const inbound = await dial()
  const reasons = [
    () => a.links.onMemberRestarted('b', undefined),
    () => b.list('alive'),
    () => request(),
    () => inbound.send('gap'),
  ]
  for (const reason of [...reasons, () => inbound.send('gap t'), () => member('c')]) {
    await run(1)
    await reason()
  }
  await run(1)
  assert.deepEqual(b.dialTimes, [0, 1, 2, 3, 4])
})

test('dials once to learn that a process is not the current one', async () => {
  const { a, b, request } = await linked()
  for (const dials of [2, 2]) {
    assert.equal((await request('t', { process: 8 })).state, 'not-alive')
    assert.equal(b.dials.length, dials)
  }
  void a.links.sender.publish('t', 'x', 'b', { process: 8 })
  await request('t', { process: 7 })
  assert.equal(b.link.take(), 'request t')
  assert.equal(b.dials.length, 2)
  b.hello = { process: 8 }
  await b.link.close()
  await request('any')
  await request('own', { process: 8 })
  assert.equal(b.link.take(), 'request any, request own')
})

test('compares a link that is silent for 3 s with a new connection, and closes it 2 s later', async () => {
  const { b, link, run, timeUntil, publish } = await linked()
  await run(500)
  link.isPaused = true
  await publish('t')
  assert.equal(await timeUntil(() => b.dials.length === 2), 3_000)
  assert.equal(b.link.isClosed, true)
  assert.equal(await timeUntil(() => link.isClosed), 2_000)
})

test('keeps a silent link while the new connections get no response either', async () => {
  const { b, link, run, timeUntil, publish } = await linked()
  await run(500)
  link.isPaused = true
  b.answer = 'greeting'
  await publish('t')
  await run(37_000)
  assert.equal(b.link.take('sync'), 'sync')
  await b.link.close()
  await run(3_500)
  assert.deepEqual(b.dialTimes, [0, 3_500, 37_000, 41_000])
  await link.send('sync')
  await run(500)
  assert.deepEqual(
    b.dials.map((one) => one.link.isClosed),
    [false, true, true, true],
  )
  await timeUntil(() => b.dials.length === 5)
  await run(5_000)
  await b.link.send(hello())
  assert.equal(await timeUntil(() => link.isClosed), 2_000)
})

test('ends the comparison with the link', async () => {
  const { b, link, timeUntil, request } = await linked()
  link.isPaused = true
  b.answer = 'greeting'
  await request()
  await timeUntil(() => b.dials.length === 2)
  await link.close()
  assert.equal(b.link.isClosed, true)
})

test('pings an idle link every 10 s, and asks once for the confirmation of a message', async () => {
  const { link, run, timeUntil, publish } = await linked()
  for (const syncs of [2, 3]) {
    assert.equal(await timeUntil(() => link.count('sync') === syncs), 10_000)
  }
  link.isPaused = true
  await publish('t')
  link.take()
  await run(2_000)
  assert.equal(link.take('sync'), 'sync')
})

for (const [topics, watches] of [
  [256, 1],
  [257, 0],
])
  test(`asks ${watches} times for ${topics} topics that it does not need yet`, async () => {
    const { a, b, publish, request } = new Script()
    b.topics = numbers(topics)
    await request()
    assert.equal(b.link.count('watch'), watches)
    assert.equal(a.links.describe()[0].topics, topics)
    await publish('0')
    await b.link.send('subscribe more')
    assert.equal(b.link.count('watch'), 1)
    assert.equal(a.links.describe()[0].topics, topics + 1)
  })

test('introduces itself with the time since its join', async () => {
  const { a, b, run, request } = new Script({ joinedAt: () => 100 })
  await run(350)
  await request()
  const { joinedForMs, process } = readHello(b.link.frames[0].payload)
  assert.equal(joinedForMs, 250)
  assert.equal(process, a.id)
})

test('needs no topics for a named message, and no check or goodbye to replace an unused link', async () => {
  const { b, publish, request } = new Script()
  b.topics = numbers(300)
  await request()
  const first = b.link
  await first.confirm()
  first.take()
  await first.send('retire')
  await publish('t', '', 'b')
  assert.equal(first.take('sync', 'unknown', 'complete'), '')
  assert.equal(b.link.take('watch', 'message'), 'message t')
})

test('starts its backoff anew when the member has failed or moved', async () => {
  const { a, b, run, publish } = new Script()
  b.answer = 'reset'
  await publish('t')
  await run(200)
  b.list('failed')
  b.list('alive')
  await run(100)
  assert.deepEqual(b.dialTimes, [0, 50, 150, 200, 250])
  assert.deepEqual(a.probed, ['b', 'b'])
})

test('fails a request at once if a link ends in its handshake', async () => {
  const { b, request } = new Script()
  b.answer = 'greeting'
  const reply = await request()
  await b.link.close()
  assert.equal(reply.state, 'unreachable')
})

test('sends nothing more on a link that it has replaced', async () => {
  const { world, a, b, link, run, request } = await linked()
  await request()
  await link.send('retire')
  await request()
  link.take()
  void link.send('sync')
  world.schedule.at(world.now, () => void a.publish('t'))
  await run()
  assert.equal(link.take(), '')
  assert.equal(b.link.take(), 'request t, message t')
})

test('shows the error of the next link only for that one', async () => {
  const { a, b, link, run, publish, request } = await linked()
  await request()
  b.answer = 'reset'
  await link.send('retire')
  await publish('t')
  await run(2_500)
  assert.deepEqual(
    a.links.describe().map(({ state, error }) => [state, error !== undefined]),
    [
      ['closing', false],
      ['retrying', true],
    ],
  )
})

for (const [options, connections] of [
  [WITH_KEY, 2],
  [{}, 1],
] as const)
  test(`uses ${connections} links for more than 64 GiB ${connections > 1 ? 'with' : 'without'} encryption`, async () => {
    const { world, a, result } = await pair(options)
    Object.assign(a.links.sender.peers[0].link ?? {}, { sentBytes: 2 ** 35, receivedBytes: 2 ** 35 })
    for (const text of numbers(3)) assert.equal(await result(a.request('b', 'echo', text)), text)
    assert.deepEqual(world.connections.length, connections)
  })

/** What a receiver does with calls that cannot run at once, and with responses that cannot be sent. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, FRAME } from '../../../../src/links/frames/protocol.ts'
import { OWN_QUEUE } from '../../../../src/links/receiving/subscriptions.ts'
import { MiB, never, numbers } from '../scene.ts'
import { accepted, hello, inFragments, type Remote, Script, watch } from '../scripted.ts'

/** The next requests have `ms` left when the clock of their caller shows `clock`. */
function deadline(ms: number, clock: number): Buffer {
  const payload = Buffer.alloc(4)
  payload.writeUInt32BE(clock + 70_000)
  return encodeFrame(FRAME.deadline, ms, '', payload)
}

const requests = (count: number, first = 1, topic = 't') =>
  numbers(count).map((_, index) => `request ${topic} #${first + index}`)
const sized = (frame: string, bytes: number) => `${frame} =${'x'.repeat(bytes)}`
/** The running handlers of a topic may hold 10,000 bytes, and those of a sender 20,000. */
const SMALL = { memoryLimitBytes: 80_000 }

test('throttles a backlog, grants what leaves it, and resumes at its end', async () => {
  const { a, link, run, hold } = await accepted()
  const { finish } = hold('t', { concurrency: 1 })
  await link.send('message t', 'message t =abc', 'message t =\u0001\u0002')
  assert.equal(link.take(), 'throttle t')
  await link.send('message t')
  assert.equal(link.take(), '')
  for (const expected of ['throttle t #67', 'throttle t #66']) {
    await finish()
    await run(500)
    assert.equal(link.take(), `${expected}, throttle t`)
  }
  await finish()
  await link.send('message t')
  assert.equal(link.take(), 'resume t, throttle t')
  await finish()
  await finish()
  await link.send('complete')
  await link.close()
  await run(500)
  assert.equal(a.stats['links.held.bytes'], 0)
  assert.equal(a.links.isActive, false)
})

test('counts a topic as behind while its messages wait for the bytes of running handlers', async () => {
  const { a, link, hold } = await accepted(SMALL)
  const { finish } = hold('t')
  await link.send(...numbers(3).map(() => sized('message t', 6_000)))
  assert.deepEqual(a.links.receiver.inbox.behindTopics, ['t'])
  await finish()
  assert.deepEqual(a.links.receiver.inbox.behindTopics, [])
})

test('stops repeating its grant, and warns, after 30 s without progress', async () => {
  const { a, link, run, timeUntil, dial, hold } = await accepted()
  const { finish } = hold('t', { concurrency: 1 })
  await link.send('message t', 'message t', 'request t #1')
  await (await dial('c')).send('message t')
  assert.equal(await timeUntil(() => a.stuck.length === 1), 30_500)
  assert.equal(link.count('throttle'), 60)
  assert.equal(link.count('failure'), 0)
  await finish()
  await run(30_500)
  assert.deepEqual(a.stuck, [
    ['t', 'b', 1],
    ['t', 'b', 1],
  ])
})

test('counts the payload, the topic, the subject and the headers of a running call', async () => {
  const { a, link, hold } = await accepted()
  const { finish } = hold('topic')
  const sizes = []
  for (const frames of [
    ['message topic'],
    ['message topic =abc'],
    ['message topic =abcé'],
    ['message topic =a€€'],
    ['message topic =\u0001b'],
    ['headers sub ={"a":"b"}', 'message topic'],
  ]) {
    await link.send(...frames)
    sizes.push(a.stats['links.held.bytes'] - 645)
    await finish()
  }
  assert.deepEqual(sizes, [0, 3, 8, 7, 2, 12])
})

test('refuses each waiting request shortly before its deadline', async () => {
  const { world, a, link, run, timeUntil, hold } = await accepted()
  hold('t', { concurrency: 1 })
  await run(100)
  await link.send(
    'message t',
    ...[5_000, 40, 0, 1_000].flatMap((ms) => [deadline(ms, 0), `request t #${ms}`]),
    'message t',
  )
  assert.equal(link.take(), `throttle t #${4 * MiB}`)
  assert.equal(a.timers.size, 2)
  for (const [index, at] of [130, 1_075, 5_000].entries()) {
    await timeUntil(() => link.count('failure') > index)
    assert.deepEqual(world.now, at)
  }
  assert.deepEqual(link.numbersOf('failure'), [40, 1_000, 5_000])
  assert.equal(a.stats['links.requests.refused{reason=deadline}'], 3)
  assert.equal(a.timers.size, 1)
  assert.equal(a.links.describe()[0].pending, 1)
  await link.send(deadline(9_000, 4_900), 'request t #1')
  await a.links.close(new Error())
  assert.equal(a.timers.size, 0)
})

for (const times of [
  [1_000, 3_000],
  [3_000, 1_000],
])
  test(`refuses the requests of two backlogs before their deadlines of ${times.join(' and ')} ms`, async () => {
    const { link, run, hold } = await accepted()
    for (const [index, topic] of ['t', 'u'].entries()) {
      hold(topic, { concurrency: 1 })
      await link.send(`message ${topic}`, deadline(times[index], 0), `request ${topic} #${times[index]}`)
    }
    await run(999)
    assert.deepEqual(link.numbersOf('failure'), [1_000])
    await run(2_000)
    assert.deepEqual(link.numbersOf('failure'), [1_000, 3_000])
  })

test('subtracts the time that a request has spent in the sockets', async () => {
  const { a, link, run } = await accepted()
  a.subscribe('t', () => undefined)
  await link.send(deadline(100, 0))
  await run(601)
  await link.send(
    deadline(600, 0),
    'request t #1',
    'request u #2',
    'message t',
    deadline(601, 0),
    'request t #3',
  )
  assert.equal(link.take(), 'failure full #1, failure no-subscriber #2, response #3')
  assert.equal(a.stats['links.messages.received'], 1)
  await link.send(deadline(1, 0), 'deadline #1 =x', 'request t #4')
  await run(400)
  await link.send(deadline(500, 0), 'request t #5')
  assert.equal(link.take(), 'response #4, response #5')
})

/** Has started a call every `stepMs`, and still has `waiting` ones. */
async function standing(stepsMs: number[], waiting: number) {
  const scene = await accepted()
  const { link, run, world } = scene
  const { finish, calls } = scene.hold('t', { concurrency: 1 })
  await run(100)
  await link.send(...requests(1 + stepsMs.length + waiting))
  for (const ms of stepsMs) {
    await run(ms)
    await finish()
  }
  const offer = async (ms: number, topic = 't') => {
    link.take()
    await link.send(deadline(ms, world.now), `request ${topic} #${ms}`)
    return link.take()
  }
  return { ...scene, finish, calls, offer }
}

const steps = (count: number, ms: number): number[] => Array(count).fill(ms)

for (const [name, stepsMs, waiting, timeMs, isRefused] of [
  ['needs 85% of its time', steps(16, 20), 16, 400, false],
  ['needs more', steps(16, 20), 16, 399, true],
  ['meets a backlog that has stood for half of its time', steps(16, 20), 40, 640, true],
  ['meets a younger one', steps(16, 20), 40, 641, false],
  ['comes before 16 calls are measured', steps(15, 20), 16, 20, false],
  ['comes before 200 ms are measured', steps(19, 10), 40, 100, false],
  ['comes after that', steps(20, 10), 40, 100, true],
  ['follows one slow call', [...steps(15, 20), 500], 10, 400, false],
] as const)
  test(`${isRefused ? 'refuses' : 'admits'} a request that ${name}`, async () => {
    const { offer } = await standing([...stepsMs], waiting)
    assert.deepEqual(await offer(timeMs), isRefused ? `failure full #${timeMs}, throttle t #64` : '')
  })

test('expects slow calls for a second after a refusal', async () => {
  const { link, run, offer } = await standing(
    steps(8, 0).flatMap(() => [10, 30]),
    16,
  )
  // The mean is 20 ms, and a slow call takes about 55 ms.
  await offer(100)
  await run(1_000)
  assert.match(await offer(435), /^failure/)
  assert.equal(await offer(445), '')
  await link.send('cancel #445')
  await run(1_500)
  assert.equal(await offer(401), '')
})

for (const [pauseMs, timeMs, failures] of [
  [0, 224, [40, 224]],
  [0, 226, [40]],
  [1_100, 224, [40]],
] as const)
  test(`refuses ${failures.length - 1} requests of ${timeMs} ms behind a call of 100 ms, ${pauseMs} ms after an overloaded backlog`, async () => {
    const { link, run, offer, finish } = await standing([100, 100], 1)
    await offer(40)
    await run(100)
    await finish()
    await finish()
    await run(pauseMs)
    await run(100)
    await link.send('message t')
    await offer(timeMs)
    await run(100)
    await finish()
    assert.deepEqual(link.numbersOf('failure'), failures)
  })

test('does not judge the backlog of a topic by the overload of another', async () => {
  const { link, run, offer, finish, hold } = await standing([100, 100], 1)
  const other = hold('u', { concurrency: 1 })
  await offer(40)
  await run(100)
  await finish()
  await finish()
  await run(100)
  await link.send('message u')
  await offer(224, 'u')
  await run(100)
  await other.finish()
  assert.deepEqual(link.numbersOf('failure'), [40])
  assert.equal(other.calls.length, 2)
})

test('drops a cancelled request from its backlog at once, and answers no cancelled one', async () => {
  const { a, link, hold } = await accepted()
  const { calls, finish } = hold('t', { concurrency: 1 })
  await link.send(...requests(2))
  await link.send('cancel #2', 'cancel #1', 'cancel #9')
  assert.equal(link.take(), 'throttle t, resume t')
  await finish()
  assert.equal(link.take(), '')
  assert.equal(calls.length, 1)
  assert.equal(a.stats['links.requests.refused{reason=deadline}'] ?? 0, 0)
})

test('fails the requests of a saturated topic after 1.5 s, and keeps its messages', async () => {
  const { a, link, run, hold } = await accepted(SMALL)
  const { calls, finish } = hold('t')
  await link.send(sized('message t', 10_000 - 641), 'request t #1', 'message t')
  await run(1_499)
  link.take()
  await run(1)
  assert.equal(link.take(), 'failure full #1, saturated t, throttle t #64')
  await finish()
  assert.equal(link.take(), 'resume t')
  assert.equal(calls.length, 2)
  assert.equal(a.stats['links.requests.refused{reason=stalled}'], 1)
})

test('runs one handler of each topic while a sender is at its limit, and continues at the next tick', async () => {
  const { link, run, hold } = await accepted(SMALL)
  const [large, small] = [hold('u'), hold('t')]
  await link.send(sized('message u', 20_000 - 2 * 641), ...requests(3))
  assert.equal(small.calls.length, 1)
  await run(1_000)
  await large.finish()
  await run(500)
  assert.equal(small.calls.length, 3)
  assert.equal(link.count('failure'), 0)
})

test('does the same for the senders that hold much while half of the memory is used', async () => {
  const { link, dial, hold } = await accepted({ memoryLimitBytes: MiB })
  const { calls } = hold('t')
  hold('u')
  await (await dial('c')).send(...inFragments('message u', MiB / 2))
  await link.send(...requests(4).map((one) => sized(one, 30_000)))
  assert.equal(calls.length, 3)
})

test('reports gaps in their place in a backlog, and adjacent ones once', async () => {
  const { a, link, hold } = await accepted(SMALL)
  const { finish } = hold('t', { concurrency: 1 })
  a.record('t')
  await link.send(
    'message t =1',
    'gap t',
    'message t =2',
    sized('message t', 65_000),
    'gap t',
    'message t =3',
    'gap',
  )
  assert.deepEqual(a.log.splice(0), ['1', 'lost', 'lost'])
  await finish()
  await finish()
  assert.deepEqual(a.log, ['2', 'lost', '3', 'lost'])
  assert.equal(a.stats['links.refused'], 1)
})

test('reports a gap without a topic again behind each backlog of its sender', async () => {
  const { a, link, hold } = await accepted()
  const held = ['t', 'u'].map((topic) => hold(topic, { concurrency: 1 }))
  a.onLost = () => a.log.push('lost')
  await link.send('message t', 'message t', 'message u', 'message u', 'gap')
  assert.deepEqual(a.log.splice(0), ['lost'])
  for (const { finish } of held) {
    await finish()
    assert.deepEqual(a.log.splice(0), ['lost'])
  }
})

test('reports a message without memory before the next one, whose subscription the listener can change', async () => {
  const { a, link } = await accepted(SMALL)
  const first = a.record('t')
  await link.send(
    ...inFragments('message u', 70_000),
    ...inFragments('gap t', 70_000),
    ...inFragments('request u #1', 70_000),
  )
  assert.deepEqual(a.log, [])
  assert.equal(link.take(), 'failure no-subscriber #1')
  await link.send(sized('message t', 65_000))
  assert.deepEqual(a.log, ['lost'])
  a.onLost = first.close
  await link.send(sized('message t', 65_000), 'message t =next')
  assert.deepEqual(a.log, ['lost'])
  assert.equal(link.take(), '')
})

test('starts no handler after 10 ms of a turn, and then shares the time among topics', async () => {
  const { a, link } = await accepted()
  const order: string[] = []
  for (const topic of ['t', 'u'])
    a.subscribe(topic, () => {
      order.push(topic)
      a.busyMs += 2.5
    })
  await link.send(...requests(8), ...requests(4, 9, 'u'))
  assert.equal(order.join(''), 'ttttttuuttuu')
})

test('gives another sender its turn after 256 calls that take no time', async () => {
  const { a, link, dial } = await accepted()
  const order: string[] = []
  const other = await dial('c')
  a.subscribe('t', ({ source }) => {
    if (order.push(source) === 1) a.busyMs += 10
  })
  void link.send(...requests(300))
  await other.send('message t')
  assert.equal(order.indexOf('c'), 257)
})

test('admits senders in turns at a concurrency, and reports each unfinished call once at the end', async () => {
  const { a, link, dial, hold } = await accepted()
  const { calls, finish } = hold('t', { concurrency: 1 })
  const other = await dial('c')
  await link.send(...requests(5), 'gap t', 'cancel #5')
  await other.send(...requests(2))
  for (let i = 0; i < 3; i++) await finish()
  for (let i = 0; i < 2; i++) a.links.receiver.inbox.cut()
  assert.equal(calls.map(({ source }) => source).join(''), 'bbcb')
  assert.equal(a.failures.length, 3)
  a.links.stopCalls(new Error())
  await finish()
  assert.equal(calls.length, 4)
  assert.equal(a.links.receiver.inbox.isIdle, true)
})

const QUEUEING = { concurrency: 1, [OWN_QUEUE]: true }

test('keeps the calls for a handler with its own queue, unless another subscription needs a message', async () => {
  const { a, link, hold } = await accepted()
  const { calls, finish } = hold('t', QUEUEING)
  await link.send('message t', 'message t')
  assert.equal(calls.length, 1)
  await finish()
  a.record('t')
  await link.send('request t #1')
  assert.equal(calls.length, 2)
  await link.send('message t =x', 'request t #2')
  assert.equal(calls.length, 4)
  assert.deepEqual(a.log, ['x'])
  hold('t', { concurrency: 1 })
  await link.send('message t =y', 'message t =z')
  assert.deepEqual(a.log, ['x', 'y'])
})

for (const [options, hasOther, expected] of [
  [QUEUEING, false, 'threw'],
  [QUEUEING, true, ''],
  [{ concurrency: 1 }, false, 'no-subscriber'],
] as const)
  test(`fails the waiting requests of a closed subscription with "${expected}"`, async () => {
    const { link, run, hold } = await accepted()
    const { close } = hold('t', options)
    hold('u', options)
    if (hasOther) hold('t')
    await link.send(...requests(2), ...requests(2, 3, 'u'))
    close()
    await run()
    assert.deepEqual(
      link.frames.flatMap(({ name, topic }) => (name === 'failure' ? topic : [])).join(),
      expected,
    )
  })

test('frees the call of a closed subscription when it is collected, and still reports its topic as cut', async () => {
  const collectors: (() => void)[] = []
  const { world, a, link, hold } = await accepted({ whenCollected: (_call, run) => collectors.push(run) })
  const { close, finish } = hold('t')
  await link.send(...requests(3), 'cancel #2')
  assert.equal(a.links.describe()[0].pending, 3)
  close()
  await link.send('cancel #3')
  assert.equal(a.links.describe()[0].pending, 1)
  assert.equal(a.stats['links.held.bytes'], 3 * 641)
  await finish()
  for (const collect of collectors) collect()
  a.links.receiver.inbox.cut()
  assert.equal(a.stats['links.held.bytes'], 0)
  assert.equal(a.failures.length, 1)
  await assert.rejects(world.outcome(a.links.ending.handled(), 20), /not settled/)
})

test('reports an AbortError unless its request was aborted, and any other error always', async () => {
  const { world, a, link, run } = await accepted()
  a.subscribe('t', (message) =>
    world.sleep(1).then(() => Promise.reject(new DOMException('', message.text()))),
  )
  await link.send(
    'request t #1 =AbortError',
    'request t #2 =AbortError',
    'request t #3 =DataError',
    'cancel #2',
    'cancel #3',
  )
  await run(1)
  assert.deepEqual(link.numbersOf('failure'), [1])
  assert.equal(a.failures.length, 2)
})

test('limits running handlers by the mean of their responses, which fades while none finishes', async () => {
  const { link, run, hold } = await accepted(SMALL)
  const { calls, finish } = hold('t')
  await link.send(...requests(2))
  for (const bytes of [15_000, 5_000]) await finish(Buffer.alloc(bytes - 10))
  await link.send(...requests(20, 3))
  const running = []
  for (const ms of [0, 500, 500]) {
    await run(ms)
    running.push(calls.length - 2)
  }
  assert.deepEqual(running, [4, 4, 13])
})

/** The budget is 1 MiB, and a large response has filled the window of `b`. */
async function unread() {
  const scene = await accepted({ memoryLimitBytes: MiB })
  const { a, link } = scene
  a.subscribe('fill', () => Buffer.alloc(MiB - 100))
  link.isPaused = true
  await link.send('request fill #99')
  const answer = async (to: Remote, count: number) => {
    const held = numbers(count).map((topic) => scene.hold(topic))
    await to.send(...numbers(count).map((topic) => `request ${topic} #${topic}`))
    for (const { finish, close } of held) {
      await finish(Buffer.alloc(60_000))
      close()
    }
  }
  return { ...scene, answer, dropped: () => a.stats['links.responses.dropped'] ?? 0 }
}

test('runs no request while the responses of its topic or link wait, but still its messages', async () => {
  const { a, link, answer } = await unread()
  a.subscribe('t', (message) => {
    a.log.push(message.text())
    return Buffer.alloc(40_000)
  })
  a.record('u')
  await link.send(
    'request t #11 =1',
    'request t #12 =2',
    'message t =3',
    'request t #13 =waits',
    'request u #14 =4',
  )
  await answer(link, 3)
  await link.send('request u #15 =waits')
  assert.deepEqual(a.log, ['1', '2', '3', '4'])
  assert.ok(a.stats['links.queued.bytes'] > 260_000)
  await link.confirm()
  assert.equal(a.log.length, 6)
})

test('keeps only the oldest responses of a caller that has read nothing for 1.5 s', async () => {
  const { link, run, timeUntil, answer, dropped } = await unread()
  await answer(link, 8)
  await run(1_000)
  await link.confirm(1)
  assert.equal(await timeUntil(() => dropped() > 0), 1_500)
  await link.resume()
  assert.equal(link.take('failure'), 'failure dropped #6, failure dropped #7')
})

for (const [ms, expected] of [
  [99, 0],
  [101, 7],
])
  test(`drops ${expected} responses that were not read for ${ms} ms, when another caller needs the memory`, async () => {
    const { a, link, run, dial, answer, dropped } = await unread()
    await run(200)
    await answer(link, 13)
    await run(200)
    await link.confirm(1)
    await run(ms)
    await answer(await dial('c'), 1)
    assert.deepEqual(dropped(), expected)
    await link.close()
    assert.equal(a.stats['links.queued.bytes'], 0)
  })

test('drops none for another caller while there is memory', async () => {
  const { link, run, dial, answer, dropped } = await unread()
  await answer(link, 8)
  await run(200)
  await answer(await dial('c'), 1)
  assert.equal(dropped(), 0)
})

test('closes a link whose control frames pile up', async () => {
  const { a, link } = await unread()
  await link.send(...requests(1_000))
  assert.equal(link.isClosed, false)
  await link.send(...requests(200))
  assert.equal(link.isClosed, true)
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('derives each limit from a small budget, and reports the fullest account', () => {
  const { a } = new Script({ memoryLimitBytes: 1_280 })
  const { memory } = a.links
  const accounts = [memory.queued, memory.responses, memory.held, memory.backlog, memory.unread]
  assert.deepEqual(
    accounts.map(({ maxBytes }) => maxBytes),
    [640, 960, 1_024, 640, 320],
  )
  assert.equal(memory.maxIteratorBytes, 160)
  assert.equal(memory.requestBacklogBytes, 10)
  assert.deepEqual(memory.maxHeldBytes, { sender: 1_024, reserve: 80 })
  assert.deepEqual(memory.maxQueuedBytes, { topic: 320, peer: 480 })
  assert.deepEqual(memory.maxRunningBytes, { topic: 160, sender: 320 })
  assert.deepEqual(memory.maxUnsentBytes, { topic: 80, link: 320 })
  for (const account of accounts) account.bytes = 80
  assert.deepEqual(
    ['memory.used.bytes', 'queued.bytes', 'memory.utilization'].map((name) => a.stats[`links.${name}`]),
    [400, 160, 0.3125],
  )
  memory.unread.bytes = 320
  assert.equal(memory.unread.isFull, true)
  assert.equal(memory.held.isFull, false)
  memory.unread.bytes = 960
  assert.equal(memory.held.isFull, true)
  assert.equal(memory.utilization, 1)
})

test('keeps a reserve for senders that hold little', () => {
  const { a } = new Script()
  const { memory } = a.links
  assert.deepEqual(
    [1, 2].map((bytes) => memory.canHold(128 * MiB - 1, bytes)),
    [true, false],
  )
  for (const [account, full] of [
    [memory.held, 512 * MiB],
    [memory.backlog, 1_024 * MiB],
  ] as const) {
    account.bytes = full + 64 * MiB - 1
    assert.deepEqual(
      [65_535, 65_536].map((held) => memory.canHold(held, 1)),
      [true, false],
    )
    account.bytes += 1
    assert.equal(memory.canHold(0, 1), false)
    account.bytes = 0
  }
})

test('grants what it refuses, and reports the refusal behind the backlog of its own topic only', async () => {
  const { a, link, hold } = await accepted(SMALL)
  const { finish } = hold('t', { concurrency: 1 })
  await link.send('message t', 'message t', 'gap u')
  link.take()
  await link.send(sized('message t', 65_000))
  assert.equal(link.take(), 'throttle t #65064')
  assert.deepEqual(a.log, ['lost'])
  await finish()
  await link.send('message t', 'gap u')
  await finish()
  assert.equal(a.log.length, 3)
})

test('counts waiting calls toward the memory, and measures their wait', async () => {
  const { a, link, run, hold } = await accepted()
  const { finish } = hold('t', { concurrency: 1 })
  await run(100)
  await link.send(...requests(3))
  assert.equal(a.stats['links.held.bytes'], 3 * 641)
  await run(30)
  await finish()
  assert.equal(a.stats['links.held.bytes'], 2 * 641)
  assert.equal(a.stats['links.handler.wait.ms.max'], 30)
})

test('gives the reserve only to a sender whose running and waiting calls are small', async () => {
  const { a, link, hold } = await accepted()
  hold('t', { concurrency: 1 })
  a.links.memory.held.bytes = a.links.memory.held.maxBytes
  await link.send(...requests(3).map((one) => sized(one, 30_000)))
  assert.deepEqual(link.numbersOf('failure'), [3])
})

test('starts the next call at a concurrency without a turn of the event loop', async () => {
  const { a, link, hold } = await accepted()
  const { calls, finish } = hold('t', { concurrency: 1 })
  await link.send(...requests(2))
  a.block()
  await finish()
  assert.equal(calls.length, 2)
})

test('starts the calls of all waiting senders when the limit is gone, before a later one', async () => {
  const { a, link, run, dial, hold } = await accepted()
  const { close } = hold('t', { concurrency: 1 })
  a.record('t')
  const others = [await dial('c'), await dial('d'), await dial('e')]
  for (const [index, one] of [link, others[0], others[1]].entries()) await one.send(`message t =${index}`)
  others[2].write(encodeFrame(FRAME.message, 0, 't', '3'))
  close()
  await run()
  assert.deepEqual(a.log, ['0', '1', '2', '3'])
})

test('passes a message on at once beside a handler with its own queue, also behind requests', async () => {
  const { a, link, hold } = await accepted()
  const { finish } = hold('t', QUEUEING)
  a.record('t')
  await link.send(...requests(3))
  await finish()
  await link.send('message t =1')
  await link.send('message t =2')
  assert.deepEqual(a.log, ['1', '2'])
  assert.equal(link.count('throttle'), 2)
})

test('starts each backlog without the estimates of the last one', async () => {
  const { link, offer } = await standing(steps(16, 20), 0)
  await link.send('message t')
  assert.equal(await offer(30), '')
})

test('refuses a request that has expired behind a synchronous call, and then one that is at risk', async () => {
  const { a, link, run } = await accepted()
  a.subscribe('t', () => {
    a.busyMs += 100
  })
  await run(1_000)
  await link.send(
    deadline(1, 0),
    'message t',
    'message t',
    ...[224, 324, 325].flatMap((ms) => [deadline(ms, 0), `request t #${ms}`]),
  )
  assert.deepEqual(link.numbersOf('failure'), [224, 324])
  assert.deepEqual(link.numbersOf('response'), [325])
})

test('refuses requests whose deadlines are within 5 ms together', async () => {
  const { link, timeUntil, hold } = await accepted()
  hold('t', { concurrency: 1 })
  await link.send('message t', deadline(125, 0), 'request t #1', deadline(120, 0), 'request t #2')
  assert.equal(await timeUntil(() => link.count('failure') > 0), 100)
  assert.equal(link.count('failure'), 2)
})

test('counts a message with two handlers as running until both have finished', async () => {
  const { a, link, run, hold } = await accepted()
  const [one, two, three] = [hold('t'), hold('t'), hold('t')]
  await link.send('message t')
  assert.equal(a.links.describe()[0].pending, 0)
  const handled = watch(a.links.ending.handled())
  one.close()
  two.close()
  for (const [{ finish }, left] of [
    [three, 2],
    [one, 1],
    [two, 0],
  ] as const) {
    assert.equal(handled.state, 'pending')
    await finish()
    await run(5)
    assert.deepEqual(a.stats['links.held.bytes'], left * 641)
  }
  await link.send('complete')
  await link.close()
  await run(500)
  assert.equal(handled.state, 'resolved')
  assert.equal(a.links.isActive, false)
})

test('takes a handler that closes its own subscription out of the limit of its topic', async () => {
  const { a, link } = await accepted(SMALL)
  const first = a.subscribe('t', (): unknown => {
    first.close()
    return never()
  })
  a.record('t')
  await link.send(sized('request t #1', 10_000), 'message t =next')
  assert.deepEqual(a.log, ['next'])
})

test('keeps less for a caller that is stalled, or has never read', async () => {
  const { link, run, dial, answer, dropped } = await unread()
  const silent = await dial('c', 8, [])
  await silent.send(hello(), 'request fill #99')
  await answer(silent, 8)
  assert.equal(dropped(), 1)
  await silent.close()
  await answer(link, 1)
  await run(1_500)
  await answer(link, 7)
  assert.equal(dropped(), 2)
})

test('measures how long a caller has not read from the moment when much waits for it', async () => {
  const { link, run, dial, answer, dropped } = await unread()
  await answer(link, 2)
  await link.resume()
  await link.confirm()
  link.isPaused = true
  await link.send('request fill #99')
  await answer(link, 1)
  await run(200)
  const other = await dial('c')
  await answer(link, 1)
  await run(60)
  await answer(link, 12)
  await answer(other, 1)
  assert.equal(dropped(), 0)
  await run(60)
  await answer(other, 1)
  assert.equal(dropped(), 7)
})

test('frees a response that was sent in part when its link ends', async () => {
  const { a, link } = await accepted()
  a.subscribe('t', () => Buffer.alloc(2 * MiB))
  link.isPaused = true
  await link.send('request t #1')
  await link.close()
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('sends no throttle for a backlog that has ended before it could', async () => {
  const { link, hold } = await unread()
  const { finish } = hold('t', { concurrency: 1 })
  await link.send('message t', 'message t')
  await finish()
  link.take()
  await link.confirm()
  assert.equal(link.take(), '')
})

test('warns of at most 100 stuck topics', async () => {
  const { a, link, run, hold } = await accepted()
  for (const topic of numbers(101)) hold(topic, { concurrency: 1 })
  await link.send(...numbers(101).flatMap((topic) => [`message ${topic}`, `message ${topic}`]))
  await run(31_000)
  assert.equal(a.stuck.length, 100)
})

test('expects a call to take at most half of the time of a request', async () => {
  const { link, run, offer, finish } = await standing([300], 0)
  await link.send('message t', 'message t')
  await run(400)
  await offer(20)
  await run(20)
  await finish()
  await finish()
  // The next backlog inherits the mean of 210 ms.
  for (const [timeMs, waitMs] of [
    [200, 74],
    [202, 76],
  ]) {
    await offer(timeMs)
    await run(waitMs)
    await finish()
  }
  assert.deepEqual(link.numbersOf('failure'), [20, 202])
})

test('counts unread control frames toward the memory', async () => {
  const { a, link } = await unread()
  await link.send(...requests(10))
  assert.ok(a.stats['links.queued.bytes'] >= 10 * 320)
  await link.confirm()
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('keeps the order of a backlog when a call ends beside other busy topics', async () => {
  const { link, hold } = await accepted(SMALL)
  const { calls, finish } = hold('t')
  hold('u')
  await link.send('message u', 'message t =0', sized('message t', 10_000), 'message t =2')
  await finish()
  await link.send('message t =3')
  assert.equal(calls.length, 2)
  await finish()
  assert.deepEqual(
    calls.slice(2).map((one) => one.text()),
    ['2', '3'],
  )
})

test('reports no cut for a call of a closed subscription that has finished before it is collected', async () => {
  const collectors: (() => void)[] = []
  const { a, link, hold } = await accepted({ whenCollected: (_call, run) => collectors.push(run) })
  const { close, finish } = hold('t')
  hold('u')
  await link.send('message t', 'message u')
  close()
  await finish()
  collectors[0]()
  a.links.receiver.inbox.cut()
  assert.deepEqual(
    a.failures.map(([topic]) => topic),
    ['u'],
  )
})

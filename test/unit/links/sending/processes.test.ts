/** How a sender follows the processes of a shared member. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LinkWorld } from '../../../support/link-world.ts'
import { numbers } from '../scene.ts'
import { type Acceptor, hello, linked, processes, Script } from '../scripted.ts'

/** `taken()` returns the new frames of each of the processes. */
function share(fields: Partial<Acceptor> = {}) {
  const script = new Script()
  const b = Object.assign(script.b, { processes: [1, 2] }, fields)
  const taken = () => b.processes.map((id) => b.linkTo(id).take())
  const relist = (by: number, ...ids: number[]) => {
    b.processes = ids
    return b.linkTo(by).send(processes(...ids))
  }
  const publishTo = (process: number) => {
    void script.a.links.sender.publish('t', `for ${process}`, 'b', { process })
    return script.run()
  }
  const keyed = async () => {
    for (const key of numbers(12)) await script.request('t', { key })
  }
  return { ...script, taken, relist, publishTo, keyed }
}

test('holds its first frames for a second while a process is blocked', async () => {
  const { b, run, publish, request, states, taken, publishTo } = share({ blocked: [2] })
  await publish('t')
  await publishTo(1)
  await request()
  await request()
  await run(999)
  assert.deepEqual(taken(), ['', ''])
  assert.equal(states(), 'open,connecting')
  await run(1)
  assert.deepEqual(taken(), ['message t, message t =for 1, request t, request t', ''])
  await b.linkTo(2).send(hello({ process: 2 }), 'subscribe t', 'topics', 'overdue')
  assert.deepEqual(taken(), ['', 'message t'])
  assert.deepEqual(
    b.dials.map(({ process }) => process),
    [0, 1, 2],
  )
})

test('does not hold them for a process that cannot be reached', async () => {
  const { b, request, taken } = share({ blocked: [2] })
  await request()
  await b.linkTo(2).close()
  assert.deepEqual(taken(), ['request t', ''])
})

for (const end of ['failure', 'shutdown'])
  test(`releases the held frames at a ${end}`, async () => {
    const { a, b, run, publish } = share({ blocked: [1, 2] })
    await publish('t')
    await run(2_000)
    if (end === 'failure') b.list('failed')
    else await a.links.close(new Error())
    assert.equal(a.stats['links.queued.bytes'], 0)
  })

test('passes a gap from before the first contact to all processes', async () => {
  const { b, run, publish, taken } = share()
  b.list('failed')
  await publish('t')
  b.list('alive')
  await run()
  assert.deepEqual(taken(), ['gap', 'gap'])
})

test('counts an inherited loss until the heirs have confirmed it', async () => {
  const { world, a, b, run } = share({ isPaused: true })
  a.links.sender.reportLoss(world.alive)
  await run(100)
  for (const id of [1, 2]) await b.linkTo(id).resume()
  await run(1_000)
  assert.deepEqual(
    [500, 1_001].map((time) => a.links.ending.mayLackSince(time)),
    [true, false],
  )
})

for (const by of ['a list', 'its own link'])
  test(`gives the queued messages for all to a new process that it learns of by ${by}`, async () => {
    const { b, publish, request, dial, taken, relist, publishTo } = share({ processes: [1] })
    await publish('t')
    await b.linkTo(1).send('throttle t')
    await publish('t', 'all')
    await publishTo(1)
    await request()
    b.processes = [1, 2]
    await (by === 'a list' ? relist(1, 1, 2) : dial('b', 2))
    await dial('b', 2)
    assert.deepEqual(taken(), ['message t', 'message t =all'])
    assert.equal(b.dials.length, 3)
  })

for (const by of ['a list', 'its own link'])
  test(`gives keys to a process that it learns of by ${by} only when that has sent its topics`, async () => {
    const { b, request, dial, relist, keyed } = share({ processes: [1], blocked: [2] })
    await request()
    b.processes = [1, 2]
    await (by === 'a list' ? relist(1, 1, 2) : dial('b', 2))
    await b.linkTo(1).close()
    await keyed()
    assert.equal(b.linkTo(1).count('request'), 12)
    await b.linkTo(2).send(hello({ process: 2 }), 'subscribe t', 'topics')
    await keyed()
    assert.ok(b.linkTo(2).count('request') > 0)
  })

test('takes no caller for a new process if the member is not shared', async () => {
  const { b, dial } = await linked()
  await dial('b', 8)
  assert.equal(b.dials.length, 1)
})

for (const [name, expected, prepare] of [
  ['no message', '', () => undefined],
  ['a confirmed message', '', ({ publish }) => publish('t')],
  ['a skipped message', 'gap', ({ publish }) => publish('other')],
  [
    'an unconfirmed message',
    'gap',
    ({ b, publish }) => {
      b.linkTo(2).isPaused = true
      return publish('t')
    },
  ],
  [
    'a queued message',
    'gap',
    ({ b, publish }) =>
      b
        .linkTo(2)
        .send('throttle t')
        .then(() => publish('t')),
  ],
] satisfies [string, string, (scene: ReturnType<typeof share>) => unknown][])
  test(`sends "${expected}" to a new process that is overdue after ${name}`, async () => {
    const scene = share()
    await scene.request()
    await prepare(scene)
    await scene.run(1_000)
    await scene.relist(1, 1, 2, 3)
    const link = scene.b.linkTo(3)
    assert.equal(link.take(), '')
    await link.send('overdue')
    assert.deepEqual(link.take(), expected)
  })

test('believes only a process itself that it has left, and tells it of its gap when it returns', async () => {
  const { a, b, run, publish, request, taken, relist } = share()
  await publish('t')
  const old = b.linkTo(2)
  await relist(1, 1)
  await relist(2)
  await old.send('throttle t')
  await publish('t', 'queued')
  await relist(2, 1)
  await publish('t', 'missed')
  assert.equal((await request('t', { process: 2 })).state, 'not-alive')
  await old.send('resume t')
  await publish('t', 'missed')
  await run(1_000)
  assert.equal(old.take(), 'message t, message t =queued, complete')
  assert.equal(old.isClosed, true)
  assert.equal(b.dials.length, 3)
  assert.equal(a.links.ending.mayLackSince(0), false)
  await relist(1, 1, 2)
  assert.equal(taken()[1], 'gap')
})

test('drops the queue of a process whose link breaks after it has left, without a probe', async () => {
  const { a, b, run, publish, request, relist } = share({ processes: [1] })
  await publish('t')
  await b.link.send('throttle t')
  const reply = await request()
  await relist(1, 2)
  await b.linkTo(1).close()
  await run(3_000)
  assert.equal(reply.state, 'unreachable')
  assert.deepEqual(a.probed, [])
  assert.equal(b.dials.length, 3)
  assert.equal(a.links.ending.mayLackSince(0), false)
  b.list('failed')
  for (const ms of [0, 61_000]) {
    await run(ms)
    assert.equal(a.links.ending.mayLackSince(0), false)
  }
})

test('dials a process that is addressed before it is listed, and gives up on one that does not exist', async () => {
  const { b, run, request, states, taken, publishTo } = share()
  await request()
  taken()
  b.processes = [1, 2, 3]
  await publishTo(3)
  await publishTo(9)
  assert.deepEqual(taken(), ['', '', 'message t =for 3'])
  assert.equal((await request('t', { process: 8 })).state, 'not-alive')
  await run(3_000)
  assert.equal(states(), 'open,open,open')
})

test('keeps the frames for a listed process that is not attached, and dials it at the next list', async () => {
  const { b, request, taken, relist, publishTo } = share()
  await request()
  taken()
  b.detached = [2]
  await b.linkTo(2).send('retire')
  await publishTo(2)
  await request('t', { process: 2 })
  b.detached = []
  await relist(1, 1, 2)
  assert.deepEqual(taken(), ['', 'message t =for 2, request t'])
})

test('readdresses its frames when the member is no longer shared', async () => {
  const { b, request, publishTo } = share({ processes: [1] })
  await request()
  b.processes = [0]
  void publishTo(7)
  await request('t', { process: 7 })
  assert.equal(b.linkTo(0).take(), 'message t =for 7, request t')
})

test('asks a process that takes requests, and prefers one that it can reach', async () => {
  const { b, publish, request, taken } = share({ processes: [1, 2, 3] })
  await publish('t')
  taken()
  await b.linkTo(1).send('subscribe t #1')
  await b.linkTo(2).close()
  for (let i = 0; i < 2; i++) await request()
  assert.deepEqual(taken(), ['', '', 'request t, request t'])
})

for (const [mark, expected] of [
  ['', 2],
  [' =1', 1],
] as const)
  test(`sends ${expected} of 2 requests to the process that has said "subscribed u${mark}"`, async () => {
    const { b, publish, request, dial } = share()
    await publish('t')
    await dial('b', 2, [hello(), `subscribed u #2${mark}`])
    await request('u')
    await request('u')
    assert.deepEqual(b.linkTo(2).count('request'), expected)
  })

test('sends a named message to all processes only if none has its topic', async () => {
  const { publish, taken } = share({ topicsOf: { 1: ['u'] } })
  for (const topic of ['t', 'u', 'v']) await publish(topic, '', 'b')
  assert.deepEqual(taken(), ['message u, message v', 'message t, message v'])
})

test('keeps the links of a share when another process takes over', async () => {
  const { a, b, run, request } = share()
  await request()
  a.links.onMemberRestarted('b', 2)
  await run()
  assert.equal(b.dials.length, 3)
})

test('remembers the last 64 processes that are gone', async () => {
  const { b, run, publish, request, relist } = share({ processes: [100] })
  await request()
  for (let id = 1; id <= 65; id++) {
    await relist(100, 100, id)
    await relist(id, 100)
  }
  await publish('t')
  await run(1_500)
  await relist(100, 100, 1, 2)
  assert.deepEqual(
    [1, 2].map((id) => b.linkTo(id).take()),
    ['', 'gap'],
  )
})

test('lists its link to itself only as the process of a share', async () => {
  for (const options of [{}, { share: 'web' }]) {
    const world = new LinkWorld()
    const a = world.add('a', options)
    a.record('t')
    await world.outcome(a.request('a', 't'))
    assert.equal(a.links.describe().length, 'share' in options ? 2 : 0)
  }
})

test('asks the member anew when its last known process is gone, and passes on the gap', async () => {
  const { b, run, publish } = share({ processes: [1] })
  await publish('t')
  const first = b.link
  b.processes = [1, 2]
  await first.send(processes(1, 2))
  await b.linkTo(2).send(processes(1))
  b.linkTo(2).isPaused = true
  b.processes = [0]
  b.answer = 'reset'
  await publish('t')
  await first.send(processes(2))
  b.answer = 'hello'
  await run(3_000)
  assert.equal(b.linkTo(0).take(), 'gap')
})

test('closes the idle links of a share although a process that has left has missed messages', async () => {
  const { b, run, publish, relist } = share()
  await publish('t')
  await relist(2, 1)
  await publish('t')
  await run(301_000)
  assert.equal(b.linkTo(1).isClosed, true)
})

test('keeps the latest loss of any process in the mark of a failed member', async () => {
  const { a, b, run, publish } = share()
  await publish('t')
  await b.linkTo(1).confirm()
  b.list('failed')
  await run(61_000)
  assert.equal(a.links.ending.mayLackSince(0), true)
})

test('dials a process at once that has called while the first frames are held', async () => {
  const { b, run, publish, dial } = share({ blocked: [1, 2] })
  await publish('t')
  b.processes = [1, 2, 3]
  await dial('b', 3)
  await run(1_000)
  assert.equal(b.linkTo(3).take(), 'message t')
})

test('sends a process that an address has only guessed no other request', async () => {
  const { b, request, publishTo } = share({ processes: [1] })
  await request()
  await b.link.send('unsubscribe t')
  b.answer = 'silence'
  await publishTo(9)
  await request()
  assert.equal(b.linkTo(1).count('request'), 2)
})

test('tells a process that appears after all of a message that was addressed to it', async () => {
  const { b, request, publishTo, relist } = share({ processes: [1] })
  await request()
  await publishTo(2)
  await relist(1, 1, 2)
  assert.equal(b.linkTo(2).take(), 'gap')
})

test('keeps the keys of a process with an open link that another one does not list', async () => {
  const { b, keyed, relist } = share()
  await keyed()
  const count = b.linkTo(2).count('request')
  await relist(1, 1)
  await keyed()
  assert.equal(b.linkTo(2).count('request'), 2 * count)
})

for (const [frames, expected] of [
  [['subscribe t', 'topics'], 'pending'],
  [['topics'], 'unreachable'],
] as const)
  test(`finds a key ${expected} that has waited for "${frames}", and sends other requests anyway`, async () => {
    const { b, run, request } = share({ blocked: [2], topics: [] })
    const all = [await request('t', { key: 'k' }), await request()]
    await run(1_000)
    await b.linkTo(2).send(hello({ process: 2 }), ...frames)
    assert.deepEqual(
      all.map(({ state }) => state),
      [expected, 'pending'],
    )
  })

test('sends a keyed request to a member that is not shared, whatever its topics', async () => {
  const { a, b, request } = new Script()
  void a.publish('t')
  await request('u', { key: 'k' })
  assert.equal(b.link.count('request'), 1)
})

/** `subscribers()`, and when its changes are reported. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { numbers } from '../scene.ts'
import { hello, processes, Script } from '../scripted.ts'

function scene() {
  const listener = { isOn: true, topics: [] as string[] }
  const script = new Script({
    hasSubscribersListener: () => listener.isOn,
    subscribersChanged: (topic) => listener.topics.push(topic),
  })
  const ask = (topic = 't', key = '') =>
    script.a.links.subscribers.list(topic, { key, members: () => script.world.alive })
  /** Asks with a filter that selects one member. */
  const askFor = (member: string) =>
    script.a.links.subscribers.list('t', {
      key: member,
      members: () => script.world.alive.filter(({ name }) => name === member),
    })
  /** The subscribers, and after a question mark the unreachable members. */
  const list = async (topic?: string, key?: string) => {
    const result = await script.world.outcome(ask(topic, key))
    if (result instanceof Error) return result.name
    return [
      ...result.map(({ name, process }) => name + process),
      ...result.unreachable.map((name) => `?${name}`),
    ].join()
  }
  const events = async (ms = 0) => {
    await script.run(ms)
    return listener.topics.splice(0).sort().join()
  }
  return { ...script, listener, ask, askFor, list, events }
}

test('reports one change once, and only for topics that were asked for', async () => {
  const { world, a, b, list, events } = scene()
  assert.equal(await list(), 'b7')
  assert.equal(await list('u'), '')
  assert.equal(await list(''), 'InvalidArgument')
  assert.equal(world.now, 0)
  await b.link.send('unsubscribe t', 'subscribe other')
  assert.deepEqual([await events(), await events(30_000)], ['t', ''])
  await b.link.send('subscribe t', 'subscribe u')
  assert.equal(await events(), 't,u')
  assert.equal(await list(), 'b7')
  assert.equal(await events(), '')
  await b.link.send('unsubscribe t', 'subscribe t')
  assert.equal(await events(), '')
  b.list('left')
  a.record('t')
  assert.equal(await events(), 't,u')
})

test('lists its own subscription without a link, and reports a change that a second call has already returned', async () => {
  const { world, a, b, list, events, ask } = scene()
  b.list('left')
  world.list('a', 'alive')
  assert.equal(await list(), '')
  const subscription = a.record('t')
  const during = ask()
  subscription.close()
  assert.deepEqual(await during, [{ name: 'a', process: a.id }])
  assert.equal(await events(), 't')
  assert.equal(a.links.receiver.isActive, false)
})

test('waits 2 s for the topics of a member, once in each of its lives', async () => {
  const { world, b, run, publish, list, events } = scene()
  await publish('t', '', 'unknown')
  await run(120)
  b.answer = 'greeting'
  assert.equal(await list(), '?b')
  assert.equal(await list(), '?b')
  assert.equal(world.now, 2_120)
  b.list('failed')
  b.list('alive')
  assert.equal(await list(), '?b')
  assert.equal(world.now, 4_120)
  await events()
  await b.link.send(hello())
  await b.link.resume()
  assert.equal(await events(), 't')
  assert.equal(await list(), 'b7')
})

test('does not wait longer for a member that joins during the call', async () => {
  const { world, b, member, list } = scene()
  b.answer = 'greeting'
  world.schedule.at(1_000, () => {
    member('c').answer = 'greeting'
  })
  assert.equal(await list(), '?b,?c')
  assert.equal(world.now, 2_000)
})

test('lists unreachable subscribers last without waiting, and the processes of a share by ID', async () => {
  const { world, a, b, member, list, events } = scene()
  member('c').processes = [5, 3, 4]
  member('d').answer = 'reset'
  assert.equal(await list(), 'b7,c3,c4,c5,?d')
  assert.equal(world.now, 0)
  await b.link.close()
  assert.equal(await events(), 't')
  assert.equal(await list(), 'c3,c4,c5,b7,?b,?d')
  assert.equal(await events(50), 't')
  b.answer = 'reset'
  a.links.onMemberRestarted('b', 8)
  assert.equal(await list(), 'c3,c4,c5,?b,?d')
})

test('loads the topics on a link that has not needed them', async () => {
  const { world, b, request, list } = scene()
  b.topics = numbers(300)
  await request()
  assert.equal(await list('5'), 'b7')
  assert.equal(world.now, 0)
})

test('reports a topic from the opposite link, and its end', async () => {
  const { b, dial, list, events } = scene()
  await list('u')
  await dial('b', 7, [hello(), 'subscribed u #2'])
  assert.equal(await events(), 'u')
  await b.link.send('topics #2')
  assert.equal(await events(), 'u')
})

test('reports to a new listener at the next tick what it has not asked for since', async () => {
  const { b, list, events, listener } = scene()
  listener.isOn = false
  await list()
  await list('u')
  await b.link.send('unsubscribe t', 'subscribe u')
  await list('u')
  assert.equal(await events(1_000), '')
  listener.isOn = true
  assert.equal(await events(500), 't')
})

test('checks its links every 10 s while there is a listener', async () => {
  const { b, run, timeUntil, list } = scene()
  await list()
  await run(5_000)
  const syncs = b.link.count('sync')
  assert.equal(await timeUntil(() => b.link.count('sync') > syncs), 8_000)
})

test('reports a topic at the next refresh once it has more than 16 filters', async () => {
  const { list, events } = scene()
  for (const key of numbers(16)) await list('t', key)
  assert.equal(await events(10_000), '')
  await list('t', 'more')
  assert.deepEqual([await events(9_999), await events(1), await events(10_000)], ['', 't', ''])
})

test('evicts the topic that was not asked for longest', async () => {
  const { a, b, ask, events } = scene()
  b.list('left')
  for (const topic of [...numbers(10_000), '0', 'more']) void ask(topic)
  a.record('0')
  a.record('1')
  assert.equal(await events(), '1')
})

for (const end of ['stopCalls', 'close'] as const)
  test(`rejects pending calls at ${end}(), and reports nothing more`, async () => {
    const { world, a, b, member, request, dial, list, ask, events } = scene()
    await list()
    member('c').answer = 'greeting'
    const [reply, inbound] = [await request(), await dial()]
    await events()
    const [pending, reason] = [Promise.allSettled([ask(), ask('u')]), new RangeError()]
    void a.links[end](reason)
    assert.deepEqual(await world.outcome(pending, 0), Array(2).fill({ status: 'rejected', reason }))
    b.list('left')
    assert.equal(await events(3_000), '')
    assert.equal(reply.state, 'RangeError')
    assert.equal(inbound.isClosed, true)
    b.list('alive')
    assert.equal(await events(), '')
    assert.equal((await dial()).isClosed, true)
  })

test('forgets the topics of a process when a link reaches its successor', async () => {
  const { b, request, list } = scene()
  await request()
  b.topics = numbers(300)
  b.hello = { process: 8 }
  await b.link.close()
  await request()
  assert.equal(await list(), '')
})

test('reports at once a restart, and a process that leaves its share', async () => {
  const { a, b, member, list, events } = scene()
  const c = member('c')
  c.processes = [1, 2]
  await list()
  await c.linkTo(2).send(processes(1))
  assert.equal(await events(), 't')
  await b.link.close()
  b.answer = 'silence'
  await events()
  a.links.onMemberRestarted('b', 8)
  assert.equal(await events(), 't')
})

test('reads the members once for all topics of a filter, and not for other topics or without a listener', async (t) => {
  const { world, a, b, run, publish, listener } = scene()
  const members = t.mock.fn(() => world.alive)
  await publish('t')
  for (const topic of ['t', 'u']) await a.links.subscribers.list(topic, { key: '', members })
  await a.links.subscribers.list('v', { key: 'other', members: () => world.alive })
  await b.link.send('subscribe v', 'subscribe w')
  await b.link.send('subscribe u', 'unsubscribe t')
  listener.isOn = false
  b.list('alive')
  await run(1_000)
  assert.equal(members.mock.callCount(), 3)
})

test('reports to a later listener although it has had no link so far', async () => {
  const { b, run, list, events, listener } = scene()
  b.list('left')
  listener.isOn = false
  await list()
  b.list('alive')
  await run(2_000)
  listener.isOn = true
  assert.match(await events(500), /^t/)
})

for (const [first, second] of ['bc', 'cb'])
  test(`reports a change for the filter of ${second}, which was asked for after that of ${first}`, async () => {
    const { world, b, member, events, askFor } = scene()
    const members = { b, c: member('c') }
    for (const name of [first, second]) await world.outcome(askFor(name))
    assert.equal(await events(), '')
    await members[second as keyof typeof members].link.send('unsubscribe t')
    assert.equal(await events(), 't')
  })

for (const blocked of [1, 2])
  test(`waits for the blocked process ${blocked} of a share, and lists its member as unreachable`, async () => {
    const { world, b, list } = scene()
    b.processes = [1, 2]
    b.blocked = [blocked]
    assert.equal(await list(), `b${3 - blocked},?b`)
    assert.equal(world.now, 2_000)
  })

for (const [early, late] of ['bc', 'cb'])
  test(`waits for the topics of ${late}, although ${early} has had its 2 s`, async () => {
    const { world, b, member, list, askFor } = scene()
    b.answer = member('c').answer = 'greeting'
    await world.outcome(askFor(early))
    assert.equal(await list(), '?b,?c')
    assert.equal(world.now, 4_000)
  })

test('resolves a call whose members have answered, while an earlier call still waits', async () => {
  const { world, b, member, askFor } = scene()
  b.answer = 'greeting'
  member('c')
  void askFor('b')
  assert.deepEqual(await world.outcome(askFor('c')), [{ name: 'c', process: 7 }])
  assert.equal(world.now, 0)
})

/** Presence as an application uses it, in virtual time. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type Presence, type PresenceChange, presence } from 'folkmoot/presence'
import { type Simulation, simulate } from 'folkmoot/simulator'
import { z } from 'zod'
import { IS_FULL_MATRIX } from '../../support/scale.ts'

const TOPIC = 'folkmoot.presence/online'
const INVALID_ARGUMENT = { code: 'ERR_INVALID_ARGUMENT' }

async function start(t: TestContext, nodes: number) {
  const sim = await simulate({ nodes })
  t.after(() => sim.end())
  return { sim, clusters: sim.nodes.map(({ cluster }) => cluster) }
}

async function opened(t: TestContext, nodes: number) {
  const { sim, clusters } = await start(t, nodes)
  const all = await sim.settled(Promise.all(clusters.map((cluster) => presence(cluster, 'online'))))
  await sim.advance(100)
  return { sim, clusters, all }
}

function changesOf(online: Presence): PresenceChange[] {
  const changes: PresenceChange[] = []
  online.on('change', (change) => changes.push(change))
  return changes
}

const valuesOf = (online: Presence, key: string) => online.get(key).map(({ value }) => value)

async function metric(sim: Simulation, cluster: Cluster, name: string, reason?: string): Promise<number> {
  const found = (await sim.settled(cluster.metrics())).find((one) => one.name === `folkmoot.presence.${name}`)
  if (found === undefined || found.type === 'histogram') return 0
  return (
    found.values.find(({ labels }) => labels.presence === 'online' && labels.reason === reason)?.value ?? 0
  )
}

test('lists the entries of all processes, and routes a request to the holder', async (t) => {
  const { sim, clusters, all } = await opened(t, 3)
  clusters[1].subscribe('command', () => 'done')
  const older = all[0].add('phone', 'old socket')
  await sim.advance(25)
  all[1].add('phone', 'new socket')
  await sim.advance(25)
  assert.deepEqual(valuesOf(all[2], 'phone'), ['old socket', 'new socket'])
  const { remove } = older
  remove()
  await sim.advance(25)
  const [entry] = all[2].get('phone')
  const { name } = clusters[1].localMember()
  const expected = { key: 'phone', value: 'new socket', name, process: clusters[1].processId }
  assert.deepEqual(entry, { ...expected, since: entry.since })
  assert.ok(Math.abs(Date.now() - 50 - entry.since) < 2)
  assert.deepEqual(
    [all[2].size, all[2].count('phone'), all[2].count('x'), ...all[2].keys()],
    [1, 1, 0, 'phone'],
  )
  assert.equal((await sim.settled(clusters[2].request(entry, 'command'))).text(), 'done')
})

test('reports an update as one change that keeps the place, and an equal value not at all', async (t) => {
  const { sim, all } = await opened(t, 2)
  const [ann] = ['ann', 'bob'].map((user) => all[0].add('room', user))
  await sim.advance(25)
  const [before] = all[1].get('room')
  const changes = all.map(changesOf)
  for (const value of ['ann, away', 'ann, away']) {
    ann.update(value)
    await sim.advance(25)
  }
  const change = { key: 'room', added: [{ ...before, value: 'ann, away' }], removed: [before] }
  assert.deepEqual(changes, [[change], [change]])
  assert.deepEqual(valuesOf(all[1], 'room'), ['ann, away', 'bob'])
})

test('ignores a handle after its removal, also when its slot is reused', async (t) => {
  const { sim, all } = await opened(t, 2)
  const old = all[0].add('key', 'old')
  old.remove()
  all[0].add('key', 'new')
  old.update('ghost')
  old.remove()
  await sim.advance(25)
  for (const online of all) assert.deepEqual(valuesOf(online, 'key'), ['new'])
})

test('copies and freezes values, and takes any string as a key', async (t) => {
  const { sim, all } = await opened(t, 2)
  const keys = ['', '__proto__', 'a\n\nb', '\ud800"😀']
  const value = { list: ['a\n'] }
  for (const key of keys) all[0].add(key, value)
  value.list.push('later')
  await sim.advance(25)
  for (const online of all) {
    for (const key of keys) assert.deepEqual(valuesOf(online, key), [{ list: ['a\n'] }])
    const [entry] = online.get('').splice(0)
    assert.throws(() => Object.assign(entry, { key: 'x' }), TypeError)
    assert.throws(() => (entry.value as typeof value).list.push('x'), TypeError)
    assert.equal(online.get('').length, 1)
  }
})

test('gives all listeners one order when a listener makes changes, and survives one that throws', async (t) => {
  const { sim, all } = await opened(t, 2)
  const handle = all[0].add('key', 1)
  all[0].once('change', () => handle.update(3))
  const changes = changesOf(all[0])
  handle.update(2)
  assert.deepEqual(
    changes.map(({ added }) => added[0].value),
    [2, 3],
  )
  all[1].once('change', () => assert.fail('a bug of the application'))
  all[0].add('other', 4)
  await assert.rejects(sim.advance(25), /a bug of the application/)
  assert.deepEqual([valuesOf(all[1], 'key'), valuesOf(all[1], 'other')], [[3], [4]])
})

test('rejects invalid arguments and values with typed errors, and changes nothing', async (t) => {
  const { sim, clusters, all } = await opened(t, 1)
  const open = presence as (...args: unknown[]) => Promise<unknown>
  const options = [null, { tag: {} }, { tags: 'web' }, { schema: {} }, { schema: null }, { signal: 1 }]
  const calls = [
    [{}, 'a'],
    ...['', 'a b', 'a,b', 'a'.repeat(201), 7, 'online'].map((name) => [clusters[0], name]),
    ...options.map((one) => [clusters[0], 'a', one]),
  ]
  for (const args of calls)
    await assert.rejects(sim.settled(open(...args)), INVALID_ARGUMENT, JSON.stringify(args.slice(1)))
  const handle = all[0].add('key', 'x'.repeat(16 * 1024 - 8))
  const deep = JSON.parse(`${'['.repeat(65)}${']'.repeat(65)}`)
  for (const write of [handle.update, (value: unknown) => all[0].add('key', value)]) {
    for (const value of [undefined, Number.NaN, new Map(), new Uint8Array(1), { a: 1n }])
      assert.throws(() => write(value), INVALID_ARGUMENT)
    assert.throws(() => write('é'.repeat(8 * 1024)), { code: 'ERR_MESSAGE_TOO_LARGE' })
    assert.throws(() => write(deep), { code: 'ERR_INVALID_PAYLOAD' })
  }
  assert.throws(() => all[0].add(7 as unknown as string, null), INVALID_ARGUMENT)
  assert.equal(all[0].size, 1)
  all[0].close()
  handle.update(1)
  assert.equal(all[0].size, 0)
  assert.throws(() => all[0].add('key', null), INVALID_ARGUMENT)
  await sim.settled(clusters[0].shutdown())
  assert.throws(() => all[0].add('key', null), { code: 'ERR_CLUSTER_CLOSED' })
})

for (const [limit, count, value] of [
  [1_000_000, 1_000_000, 0],
  [128 * 2 ** 20, 8_192, 'x'.repeat(16 * 1024 - 6)],
] as const) {
  test(`refuses an entry beyond ${count} of their size, until one is removed`, async (t) => {
    const [online] = (await opened(t, 1)).all
    const first = online.add('k', value)
    for (let i = 1; i < count; i++) online.add('k', value)
    assert.throws(() => online.add('k', value), { code: 'ERR_PRESENCE_FULL', limit })
    first.remove()
    online.add('k', value)
    assert.equal(online.size, count)
  })
}

test('validates values by a schema at the writer and at each reader', async (t) => {
  const { sim, clusters } = await start(t, 2)
  const schema = z.object({ user: z.string(), status: z.string().default('online') })
  const strict = await sim.settled(presence(clusters[0], 'online', { schema }))
  const lax = await sim.settled(presence(clusters[1], 'online'))
  assert.throws(() => strict.add('room', { user: 7 as unknown as string }), { code: 'ERR_INVALID_PAYLOAD' })
  const invalid: unknown[] = []
  strict.on('invalid', ({ key, name, issues }) => invalid.push([key, name, issues[0].path]))
  const handle = lax.add('room', { user: 'ann' })
  await sim.advance(25)
  assert.equal(strict.get('room')[0].value.status, 'online')
  handle.update({ user: 7 })
  await sim.advance(25)
  assert.deepEqual([strict.size, invalid], [0, [['room', sim.nodes[1].name, ['user']]]])
  assert.equal(await metric(sim, clusters[0], 'dropped', 'invalid'), 1)
  const slow = await sim.settled(
    presence(clusters[0], 'slow', { schema: z.string().refine(async () => true) }),
  )
  assert.throws(() => slow.add('room', 'ann'), /must not be asynchronous/)
})

test('follows only members with the tags, and does not wait for members without presence', async (t) => {
  const { sim, clusters } = await start(t, 4)
  const tags = { role: 'web' }
  for (const cluster of clusters.slice(0, 3)) await sim.settled(cluster.setTags(tags))
  await sim.advance('2s')
  for (const i of [1, 3]) (await sim.settled(presence(clusters[i], 'online', { tags }))).add('key', i)
  const online = await sim.settled(presence(clusters[0], 'online', { tags }), 50)
  assert.deepEqual([valuesOf(online, 'key'), online.unreachable], [[1], []])
  await sim.settled(clusters[3].setTags(tags))
  await sim.settled(clusters[1].setTags({}))
  await sim.until(() => valuesOf(online, 'key').join() === '3', '1s')
})

test('resolves with all entries however long they take, and names a member that it gave up on', async (t) => {
  const { sim, clusters } = await start(t, 3)
  const [large, blocked] = await sim.settled(
    Promise.all(clusters.slice(0, 2).map((c) => presence(c, 'online'))),
  )
  for (let i = 0; i < 20_000; i++) large.add(`key ${i % 100}`, i)
  blocked.add('blocked', null)
  sim.nodes[1].block()
  sim.weather = { delay: [200, 200] }
  const controller = new AbortController()
  setTimeout(() => controller.abort(), 3_000)
  const aborted = presence(clusters[2], 'online', { signal: controller.signal })
  await assert.rejects(sim.settled(aborted, 3_100), { name: 'AbortError' })
  const online = await sim.settled(presence(clusters[2], 'online'))
  assert.deepEqual([online.size, online.unreachable], [20_000, [sim.nodes[1].name]])
  sim.nodes[1].unblock()
  await sim.until(() => online.count('blocked') === 1 && online.unreachable.length === 0, '10s')
})

test('hides the entries of a blocked process after 25 to 30 s, while that process keeps its list', async (t) => {
  const { sim, clusters, all } = await opened(t, 2)
  for (const online of all) online.add('key', null)
  await sim.advance('3s')
  const changes = changesOf(all[0])
  sim.nodes[0].block()
  assert.ok((await sim.until(() => all[1].size === 1, '30s')) > 25_000)
  assert.deepEqual(all[1].unreachable, [sim.nodes[0].name])
  await sim.advance('2m')
  sim.nodes[0].unblock()
  await sim.until(() => all[1].size === 2, '1s')
  await sim.advance('10s')
  assert.deepEqual(changes, [])
  const names = ['entries', 'entries.own', 'peers', 'unreachable', 'timeouts', 'loads']
  const values = []
  for (const name of names) values.push(await metric(sim, clusters[1], name))
  assert.deepEqual(values, [2, 1, 1, 0, 1, 2])
})

test('repeats only the missing pages after broken links', async (t) => {
  const { sim, clusters, all } = await opened(t, 2)
  let losses = 0
  clusters[1].on('messages-lost', () => losses++)
  sim.weather = { breaks: 0.1 }
  for (let i = 0; i < 200; i++) {
    all[0].add('key', i)
    await sim.advance(20)
  }
  sim.weather = {}
  await sim.until(() => all[1].size === 200, '6s')
  assert.ok(losses > 0)
  assert.equal(await metric(sim, clusters[1], 'loads'), 1)
})

test('queues nothing for a blocked reader, which later gets only the newest values', async (t) => {
  const { sim, clusters, all } = await opened(t, 2)
  const handle = all[0].add('key', 0)
  const changes = changesOf(all[1])
  sim.nodes[1].block()
  for (let i = 1; i <= 300; i++) {
    handle.update([i, 'x'.repeat(10_000)])
    await sim.advance(20)
  }
  handle.update('last')
  assert.ok(clusters[0].links().every(({ queuedBytes }) => queuedBytes === 0))
  sim.nodes[1].unblock()
  await sim.until(() => valuesOf(all[1], 'key')[0] === 'last', 100)
  assert.ok(changes.length < 20, `${changes.length} changes`)
})

test('does not delay a drain', async (t) => {
  const durations: number[] = []
  for (const hasPresence of [false, true]) {
    const { sim, clusters } = await start(t, 3)
    const all = hasPresence ? await sim.settled(Promise.all(clusters.map((c) => presence(c, 'online')))) : []
    setInterval(() => all.map((online) => online.add('key', null)), 50)
    await sim.advance('1s')
    const startedAt = sim.now
    assert.equal((await sim.settled(clusters[0].drain())).how, 'done')
    durations.push(sim.now - startedAt)
    assert.ok(all[1]?.get('key').every(({ name }) => name !== sim.nodes[0].name) ?? true)
    await sim.end()
  }
  assert.ok(durations[1] < durations[0] + 250, `${durations}`)
})

test('removes the entries of a closed presence, also if it is reopened at once', async (t) => {
  const { sim, clusters, all } = await opened(t, 2)
  for (const value of [1, 2, 3]) all[0].add('key', value)
  await sim.advance(25)
  all[0].close()
  const again = await sim.settled(presence(clusters[0], 'online'))
  again.add('key', 4)
  await sim.until(() => valuesOf(all[1], 'key').join() === '4', 100)
  again.close()
  await sim.until(() => all[1].size === 0, 100)
  assert.equal(clusters[0].listenerCount('subscribers-changed'), 0)
  assert.equal(await metric(sim, clusters[1], 'peers'), 0)
})

test('keeps many presences of one process apart', async (t) => {
  const { sim, clusters } = await start(t, 2)
  const names = Array.from({ length: 12 }, (_, i) => `list-${i}`)
  const open = (cluster: Cluster) => sim.settled(Promise.all(names.map((name) => presence(cluster, name))))
  for (const [i, online] of (await open(clusters[0])).entries()) online.add('key', names[i])
  assert.deepEqual(
    (await open(clusters[1])).flatMap((online) => valuesOf(online, 'key')),
    names,
  )
  assert.equal(clusters[0].listenerCount('messages-lost'), 1)
})

test('finds the entry of a member that has just opened the name', async (t) => {
  const { sim, clusters } = await opened(t, 2)
  sim.weather = { delay: [1, 20] }
  for (let i = 0; i < 10; i++) {
    const opening = presence(clusters[0], `room-${i}`).then((first) => {
      first.add('ann', null)
      return presence(clusters[1], `room-${i}`)
    })
    assert.equal((await sim.settled(opening)).size, 1)
  }
})

test('dates an entry by the clock of its process, after one of a fast clock', async (t) => {
  const { sim, all } = await opened(t, 3)
  sim.nodes[1].jumpClock(3_600_000)
  for (const i of [1, 0]) {
    const { cluster, name } = sim.nodes[i]
    cluster.subscribe('add', () => void all[i].add('key', Date.now()))
    await sim.settled(sim.nodes[2].cluster.request(name, 'add'))
    await sim.advance(100)
  }
  for (const online of all) {
    const [fast, right] = online.get('key')
    assert.deepEqual([fast.since, right.since], [fast.value, right.value])
    assert.ok(fast.since > right.since + 3_500_000)
  }
})

test('sends no more bytes while idle for 100 names than for one', async (t) => {
  const { sim, clusters } = await opened(t, 3)
  const sent = () => clusters[0].links().reduce((sum, { sentBytes }) => sum + sentBytes, 0)
  const idleBytes = async () => {
    await sim.advance('12s')
    const before = sent()
    await sim.advance('20s')
    return sent() - before
  }
  const one = await idleBytes()
  const open = async (cluster: Cluster, i: number) => (await presence(cluster, `room-${i}`)).add('key', i)
  await sim.settled(Promise.all(clusters.flatMap((c) => Array.from({ length: 99 }, (_, i) => open(c, i)))))
  const many = await idleBytes()
  assert.ok(many < 1.2 * one, `${many} bytes instead of ${one}`)
})

test('drops malformed pages and polls, and keeps working', async (t) => {
  const { sim, clusters } = await start(t, 2)
  const [reader, peer] = clusters
  let polls = 0
  peer.subscribe(TOPIC, () => (++polls === 1 ? '[7,1,2]\n[0,5,"key",1]' : 'nonsense'))
  const online = await sim.settled(presence(reader, 'online'))
  const lines = [
    ...['', '{', '{}', '-1', '0.5', '1000000', '[1]', '[1,5,"key"]', '[1,5,7,1]', '["1",5,"key",1]'],
    ...['[1,-5,"key",1]', '[1,1e300,"key",1]', '[1,"5","key",1]', `[1,5,"key","${'x'.repeat(17_000)}"]`],
    Array(1_000).fill('1').join('\n'),
  ]
  const pages = [
    ...lines.map((line) => `[7,2,2]\n0\n${line}`),
    'null',
    '[7]',
    '0'.repeat(2 ** 20),
    Uint8Array.of(255),
  ]
  for (const page of pages) await sim.settled(peer.publish(TOPIC, page, { name: sim.nodes[0].name }))
  for (const poll of ['', 'null', '[0,0,1000001]'])
    await sim.settled(peer.request(sim.nodes[0].name, TOPIC, poll))
  assert.equal(await metric(sim, reader, 'dropped', 'malformed'), pages.length + 3)
  assert.deepEqual(valuesOf(online, 'key'), [1])
  await sim.settled(
    peer.publish(TOPIC, `[7,2,2]\n[1,9,"key",2]\n[2,0,"key",${'['.repeat(8e3)}${']'.repeat(8e3)}]`),
  )
  await sim.until(() => valuesOf(online, 'key').join() === '1,2', 100)
  await sim.until(() => online.size === 0, '31s')
  assert.ok(polls < 20, `${polls} polls`)
})

// It moves that much through the simulated network, which takes several seconds.
if (IS_FULL_MATRIX)
  test('keeps at most 256 MiB for one process', async (t) => {
    const { sim, clusters } = await start(t, 2)
    const [pageEntries, pages] = [30, 560]
    const value = 'x'.repeat(16_300)
    let number = 0
    clusters[1].subscribe(TOPIC, () => {
      if (number === pages) return ''
      const lines = Array.from(
        { length: pageEntries },
        (_, i) => `[${number * pageEntries + i},1,"k","${value}"]`,
      )
      return [`[7,${++number},${number === pages ? 2 : 1}]`, ...lines].join('\n')
    })
    // The schema spares the test that much memory.
    const online = await sim.settled(
      presence(clusters[0], 'online', { schema: z.string().transform(() => 0) }),
    )
    assert.equal(Math.round((online.size * (value.length + 16)) / 2 ** 20), 256)
    assert.equal(await metric(sim, clusters[0], 'dropped', 'full'), pageEntries * pages - online.size)
  })

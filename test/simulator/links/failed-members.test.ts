/** Failed members cost nothing, and one that returns is told of exactly its gap. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster, PublishOptions } from 'folkmoot'
import { presence } from 'folkmoot/presence'
import { type Duration, simulate } from 'folkmoot/simulator'
import { Mirror } from '../../../src/cluster/members/mirror.ts'
import { Destination } from '../../../src/links/sending/destination.ts'

const WEB = { role: 'web' }

test('no call and no timer of a publisher visits its failed members', async (t) => {
  const sim = await simulate({ nodes: 2, options: { tags: WEB } })
  t.after(() => sim.end())
  const [a, b] = sim.nodes.map(({ cluster }) => cluster)
  let received = 0
  b.subscribe('news', () => void received++)
  const online = await sim.settled(presence(a, 'online'))
  a.on('owners-changed', () => undefined).on('subscribers-changed', () => undefined)
  const pods = await sim.start(8)
  await sim.advance('2s')
  await sim.settled(a.publish('news'))
  for (const pod of pods) pod.kill()
  await sim.until(() => a.members({ status: 'failed' }).length === pods.length)
  await sim.advance('70s')

  const lists = t.mock.method(Mirror.prototype, 'members').mock
  const rows = t.mock.method(Mirror.prototype, 'memberAt').mock
  const visits = (['publish', 'tick', 'wake', 'update'] as const).map(
    (method) => t.mock.method(Destination.prototype, method).mock,
  )
  for (const version of ['1', '2']) {
    await sim.settled(b.setTags({ ...WEB, version }))
    await sim.advance('1s')
    for (const filter of [undefined, { tags: WEB }, { ready: true }]) {
      await sim.settled(a.publish('news', '', filter))
      assert.equal((await sim.settled(a.subscribers('news', filter))).length, 1)
      assert.ok(a.owner('key', { tags: {}, ...filter }) && a.pick({ tags: {}, ...filter }))
    }
    online.add('room', version)
    await sim.settled(a.stats())
    await sim.advance('20s')
  }
  assert.equal(received, 7)
  const visited = visits.flatMap(({ calls }) => calls.map((call) => (call.this as Destination).name))
  assert.deepEqual([...new Set(visited)].sort(), ['n1', 'n2'])
  assert.deepEqual([...new Set(rows.calls.map(({ result }) => result?.name))].sort(), ['n1', 'n2'])
  assert.equal(lists.callCount(), 0)
})

interface Absence {
  /** Whether the publisher had a link to the subscriber. */
  isLinked: boolean
  /** The time between the failure and `during`, and again until the healing. */
  wait: Duration
  during(publisher: Cluster): unknown
}

/** Whether a subscriber that was listed as failed gets `messages-lost` after its return. */
async function isTold({ isLinked, wait, during }: Absence): Promise<boolean> {
  const sim = await simulate({ nodes: 3, options: { tags: WEB } })
  try {
    const [a, , c] = sim.nodes.map(({ cluster }) => cluster)
    c.subscribe('news', () => undefined)
    if (isLinked) await sim.settled(a.subscribers('news'))
    await sim.advance('5s')
    sim.partition([sim.nodes[2]])
    await sim.until(() => a.member('n3')?.status === 'failed')
    await sim.advance(wait)
    await sim.settled(Promise.resolve(during(a)))
    await sim.advance(wait)
    const sources: string[] = []
    c.on('messages-lost', ({ source }) => sources.push(source))
    sim.heal()
    await sim.until(() => sim.isOneView)
    await sim.advance('10s')
    return sources.includes('n1')
  } finally {
    await sim.end()
  }
}

const FILTERS: [PublishOptions | undefined, boolean][] = [
  [undefined, true],
  [{ tags: WEB }, true],
  [{ ready: true }, true],
  [{ status: 'alive', tags: WEB }, true],
  [{ name: 'n3' }, true],
  [{ name: 'n3', ready: true }, true],
  [{ tags: { role: 'db' } }, false],
  [{ name: 'n2', ready: false }, false],
  [{ status: 'left' }, false],
]

for (const isLinked of [true, false])
  for (const wait of ['2s', '90s'])
    test(`tells a member that returns of the messages for it, and of no others: linked ${isLinked}, ${wait}`, async () => {
      assert.equal(await isTold({ isLinked, wait, during: () => undefined }), false)
      for (const [filter, expected] of FILTERS) {
        const during = (publisher: Cluster) => publisher.publish('news', '', filter)
        assert.equal(await isTold({ isLinked, wait, during }), expected, JSON.stringify(filter))
      }
    })

test('remembers a missed message after thousands of other filters, and after a change of the filter object', async () => {
  for (const others of [0, 3_000]) {
    const during = async (publisher: Cluster) => {
      const tags = { ...WEB }
      await publisher.publish('news', '', { tags })
      tags.role = 'db'
      for (let i = 0; i < others; i++) await publisher.publish('news', '', { tags: { role: `other-${i}` } })
    }
    assert.ok(await isTold({ isLinked: false, wait: '1s', during }))
  }
})

async function linkedPair(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const [a, b, c] = sim.nodes.map(({ cluster }) => cluster)
  c.subscribe('news', () => undefined)
  await sim.settled(a.subscribers('news'))
  await sim.advance('5s')
  return { sim, a, b, c }
}

test('a long drain reports a message that was lost with a member that has failed minutes ago', async (t) => {
  const { sim, a } = await linkedPair(t)
  const until = new Promise((resolve) => setTimeout(resolve, 200_000))
  const drained = a.drain({ until, deadline: 600_000 })
  await sim.advance('3s')
  sim.partition([sim.nodes[2]])
  void a.publish('news')
  assert.equal((await sim.settled(drained)).how, 'undelivered')
})

test('a drain is done although the successor of a long-failed member is told of a gap', async (t) => {
  const { sim, a } = await linkedPair(t)
  sim.nodes[2].kill()
  await sim.advance('2m')
  await sim.settled(a.publish('news'))
  const drained = a.drain({ until: new Promise((resolve) => setTimeout(resolve, 10_000)) })
  await sim.nodes[2].restart()
  assert.equal((await sim.settled(drained)).how, 'done')
})

test('a request that takes longer than the idle time of its link gets its response', async (t) => {
  const { sim, a, b } = await linkedPair(t)
  b.subscribe('slow', () => new Promise((resolve) => setTimeout(resolve, 400_000, 'done')))
  const reply = await sim.settled(a.request('n2', 'slow', '', { timeout: 500_000 }), '10m')
  assert.equal(reply.text(), 'done')
})

test('a filter opens no link to a new member that it does not match, however often the list has changed', async (t) => {
  const { sim, a, b } = await linkedPair(t)
  for (let version = 0; version < 12; version++) {
    await sim.settled(b.setTags({ ...WEB, version: String(version) }))
    await sim.advance('1s')
    await sim.settled(a.publish('news', '', { tags: WEB }))
  }
  await sim.start(1)
  await sim.advance('3s')
  assert.ok(!a.links().some(({ member }) => member === 'n4'))
})

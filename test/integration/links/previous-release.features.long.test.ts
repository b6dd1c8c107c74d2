/** A member of this build and one of the previous release use every feature of links with each other. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import * as current from 'folkmoot'
import * as currentPresence from 'folkmoot/presence'
import { eventually } from '../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import { PATIENT } from './members.ts'

const KEY = Buffer.alloc(32, 7).toString('base64')
const COUNT = 200
const numbers = Array.from({ length: COUNT }, (_, i) => i)

async function start(t: TestContext, name: 'new' | 'old') {
  const { Cluster }: typeof current = name === 'new' ? current : await import(releasedLibrary())
  const { presence }: typeof currentPresence =
    name === 'new' ? currentPresence : await import(new URL('presence.js', releasedLibrary()).href)
  const cluster = await Cluster.create({
    ...LOAD_TOLERANT,
    nodeName: name,
    bind: '127.0.0.1:0',
    encryptionKeys: [KEY],
    tags: { name, role: 'web' },
  })
  t.after(() => cluster.shutdown())
  const seen = { news: [] as unknown[], calls: [] as unknown[], lost: 0 }
  cluster.on('messages-lost', () => seen.lost++)
  const subscriptions = [
    cluster.subscribe('echo', (message) => message.text()),
    cluster.subscribe(`news for ${name}`, (message) => void seen.news.push(message.json())),
    cluster.subscribe('job', async (message) => ({ by: name, job: message.json() }), { concurrency: 2 }),
    cluster.subscribe('parts', async function* () {
      for (const i of numbers) yield `${i} ${'한'.repeat(2_000)}`
    }),
    cluster.subscribe('call', async (message) => {
      await new Promise(setImmediate)
      seen.calls.push(message.json())
    }),
  ]
  await Promise.all(subscriptions.map(({ ready }) => ready))
  return { name, cluster, seen, online: await presence(cluster, 'online') }
}

type Side = Awaited<ReturnType<typeof start>>

async function exchange(from: Side, to: Side): Promise<void> {
  const large = '가'.repeat(2 ** 19)
  assert.equal((await from.cluster.request(to.name, 'echo', large, PATIENT)).text(), large)

  for (const i of numbers) await from.cluster.publish(`news for ${to.name}`, { i })
  await eventually('all messages', () => to.seen.news.length === COUNT)
  assert.deepEqual(
    to.seen.news,
    numbers.map((i) => ({ i })),
  )

  const options = { ...PATIENT, tags: { name: to.name } }
  const replies = await Promise.all(numbers.map((i) => from.cluster.requestAny('job', { i }, options)))
  assert.deepEqual(
    replies.map((reply) => reply.json()),
    numbers.map((i) => ({ by: to.name, job: { i } })),
  )

  const parts: number[] = []
  for await (const part of await from.cluster.request(to.name, 'parts', '', { ...PATIENT, stream: true }))
    parts.push(Number.parseInt(part.text(), 10))
  assert.deepEqual(parts, numbers)

  from.online.add('room', { city: '서울' })
  await eventually('the entry', () => to.online.get('room').some(({ name }) => name === from.name))
}

for (const draining of ['new', 'old'] as const)
  test(`works with ${PREVIOUS_RELEASE} in both directions, and the ${draining} member drains without a loss`, {
    skip: withoutReleased,
  }, async (t) => {
    const sides = [await start(t, draining), await start(t, draining === 'new' ? 'old' : 'new')]
    const [leaving, staying] = sides
    await leaving.cluster.join([addressOf(staying.cluster)])
    for (const { cluster } of sides) await cluster.waitFor({ status: 'alive' }, 2)
    await exchange(leaving, staying)
    await exchange(staying, leaving)

    staying.seen.news.length = 0
    for (const i of numbers) await leaving.cluster.publish(`news for ${staying.name}`, { i })
    let isDrained = false
    let sent = 0
    const call = async () => {
      while (!isDrained) {
        const i = sent++
        await staying.cluster.requestOwner(`key ${i}`, 'call', { i }, { ...PATIENT, tags: { role: 'web' } })
      }
    }
    const callers = Promise.all([call(), call(), call(), call()])
    await eventually('calls at both members', () => sides.every(({ seen }) => seen.calls.length > 0))
    const drained = await leaving.cluster.drain()
    await leaving.cluster.shutdown()
    isDrained = true
    await callers

    assert.equal(drained.how, 'done')
    assert.equal(staying.seen.news.length, COUNT)
    const calls = sides.flatMap(({ seen }) => seen.calls.map((value) => JSON.stringify(value)))
    assert.deepEqual([calls.length, new Set(calls).size], [sent, sent])
    assert.deepEqual([leaving.seen.lost, staying.seen.lost], [0, 0])
    await eventually('only its own entry', () => staying.online.count('room') === 1)
  })

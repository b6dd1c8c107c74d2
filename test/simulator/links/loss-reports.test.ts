/** `messages-lost` comes when messages may be missing, and only then. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))

async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const [a, b, c] = sim.nodes.map(({ cluster }) => cluster)
  const log: string[] = []
  b.subscribe('news', (message) => log.push(message.text()))
  b.on('messages-lost', () => log.push('lost'))
  return { sim, log, a, b, c }
}

test('reports a publisher that is killed, but not one that shuts down', async (t) => {
  const { sim, log, a, c } = await scene(t)
  for (const one of [a, c]) await one.publish('news', 'hello')
  await sim.advance('1s')
  await sim.settled(c.shutdown())
  await sim.advance('30s')
  assert.deepEqual(log, ['hello', 'hello'])
  sim.nodes[0].kill()
  await sim.advance('30s')
  assert.deepEqual(log, ['hello', 'hello', 'lost'])
})

test('reports nothing for a late subscription to a topic that was not published lately', async (t) => {
  const { sim, log, a, b } = await scene(t)
  for (const topic of ['old', 'new']) {
    await a.publish(topic)
    await sim.advance('1m')
  }
  await a.publish('unrelated')
  sim.nodes[0].block()
  await sim.settled(b.subscribe('new', () => undefined).ready)
  sim.nodes[0].unblock()
  await sim.advance('10s')
  assert.deepEqual(log, [])
})

test('reports to a new member the messages that were published before their sender listed it', async (t) => {
  for (const isBusy of [false, true]) {
    const { sim, a } = await scene(t)
    await a.publish('news', 'before the join')
    await sim.advance('5s')
    sim.nodes[0].block()
    const [{ cluster }] = await sim.start(1)
    const log: string[] = []
    cluster.on('messages-lost', ({ source }) => log.push(source))
    await sim.until(() => cluster.connection === 'joined')
    await sim.settled(cluster.subscribe('news', (message) => log.push(message.text())).ready)
    assert.equal(a.memberCount, 3)
    if (isBusy) await a.publish('news', 'missed')
    sim.nodes[0].unblock()
    await sim.advance('1m')
    assert.deepEqual(log, isBusy ? ['n1'] : [])
    await sim.end()
  }
})

test('keeps sending in leave() while a slow subscriber makes progress', async (t) => {
  const { sim, log, a, b } = await scene(t)
  let handled = 0
  b.subscribe('jobs', () => sleep(1_000).then(() => handled++))
  for (let i = 0; i < 6_000; i++) void a.publish('jobs', 'x'.repeat(1_000))
  await sim.settled(a[Symbol.asyncDispose]())
  await sim.advance('10s')
  assert.deepEqual([handled, log], [6_000, []])
})

for (const how of ['undelivered', 'done'])
  test(`ends drain() with ${how} if a live subscriber ${how === 'done' ? 'accepts' : 'rejects'} TCP`, async (t) => {
    const { sim, log, a } = await scene(t)
    if (how === 'undelivered') sim.reject({ to: sim.nodes[1] })
    void a.publish('news', 'last words')
    const drained = await sim.settled(a.drain())
    assert.equal(drained.how, how)
    assert.equal(log.includes('last words'), how === 'done')
  })

test('says done in two members that drain while they publish to each other', async (t) => {
  for (const offsetMs of [0, 500, 1_000, 1_500, 2_000, 2_500]) {
    await t.test(`${offsetMs} ms apart`, async (t) => {
      const sim = await simulate({ nodes: 2 })
      t.after(() => sim.end())
      const clusters = sim.nodes.map(({ cluster }) => cluster)
      const lost: string[] = []
      for (const cluster of clusters) {
        cluster.subscribe('news', () => undefined)
        cluster.on('messages-lost', ({ source }) => lost.push(source))
        setInterval(() => cluster.publish('news').catch(() => undefined), 20)
      }
      await sim.advance('3s')
      const end = (index: number) => clusters[index].drain().finally(() => clusters[index].shutdown())
      const first = end(0)
      await sim.advance(offsetMs)
      const results = await sim.settled(Promise.all([first, end(1)]))
      assert.deepEqual([results.map(({ how }) => how), lost], [['done', 'done'], []])
    })
  }
})

for (const next of ['by name', 'as a request', 'to all subscribers'])
  test(`reports what a publisher has skipped after \`ready\` before its next message ${next}`, async (t) => {
    const { sim, log, a, b } = await scene(t)
    await a.publish('news', 'hello')
    await sim.advance('10s')
    // The subscription, and a second later the report that it is overdue, are this long in transit.
    sim.weather = { delay: [1_500, 1_500] }
    await sim.settled(b.subscribe('late', (message) => log.push(message.text())).ready)
    await a.publish('late', 'skipped')
    if (next === 'by name') await a.publish('late', 'next', { name: 'n2' })
    else if (next === 'as a request') a.request('n2', 'late', 'next').catch(() => undefined)
    else {
      await sim.advance(750)
      await a.publish('late', 'next')
    }
    sim.weather = {}
    await sim.advance('10s')
    assert.deepEqual(log.slice(0, 3), ['hello', 'lost', 'next'])
  })

test('reports nothing for a message by name that follows a skipped one before `ready`', async (t) => {
  const { sim, log, a, b } = await scene(t)
  await a.publish('news', 'hello')
  await sim.advance('10s')
  b.subscribe('late', (message) => log.push(message.text()))
  await a.publish('late', 'skipped')
  await a.publish('late', 'next', { name: 'n2' })
  await sim.advance('10s')
  assert.deepEqual(log, ['hello', 'next'])
})

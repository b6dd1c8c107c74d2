/** `shutdown()` without a leave, and disposal, right after other calls. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

async function scene(t: TestContext) {
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, warn: (line: string) => warnings.push(line), error() {} }
  const sim = await simulate({ nodes: 3, options: { logger } })
  t.after(() => sim.end())
  const [{ cluster }, ...others] = sim.nodes
  const received: string[] = []
  for (const { cluster, name } of others) cluster.subscribe('news', () => void received.push(name))
  /** Resolves with the time that the shutdown has taken. */
  const publishAndShutDown = async (): Promise<number> => {
    await sim.settled(cluster.publish('news', 'text'))
    const from = sim.now
    await sim.settled(cluster.shutdown())
    return sim.now - from
  }
  const discards = () => warnings.filter((line) => line.includes('discarded'))
  return { sim, cluster, others, received, discards, publishAndShutDown }
}

test('delivers the first message of a process to every subscriber', async (t) => {
  const { sim, received, discards, publishAndShutDown } = await scene(t)
  assert.ok((await publishAndShutDown()) < 100)
  await sim.advance('1s')
  assert.deepEqual(received.sort(), ['n2', 'n3'])
  assert.deepEqual(discards(), [])
})

test('waits a second for a stopped member, and names it', async (t) => {
  const { others, received, discards, publishAndShutDown } = await scene(t)
  others[0].pause()
  assert.equal(Math.round((await publishAndShutDown()) / 1_000), 1)
  assert.deepEqual(received, ['n3'])
  assert.match(discards().join(), /discarded messages that were queued for "n2"\. Call drain/)
})

test('delivers or reports the message to its own subscription', async (t) => {
  const { cluster, received, discards, publishAndShutDown } = await scene(t)
  cluster.subscribe('news', () => void received.push('n1'))
  assert.ok((await publishAndShutDown()) < 100)
  assert.notEqual(received.includes('n1'), discards().length > 0)
})

test('calls no handler while it waits', async (t) => {
  const { sim, cluster, others, publishAndShutDown } = await scene(t)
  let calls = 0
  cluster.subscribe('work', () => void calls++)
  await sim.settled(others[1].cluster.request('n1', 'work'))
  others[0].pause()
  setTimeout(() => others[1].cluster.request('n1', 'work').catch(() => undefined), 300)
  await publishAndShutDown()
  assert.equal(calls, 1)
})

for (const before of ['leave', 'drain'] as const)
  test(`disposal waits for a ${before} that has begun`, async (t) => {
    const { sim, cluster, others } = await scene(t)
    cluster.subscribe(
      'job',
      () => new Promise((resolve) => setTimeout(resolve, before === 'drain' ? 5_000 : 50, 'done')),
    )
    const job = others[0].cluster.request('n1', 'job', '', { timeout: 10_000 })
    await sim.advance(20)
    const ended = cluster[before]()
    await sim.settled(Promise.all([ended, cluster[Symbol.asyncDispose]()]))
    assert.equal((await sim.settled(job)).text(), 'done')
    assert.equal(others[0].cluster.member('n1')?.status, 'left')
  })

test('disposal waits for the last step of a drain, after its leave', async (t) => {
  const { sim, cluster, others } = await scene(t)
  others[0].cluster.subscribe('job', () => new Promise((resolve) => setTimeout(resolve, 8_000, 'done')))
  const job = cluster.request('n2', 'job', '', { timeout: 10_000 })
  const drained = cluster.drain()
  await sim.until(() => cluster.state === 'left')
  const [reply] = await sim.settled(Promise.all([job, drained, cluster[Symbol.asyncDispose]()]))
  assert.equal(reply.text(), 'done')
})

/** Long requests in the other processes of a share, while its host process hands the member over. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterOptions } from '../../../src/options/options.ts'
import { LinkWorld } from '../../support/link-world.ts'
import { KEY, NEW_KEY, tally, WITH_KEY } from './scene.ts'

const JOB_MS = 60_000

async function scene(options: ClusterOptions = {}) {
  const world = new LinkWorld()
  const caller = world.add('caller', WITH_KEY)
  const worker = world.add('workers', { ...WITH_KEY, share: 'test', ...options })
  const signals: AbortSignal[] = []
  worker.subscribe('job', (message) => {
    signals.push(message.signal)
    return world.sleep(Number(message.text())).then(() => 'done')
  })
  const call = (ms: number, signal?: AbortSignal) => {
    const reply = caller.request('workers', 'job', ms, { timeout: 2 * JOB_MS, signal })
    reply.catch(() => undefined)
    return reply
  }
  const handOver = async () => {
    await world.outcome(worker.host.ask({ type: 'retire-links' }))
    worker.host.stop()
    await world.run(100)
    worker.host.start()
    await world.run(2_000)
  }
  const paths = () => worker.links.describe().map(({ path }) => path)
  await world.outcome(call(0))
  return { world, caller, worker, signals, call, handOver, paths }
}

// The youngest request crosses the frame `retire`.
for (const ageMs of [0.5, 10, 5_000])
  test(`a request that is ${ageMs} ms old outlasts two hand-overs`, async () => {
    const { world, call, handOver, paths } = await scene()
    const job = call(JOB_MS)
    await world.run(ageMs)
    await handOver()
    await handOver()
    assert.deepEqual(await tally(world, [job, call(0)]), { done: 2 })
    await world.run(2_000)
    assert.deepEqual(paths(), ['relayed'])
    assert.equal(world.openConnections.length, 1)
  })

test('only a long request to a share moves its link before a hand-over', async () => {
  for (const [share, ms, path] of [
    ['test', 400, 'relayed'],
    ['test', 1_100, 'direct'],
    [undefined, 1_100, 'relayed'],
  ] as const) {
    const { world, call, paths } = await scene({ share })
    for (let i = 0; i < 4; i++) await world.outcome(call(ms))
    assert.deepEqual(paths(), [path])
  }
})

test('after a hand-over, the caller can still cancel, and detects a kill', async () => {
  const { world, worker, signals, call, handOver } = await scene()
  const controller = new AbortController()
  const [, job] = [call(JOB_MS, controller.signal), call(JOB_MS)]
  await world.run(10)
  await handOver()
  controller.abort()
  await world.run(10)
  assert.deepEqual(
    signals.slice(1).map(({ aborted }) => aborted),
    [true, false],
  )
  worker.kill()
  assert.deepEqual(await tally(world, [job]), { 'broken, may have run': 1 })
})

test('a drain after a hand-over waits until the caller has read the response', async () => {
  const { world, worker, call, handOver } = await scene()
  const job = call(JOB_MS)
  await world.run(10)
  await handOver()
  world.delay = 200
  worker.leave()
  await world.outcome(worker.links.ending.finishReceiving())
  assert.ok(!((await world.outcome(job, 0)) instanceof Error))
})

test('without a direct connection, a hand-over fails a long request', async () => {
  const { world, signals, call, handOver } = await scene({ directPort: false })
  const job = call(JOB_MS)
  await world.run(10)
  await handOver()
  assert.deepEqual(await tally(world, [job]), { 'broken, may have run': 1 })
  assert.equal(signals[1].aborted, true)
})

test('a hand-over moves a link with a young request at once', async () => {
  for (const ageMs of [0.5, 10]) {
    const { world, worker, call, paths } = await scene()
    void call(JOB_MS)
    await world.run(ageMs)
    void worker.host.ask({ type: 'retire-links' })
    await world.run(20)
    assert.deepEqual(paths(), ['direct'])
  }
})

test('a link without requests leaves the direct port to the others at a hand-over', async () => {
  const { world, caller, worker } = await scene()
  // The caller would otherwise close the link, which withdraws any offer.
  caller.block()
  void worker.host.ask({ type: 'retire-links' })
  await world.run(20)
  assert.equal(world.listeners.size, 0)
})

test('a link that has outlasted a hand-over expires, even if its caller keeps it open', async () => {
  const { world, caller, call, handOver, paths } = await scene()
  void call(JOB_MS)
  await world.run(10)
  await handOver()
  await world.outcome(call(0))
  await world.run(1_000)
  caller.block()
  await world.run(JOB_MS + 31_000)
  assert.deepEqual(paths(), ['relayed'])
})

test('without a hand-over, each end closes the link with its first connection', async () => {
  for (const isCaller of [true, false]) {
    const { world, signals, call } = await scene()
    void call(JOB_MS)
    await world.run(2_000)
    const [first] = world.openConnections
    const end = isCaller ? first : first.other
    end.isDropped = true
    end.reset()
    await world.run(2_000)
    assert.equal(signals[1].aborted, true)
  }
})

for (const ageMs of [10, 5_000])
  test(`a request that is ${ageMs} ms old outlasts a hand-over while its own process drains`, async () => {
    const { world, worker, call, handOver } = await scene()
    worker.host.attach()
    const job = call(JOB_MS)
    await world.run(ageMs)
    worker.leave()
    const drained = worker.links.ending.finishReceiving()
    await world.run(10)
    await handOver()
    assert.deepEqual(await tally(world, [job]), { done: 1 })
    await world.outcome(drained, 1_000)
  })

for (const [end, peer] of [
  ['worker', 'caller'],
  ['caller', 'workers'],
] as const)
  test(`after a hand-over, a ${end} ends a request with a member that has left only 30 s after the removal of its key`, async () => {
    const { world, signals, call, handOver, ...ends } = await scene()
    void call(2 * JOB_MS)
    await world.run(10)
    await handOver()
    world.list(peer, 'left')
    ends[end].host.setKeys(KEY, NEW_KEY)
    ends[end].host.setKeys(KEY)
    await world.run(35_000)
    ends[end].host.setKeys(NEW_KEY)
    await world.run(29_000)
    assert.equal(signals[1].aborted, false)
    ends[end].host.setKeys(new Uint8Array(32))
    await world.run(3_000)
    assert.equal(signals[1].aborted, true)
  })

test('without keys, the request of a member that has left outlasts the keys that a new host process sends', async () => {
  const world = new LinkWorld()
  const [caller, worker] = [world.add('caller'), world.add('workers', { share: 'test' })]
  worker.subscribe('job', () => world.sleep(JOB_MS).then(() => 'done'))
  const reply = caller.request('workers', 'job', '', { timeout: 2 * JOB_MS })
  await world.run(2_000)
  world.list('caller', 'left')
  worker.links.receive({ type: 'link-keys', keys: [] })
  assert.deepEqual(await tally(world, [reply]), { done: 1 })
})

/** What a queue concludes from the outcomes of its jobs, and from the limits that workers report. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALLER_LIMIT } from '../../../../src/links/frames/caller-limits.ts'
import type { JobOptions } from '../../../../src/links/sending/sender.ts'
import { Parts } from '../../../../src/links/sending/stream-readers.ts'
import { submit } from '../jobs.ts'
import { Script } from '../scripted.ts'

/** One idle worker, whose topics are known. */
async function scene() {
  const script = new Script()
  const { a, b, run } = script
  const { sender } = a.links
  sender.destination('b').watch()
  await run(1)
  const { link } = b
  const add = async (options?: JobOptions) => {
    const job = submit(script, options)
    await run()
    return job
  }
  /** Sends a job, to which the worker responds with these frames. */
  const play = async (frames: string[], options?: JobOptions) => {
    await link.confirm()
    await add(options)
    for (const frame of frames) await link.send(frame)
  }
  const failuresInRow = () => sender.jobs.find('t', '')?.workers[0].health.failuresInRow
  return { ...script, sender, link, add, play, failuresInRow }
}

const THREW = 'failure threw #last'
const STREAM = { stream: true }

test('a handler that throws counts as a failure of its worker, and a dropped response does not', async () => {
  const { play, failuresInRow } = await scene()
  await play(['failure dropped #last'])
  assert.equal(failuresInRow(), 0)
  await play([THREW])
  assert.equal(failuresInRow(), 1)
})

test('a timeout counts as a failure only at a worker, and before the first part of a stream', async () => {
  const { play, add, run, failuresInRow } = await scene()
  await play(['part #last'], { ...STREAM, timeout: 200 })
  await run(300)
  assert.equal(failuresInRow(), 0)
  await play([], { timeout: 200 })
  await add({ timeout: 200 })
  await run(300)
  assert.equal(failuresInRow(), 1)
})

for (const [waitMs, failures] of [
  [990, 1],
  [1_010, 0],
])
  test(`a job that has waited ${waitMs} of its 2,000 ms ${failures > 0 ? 'counts' : 'does not count'} against its worker`, async () => {
    const { play, link, run, failuresInRow } = await scene()
    await play(['failure busy #last'], { timeout: 2_000 })
    await run(waitMs)
    await link.confirm()
    await link.send('places t #1')
    assert.equal(link.count('request'), 2)
    await run(2_010 - waitMs)
    assert.equal(failuresInRow(), failures)
  })

test('a job whose link breaks is no failure of its worker', async () => {
  const { play, link, run, sender } = await scene()
  await play([THREW])
  const { health } = sender.jobs.find('t', '')?.workers[0] ?? assert.fail()
  await play([])
  await link.close()
  await run(10)
  assert.equal(sender.jobs.waitingJobs, 0)
  assert.equal(health.failuresInRow, 1)
})

test('the first part of a stream is a success, unless the last failure came after a first part', async () => {
  const { play, failuresInRow } = await scene()
  await play([THREW], STREAM)
  await play(['part #last'], STREAM)
  assert.equal(failuresInRow(), 0)
  await play(['part #last', THREW], STREAM)
  await play(['part #last'], STREAM)
  assert.equal(failuresInRow(), 1)
})

test('a stream that its reader ends early is a success', async () => {
  const { play, failuresInRow, sender } = await scene()
  await play(['part #last', THREW], STREAM)
  await play(['part #last'], STREAM)
  await new Parts([...sender.streams.open].at(-1) ?? assert.fail()).return()
  assert.equal(failuresInRow(), 0)
})

test('the end of a stream that was counted at its first part hides no later failures', async () => {
  const { play, failuresInRow, link } = await scene()
  await play(['part #last'], STREAM)
  await play([THREW])
  await link.send(`response #${link.numbersOf('request')[0]}`)
  assert.equal(failuresInRow(), 1)
})

test('a queue with as many waiting jobs as running ones is not idle', async () => {
  const { add, run, sender } = await scene()
  for (let i = 0; i < 2; i++) await add()
  await run(2_000)
  assert.equal(sender.jobs.waitingJobs, 1)
})

test("the error of a waiting job names its worker's limit for 1.5 s after the last report", async () => {
  for (const [maxWait, cause] of [
    [1_400, /is below its concurrency, but runs at most 1,024 calls/],
    [1_600, /all workers were busy/],
  ] as const) {
    const { add, link, run } = await scene()
    await add()
    const job = await add({ maxWait })
    await link.send(`limited t #${CALLER_LIMIT.topicCalls}`)
    await run(2_000)
    assert.match(job.state, cause)
  }
})

test('a job fails on arrival if the jobs before it would use up its time', async () => {
  const { add, link, run } = await scene()
  for (let i = 0; i < 60; i++) await add({ timeout: 100_000 })
  for (let i = 0; i < 40; i++) await run(100).then(() => link.send('response #last', 'places t #1'))
  assert.match((await add({ timeout: 1_000 })).state, /all workers were busy/)
  assert.equal((await add({ timeout: 4_000 })).state, 'pending')
})

test('a topic has no missing worker while a link is opening', async () => {
  const script = new Script()
  script.b.answer = 'silence'
  submit(script)
  await script.run(1)
  assert.equal(script.a.links.sender.jobs.describe().get('t')?.withoutWorker[0].isConnecting, true)
})

test('the description of an idle queue has the workers of this moment', async () => {
  const { play, link, sender } = await scene()
  await play([THREW])
  await link.send('unsubscribe t')
  assert.equal(sender.jobs.describe().get('t')?.usableWorkers, 0)
})

test('a running job that times out while another waits shows how much time that one needs', async () => {
  const { add, link, run } = await scene()
  await add({ timeout: 2_000 })
  const late = await add({ timeout: 2_500 })
  await run(2_010)
  await link.send('places t #1')
  assert.match(late.state, /all workers were busy/)
})

test('a job that times out while none waits says nothing of later ones', async () => {
  const { add, link, run } = await scene()
  await add({ timeout: 2_000 })
  await run(2_010)
  await link.confirm()
  for (let i = 0; i < 2; i++) await add({ timeout: 2_500 })
  await run(1_000)
  link.take()
  await link.send('places t #1')
  assert.equal(link.take('request'), 'request t')
})

/** The first of two workers has long been avoided, and a job waits because the second has not confirmed its last one. */
async function avoiding() {
  const script = new Script()
  const { a, b, member, run } = script
  const other = member('c')
  for (const name of ['b', 'c']) a.links.sender.destination(name).watch()
  await run(1)
  const [avoided, healthy] = [b.link, other.link]
  const add = async () => {
    submit(script, { timeout: 40_000 })
    await run()
  }
  // The healthy worker gets one of these jobs.
  for (let i = 0; i < 6; i++) {
    await add()
    if (avoided.take('request') !== '') await avoided.send(THREW).then(() => avoided.confirm())
  }
  await add()
  assert.equal(a.links.sender.jobs.waitingJobs, 1)
  const queue = a.links.sender.jobs.find('t', '') ?? assert.fail()
  const [worker] = queue.workers.filter((one) => queue.failing.avoids(one))
  assert.equal(worker.peer.name, 'b')
  worker.health.firstStrikeAt -= 3_600_000
  const timeUntilTried = () => script.timeUntil(() => avoided.count('want') > 0)
  return { ...script, healthy, add, timeUntilTried }
}

test('an avoided worker is asked when a job has waited for a quarter of its timeout', async () => {
  const { timeUntilTried } = await avoiding()
  assert.equal(Math.round((await timeUntilTried()) / 1_000), 10)
})

test('a job that finds a place postpones the next job of an avoided worker', async () => {
  const { healthy, add, run, timeUntilTried } = await avoiding()
  await add()
  await run(5_000)
  await healthy.send('places t #1')
  assert.equal(Math.round((await timeUntilTried()) / 1_000), 10)
})

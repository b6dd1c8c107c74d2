/** When a waiting job is refused, and which cause its error names. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type StandardSchema, typed } from 'folkmoot'
import { never, readAll, scene, sleep, times } from './job-scene.ts'

const MiB = 2 ** 20
const LONG = { timeout: 200_000 }
const IMPATIENT = { ...LONG, maxWait: 1_234 }
const ignore = () => undefined

test('maxWait fails a job without a place, with the reason that its timeout would give', async (t) => {
  const { sim, a, b, failure, stat } = await scene(t)
  const text: StandardSchema<string, string> = {
    '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value: String(value) }) },
  }
  const checked = typed(a, { topics: { job: { request: text, response: text } } })
  async function assertRefused(message: RegExp): Promise<void> {
    for (const call of [
      () => a.requestAny('job', '', IMPATIENT),
      () => a.requestAny('job', '', { maxWait: IMPATIENT.maxWait, stream: true }),
      () => checked.requestAny('job', '', IMPATIENT),
    ]) {
      const from = sim.now
      const error = await failure(call())
      assert.match(error.message, message)
      assert.equal(error.mayHaveRun, false)
      assert.ok(Math.abs(sim.now - from - IMPATIENT.maxWait) < 20, `after ${sim.now - from} ms`)
    }
  }
  await assertRefused(/\(no-subscriber\)/)
  let calls = 0
  b.subscribe('job', () => sleep(++calls && 20_000), { concurrency: 1 })
  const patient = Promise.all(times(2, () => a.requestAny('job', '', LONG)))
  await assertRefused(/\(full\): all workers were busy.* or maxWait/)
  assert.match((await failure(a.requestAny('job', '', { maxWait: 60_000 }))).message, /or the timeout/)
  await sim.settled(patient)
  assert.equal(calls, 2)
  assert.equal(await stat(a, 'memory.used.bytes'), 0)
})

test('only the timeout limits a job that has a place', async (t) => {
  const { sim, a, b, failure } = await scene(t)
  b.subscribe('job', () => sleep(10_000).then(() => 'done'))
  assert.deepEqual(await sim.settled(readAll(a.requestAny('job', '', { ...IMPATIENT, stream: true }))), [
    'done',
  ])
  assert.equal((await failure(a.requestAny('job', '', { maxWait: 1_000 }))).reason, 'timeout')
})

test('a job that a worker returns after maxWait goes to no other worker', async (t) => {
  const { sim, a, b, c, failure } = await scene(t)
  b.subscribe('job', never, { concurrency: 1 })
  a.requestAny('job', '', LONG).catch(ignore)
  await sim.advance('1s')
  sim.nodes[1].block()
  const job = a.requestAny('job', '', IMPATIENT)
  c.subscribe('job', () => 'too late')
  await sim.advance('2s')
  sim.nodes[1].unblock()
  const from = sim.now
  assert.equal((await failure(job)).mayHaveRun, false)
  assert.ok(sim.now - from < 20)
})

test('maxWait must be a positive number, and belongs to requestAny()', async (t) => {
  const { a, failure } = await scene(t)
  for (const maxWait of [0, -1, Number.NaN, ...JSON.parse('["10s", null]')])
    assert.match((await failure(a.requestAny('job', '', { maxWait }))).message, /maxWait must be a number/)
  assert.match((await failure(a.request('n2', 'job', '', IMPATIENT))).message, /maxWait/)
})

const SMALL_BUDGET = { messagingMemoryLimit: 32 * MiB }
for (const { options = {}, topics = ['job'], concurrency, bytes, running, cause } of [
  { concurrency: 16, bytes: 5e6, running: 7, cause: /"n2" is below its concurrency.* topic to 32 MiB/ },
  { concurrency: 5_000, bytes: 1, running: 1_024, cause: /"n2" is below its concurrency.* 1,024 calls/ },
  {
    options: SMALL_BUDGET,
    concurrency: 16,
    bytes: MiB,
    running: 4,
    cause: /an eighth of its messagingMemoryLimit/,
  },
  {
    options: SMALL_BUDGET,
    topics: ['x', 'y', 'z', 'job'],
    concurrency: 16,
    bytes: MiB,
    running: 2,
    cause: /a quarter of its/,
  },
  { options: SMALL_BUDGET, concurrency: 4, bytes: MiB, running: 4, cause: /raise their concurrency/ },
])
  test(`the error names the limit that ${running} jobs of ${bytes} bytes reach with concurrency ${concurrency}`, async (t) => {
    const { sim, a, b, failure } = await scene(t, options, 2)
    let calls = 0
    for (const topic of topics) {
      b.subscribe(topic, () => ++calls && never(), { concurrency })
      times(running, () => a.requestAny(topic, new Uint8Array(bytes), LONG).catch(ignore))
      await sim.advance('2s')
    }
    for (const maxWait of [20, 20_000])
      assert.match((await failure(a.requestAny('job', '', { ...LONG, maxWait }))).message, cause)
    assert.equal(calls, running * topics.length)
  })

test('the error no longer names a limit that has ceased to apply', async (t) => {
  const { sim, a, b, failure } = await scene(t, SMALL_BUDGET, 2)
  b.subscribe('job', ({ payload }) => (payload.length > 0 ? sleep(1_000) : never()), { concurrency: 2 })
  void a.requestAny('job', new Uint8Array(4 * MiB))
  await sim.advance(500)
  times(2, () => a.requestAny('job', '', LONG).catch(ignore))
  assert.match((await failure(a.requestAny('job'))).message, /raise their concurrency/)
})

/** Two queues of jobs share the link to one worker, or one queue has two workers that differ. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALLER_LIMIT } from '../../../../src/links/frames/caller-limits.ts'
import type { JobOptions } from '../../../../src/links/sending/sender.ts'
import { jobQueueOf } from '../jobs.ts'
import { MiB } from '../scene.ts'
import { Script } from '../scripted.ts'

/** `b` subscribes to `t` and `u`, and has no free place until the test grants one. */
function scene() {
  const script = new Script()
  const { a, b, run } = script
  b.topics = ['t', 'u']
  const { sender } = a.links
  const queueOf = (topic: string, filter = '') => jobQueueOf(script, topic, filter)
  /** The payload is the filter. Until the job has failed, its error is empty. */
  const submit = async (topic: string, filter = '', options?: JobOptions) => {
    const job = { error: '' }
    const sent = b.dials.length > 0 ? b.link.count('request') : 0
    sender.requestAny(queueOf(topic, filter), filter, options).catch(({ message }) => {
      job.error = message
    })
    await run(10)
    if (b.link.count('request') > sent) await b.link.send('failure busy #last')
    b.link.take()
    return job
  }
  return { ...script, queueOf, submit }
}

for (const [older, younger] of [
  ['small', 'large'],
  ['large', 'small'],
])
  test(`one place goes to the oldest job of all filters, which is ${older}`, async () => {
    const { b, submit } = scene()
    // This queue waits first, but its first job leaves.
    const first = new AbortController()
    await submit('t', younger, { signal: first.signal })
    await submit('t', older)
    await submit('t', younger)
    first.abort()
    await b.link.send('places t #1')
    assert.equal(b.link.take('request'), `request t =${older}`)
  })

test('a filter keeps waiting for places when the last job of another has left', async () => {
  const { b, submit, run } = scene()
  const leaving = new AbortController()
  await submit('t', 'small', { signal: leaving.signal })
  await submit('t', 'large')
  leaving.abort()
  await run()
  assert.equal(b.link.take('want'), '')
  await b.link.send('places t #1')
  assert.equal(b.link.take('request'), 'request t =large')
})

for (const [frame, cause] of [
  [`limited t #${Object.values(CALLER_LIMIT)[0]}`, /is below its concurrency/],
  ['hung t #1', /handlers hang/],
] as const)
  test(`"${frame}" explains only the refused jobs of its topic`, async () => {
    const { b, submit, run } = scene()
    const [named, other] = [
      await submit('t', '', { maxWait: 1_000 }),
      await submit('u', '', { maxWait: 1_000 }),
    ]
    await b.link.send(frame)
    await run(1_200)
    assert.match(named.error, cause)
    assert.match(other.error, /all workers were busy\. .* add workers/)
  })

test('the long queue of another topic does not keep jobs from a worker', async () => {
  const { a, b, queueOf, publish, run } = scene()
  await publish('u')
  await b.link.send('throttle u')
  for (let i = 0; i < 4; i++) await publish('u', new Uint8Array(MiB))
  b.link.take()
  a.links.sender.requestAny(queueOf('t'), 'job').catch(() => undefined)
  await run(10)
  assert.equal(b.link.take('request'), 'request t =job')
})

for (const [draining, which] of ['first', 'second'].entries())
  test(`a queue has a ready worker while only the ${which} one drains`, async () => {
    const { b, member, queueOf, submit } = scene()
    const workers = [b, member('c')]
    await submit('t')
    await workers[draining].link.send('draining')
    assert.equal(queueOf('t').hasReadyWorker, true)
    await workers[1 - draining].link.send('draining')
    assert.equal(queueOf('t').hasReadyWorker, false)
  })

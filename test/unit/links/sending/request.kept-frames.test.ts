/** A request that may be sent again keeps its frame, and frees it when a handler has responded. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { payloadStart } from '../../../../src/links/frames/protocol.ts'
import type { RetriedCallHooks } from '../../../../src/links/sending/request.ts'
import type { Message } from '../../../../src/links/types.ts'
import { deferred } from '../../../../src/util/deferred.ts'
import type { LinkProcess } from '../../../support/link-world.ts'
import { submit } from '../jobs.ts'
import { MiB, never, pair, WITH_KEY } from '../scene.ts'

/** The world overwrites a buffer that is freed. */
const isFreed = (frame: Buffer): boolean => frame.every((byte) => byte === 0xdd)
const textOf = (frame: Buffer): string => frame.subarray(payloadStart(frame)).toString()

const RETRIED_CALL: Omit<RetriedCallHooks, 'keepFrame'> = {
  method: 'requestOwner',
  order: 0,
  hasTimeout: false,
  isRetrying: false,
  canMove: () => false,
  onRecalled() {},
}

function sendKept({ links }: LinkProcess, topic: string, text: string, stream = false) {
  const frames: Buffer[] = []
  const retriedCall = { ...RETRIED_CALL, keepFrame: (frame: Buffer) => frames.push(frame) }
  const response = links.sender.request('b', topic, text, { stream }, retriedCall)
  return { response, frame: frames[0] }
}

/** A handler that responds when it is released. */
function held() {
  const texts: string[] = []
  const { promise, resolve: release } = deferred<void>()
  const handler = (message: Message): Promise<void> => {
    texts.push(message.text())
    return promise
  }
  return { texts, handler, release }
}

for (const [keys, options] of Object.entries({ 'without keys': {}, 'with keys': WITH_KEY }))
  for (const bytes of [5_000, MiB]) {
    const text = 'x'.repeat(bytes)

    test(`a retried call has its ${bytes} bytes until the response, ${keys}`, async () => {
      const { world, a, b } = await pair(options)
      const upload = held()
      b.subscribe('upload', upload.handler)
      const { response, frame } = sendKept(a, 'upload', text)
      await world.run(200)
      assert.ok(upload.texts[0] === text && textOf(frame) === text)
      upload.release()
      await world.outcome(response)
      assert.ok(isFreed(frame))
    })

    test(`a retried call has its ${bytes} bytes after a failure, ${keys}`, async () => {
      const { world, a } = await pair(options)
      const { response, frame } = sendKept(a, 'nobody subscribes', text)
      assert.ok((await world.outcome(response)) instanceof Error)
      assert.ok(textOf(frame) === text)
    })

    test(`a job that was refused arrives whole, and then frees its ${bytes} bytes, ${keys}`, async () => {
      const { world, a, b } = await pair(options)
      const work = held()
      await world.outcome(b.subscribe('t', work.handler, { concurrency: 1 }).ready)
      // The caller of the job does not know that the only place is taken.
      void b.request('b', 't', 'first')
      await world.run(10)
      const job = submit({ a, world }, {}, text)
      const [{ frame }] = a.links.sender.requests.values()
      await world.run(200)
      assert.equal(work.texts.length, 1)
      work.release()
      await world.outcome(job.ended)
      assert.equal(job.state, 'resolved')
      assert.ok(work.texts[1] === text && isFreed(frame))
    })
  }

test('a stream frees the frame of its request at its first part', async () => {
  const { world, a, b } = await pair()
  b.subscribe('parts', async function* () {
    yield 'first'
    await never()
  })
  const { response, frame } = sendKept(a, 'parts', 'x'.repeat(5_000), true)
  await world.outcome(response)
  assert.ok(isFreed(frame))
})

test('a frame that a socket has not copied is left to the garbage collector', async () => {
  const { world, a } = await pair()
  const text = 'x'.repeat(5_000)
  world.connections[0].isBackedUp = true
  const { response, frame } = sendKept(a, 'echo', text)
  assert.ok(!((await world.outcome(response)) instanceof Error))
  assert.ok(textOf(frame) === text)
})

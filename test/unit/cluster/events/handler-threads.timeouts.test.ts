import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Handlers } from '../../../../src/cluster/events/handler-threads.ts'
import { signalDeadlines } from '../../../../src/links/frames/deadline.ts'

const NOW = 1_000

for (const [leftMs, expectedMs] of [
  [5_000, 30_000],
  [120_000, 120_000],
  [2 ** 31, 86_400_000],
  [Number.POSITIVE_INFINITY, 30_000],
])
  test(`a request with ${leftMs} ms left gets ${expectedMs} ms in its thread`, async () => {
    const subscribed: ((message: object) => Promise<unknown>)[] = []
    const threads = { run: async (_message: unknown, timeout: number) => timeout }
    const context = {
      mainThread: { now: () => NOW, startHandlerThreads: () => threads },
      emitter: {
        subscribe: (_topic: string, handler: (typeof subscribed)[number]) => void subscribed.push(handler),
      },
    }
    const handlers: Handlers = Reflect.construct(Handlers, [context])
    handlers.add('message', 'job', { module: '/job.js' })
    const { signal } = new AbortController()
    signalDeadlines.set(signal, NOW + leftMs)
    assert.equal(
      await subscribed[0]({ topic: 'job', isRequest: true, signal, payload: new Uint8Array() }),
      expectedMs,
    )
  })

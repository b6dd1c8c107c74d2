/** When each request to a store is sent, in virtual time. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { StoreUnavailable } from '../../../../src/errors/stores.ts'
import type { Queueing, RequestKind } from '../../../../src/stores/lead/lock.ts'
import { type RequestLimits, RequestSlots } from '../../../../src/stores/lead/request-slots.ts'
import { outcomeOf, VirtualTime } from '../virtual-time.ts'

const TIMEOUT_MS = 3_000
/** A response is slow after 100 ms. */
const LIMITS: RequestLimits = { slots: 4, slowTimeoutFraction: 1 / 30, maxRenewals: 12, maxOtherRequests: 10 }

interface Course extends Partial<Queueing> {
  timeout?: number
  connectMs?: number
  error?: Error
}

function setUp(t: TestContext, limits: Partial<RequestLimits> = {}) {
  const time = new VirtualTime(t)
  const overloads: number[] = []
  const slots = new RequestSlots({ ...LIMITS, ...limits }, 1, () => overloads.push(time.elapsed))
  /** Sends requests that take `responseMs`. `waits` gets the time that each has spent in the queue. */
  const send = (count: number, kind: RequestKind, responseMs: number, course: Course = {}) => {
    const { timeout = TIMEOUT_MS, connectMs, error, ...rest } = course
    const queuedAt = time.elapsed
    const waits: number[] = []
    const outcomes = Array.from({ length: count }, (_, n) => {
      const onSent = () => {
        waits[n] = time.elapsed - queuedAt
      }
      const sent = slots.run(
        { path: '/', timeout, queueing: { kind, onSent, ...rest } },
        async (onWritten) => {
          if (connectMs !== undefined) await time.sleep(connectMs)
          onWritten()
          await time.sleep(responseMs)
          if (error !== undefined) throw error
          return 'sent'
        },
      )
      return outcomeOf(sent)
    })
    return { waits, outcomes }
  }
  const respondSlowly = () => {
    send(4, 'other', 100)
    return time.advance(100)
  }
  return { time, send, overloads, respondSlowly }
}

test('requests take turns in their order, however long they have waited', async (t) => {
  const { time, send, overloads } = setUp(t, { maxOtherRequests: 1 })
  const { waits } = send(4, 'other', 1_500)
  await time.advance(6_000)
  assert.deepEqual(waits, [0, 1_500, 3_000, 4_500])
  assert.deepEqual(overloads, [3_000, 4_500], 'a wait of a whole timeout is reported')
  assert.equal(time.timerCount, 0)
})

for (const error of [new StoreUnavailable('store', []), new Error('refused')])
  test(`only an outage fails the requests that have waited for their timeout: ${error.name}`, async (t) => {
    const { time, send } = setUp(t, { maxOtherRequests: 1 })
    const sent = [send(1, 'other', 50, { error }), send(1, 'other', 1, { timeout: 50 }), send(1, 'other', 1)]
    await time.advance(100)
    const overdue = error instanceof StoreUnavailable ? error : 'sent'
    assert.deepEqual(
      sent.map(({ outcomes }) => outcomes[0].result),
      [error, overdue, 'sent'],
    )
  })

test('a store that was fast and is now silent gets no more requests than there are slots', async (t) => {
  const { time, send } = setUp(t)
  send(4, 'other', 99)
  await time.advance(99)
  const { waits } = send(5, 'renewal', 2_000)
  await time.advance(1_000)
  assert.equal(time.timerCount, 4, 'only the responses are awaited')
  send(1, 'renewal', 1)
  await time.advance(1_000)
  assert.deepEqual(waits, [0, 0, 0, 0, 2_000])
})

for (const [kind, last] of [
  ['renewal', [200, 200, 1_000]],
  ['other', [1_000, 1_000, 1_000]],
  ['candidate', [1_000, 1_000, 1_000]],
] as const)
  test(`a slow store gradually gets more requests, up to the limit for the kind ${kind}`, async (t) => {
    const { time, send, respondSlowly } = setUp(t)
    await respondSlowly()
    const { waits } = send(13, kind, 1_000)
    await time.advance(1_000)
    assert.deepEqual(waits, [0, 0, 0, 0, 100, 100, 100, 100, 200, 200, ...last])
  })

test('a store counts as slow for two timeouts', async (t) => {
  const { time, send, respondSlowly } = setUp(t)
  await respondSlowly()
  await time.advance(2 * TIMEOUT_MS - 200)
  const { waits } = send(9, 'renewal', 1_000)
  await time.advance(1_000)
  assert.deepEqual(waits.slice(7), [100, 1_000])
})

test('a request keeps its slot while its connection is opening', async (t) => {
  const { time, send, respondSlowly } = setUp(t)
  await respondSlowly()
  send(3, 'other', 1_000, { connectMs: 700 })
  const { waits } = send(3, 'other', 1_000, { connectMs: 50 })
  await time.advance(1_000)
  assert.deepEqual(waits, [0, 150, 300])
})

test('a fast response leaves no timer behind', async (t) => {
  const { time, send, respondSlowly } = setUp(t)
  await respondSlowly()
  send(1, 'other', 1)
  await time.advance(1)
  assert.equal(time.timerCount, 0)
})

test('renewals do not wait for the requests that have taken all slots', async (t) => {
  const { time, send } = setUp(t)
  send(50, 'other', 2_000)
  send(50, 'candidate', 2_000)
  const { waits } = send(4, 'renewal', 1)
  await time.advance(10)
  assert.deepEqual(waits, [0, 0, 1, 1])
})

test('renewals get each slot that becomes free, but for those reserved for writes', async (t) => {
  const { time, send } = setUp(t, { slots: 8 })
  const writes = send(20, 'other', 10)
  const renewals = send(20, 'renewal', 50)
  await time.advance(10)
  assert.deepEqual(renewals.waits, [0, 0, 10, 10, 10, 10, 10])
  assert.deepEqual(writes.waits.slice(8), [10, 10])
})

test('candidates and writes share the slots', async (t) => {
  const { time, send } = setUp(t, { slots: 10 })
  const [writes, candidates] = [send(50, 'other', 10), send(50, 'candidate', 10)]
  await time.advance(30)
  for (const { waits } of [writes, candidates]) assert.equal(waits.filter((wait) => wait === 30).length, 5)
})

test('a lock is taken without a slot, and counts towards the limit', async (t) => {
  const { time, send } = setUp(t)
  const [takes, writes] = [send(11, 'take', 10), send(1, 'other', 1)]
  await time.advance(10)
  assert.deepEqual(takes.waits, [...Array(10).fill(0), 10])
  assert.deepEqual(writes.waits, [10])
})

test('candidates wait while renewals are late, and writes do not', async (t) => {
  const { time, send } = setUp(t, { maxRenewals: 1 })
  send(2, 'renewal', 2_000)
  await time.advance(999)
  const early = send(1, 'candidate', 1)
  await time.advance(1)
  const [late, write] = [send(1, 'candidate', 1), send(1, 'other', 1)]
  await time.advance(1_000)
  assert.deepEqual(early.waits, [0])
  assert.deepEqual(late.waits, [1_000])
  assert.deepEqual(write.waits, [0])
})

test('on a slow store, candidates wait for a timeout after a late renewal, or until their signal', async (t) => {
  const { time, send, respondSlowly } = setUp(t, { maxRenewals: 1 })
  await respondSlowly()
  send(2, 'renewal', 1_000)
  await time.advance(2_000)
  const stop = new AbortController()
  send(1, 'candidate', 1, { signal: stop.signal })
  stop.abort()
  assert.equal(time.timerCount, 0)
  const { waits } = send(1, 'candidate', 1)
  await time.advance(TIMEOUT_MS)
  assert.deepEqual(waits, [2_000])
})

test('a signal ends the wait in the queue, but not a request that was sent', async (t) => {
  const { time, send } = setUp(t, { maxOtherRequests: 1 })
  const stop = new AbortController()
  const before = send(2, 'other', 10, { signal: stop.signal })
  stop.abort('enough')
  const after = send(1, 'other', 10, { signal: stop.signal })
  const next = send(1, 'other', 10)
  await time.advance(20)
  assert.deepEqual(
    [...before.outcomes, ...after.outcomes].map(({ result }) => result),
    ['sent', 'enough', 'enough'],
  )
  assert.deepEqual(next.waits, [10])
})

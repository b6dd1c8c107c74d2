import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterClosed, InvalidArgument } from '../../../../src/errors/errors.ts'
import { View } from '../../../../src/objects/directory/view.ts'
import { STALE_CODE, staleCopy, unknownOutcome } from '../../../../src/objects/errors.ts'
import { refusalOfLoad } from '../../../../src/objects/protocol.ts'
import { LoneCaller } from './lone-caller.ts'

const MAX_REPEATED_BYTES = 64 * 2 ** 20
const MAX_OUTAGE_CALLS = 4_096

test('follows a redirect at once, and remembers it for that key until the view changes', async () => {
  const lone = new LoneCaller()
  const call = lone.call()
  ;(await lone.next()).refuse('elsewhere', '2 b')
  const second = await lone.next()
  assert.deepEqual({ to: second.to, now: lone.now }, { to: 'b', now: 0 })
  second.respond(new Date(5))
  assert.deepEqual(await call, new Date(5))
  void lone.call()
  void lone.call({ key: 'other' })
  lone.caller.onView(lone.view)
  void lone.call()
  assert.deepEqual(
    lone.requests.map(({ to }) => to),
    ['b', 'a', 'a'],
  )
})

test('pauses before a second redirect in a row, and gives each attempt the rest of its time', async () => {
  const lone = new LoneCaller()
  void lone.call({ timeout: 1_000 })
  ;(await lone.next()).refuse('elsewhere', '2 b')
  ;(await lone.next()).refuse('elsewhere', '1 a')
  const { options } = await lone.next()
  assert.ok(lone.now > 0)
  assert.equal(options.timeout, 1_000 - lone.now)
})

test('waits for a first holder', async () => {
  const lone = new LoneCaller()
  const { view } = lone
  lone.view = new View([], [])
  const call = lone.call()
  await lone.advance(1_000)
  lone.view = view
  ;(await lone.next()).respond(1)
  assert.equal(await call, 1)
})

test('repeats a call that a full queue has refused only if that member has gone', async () => {
  const lone = new LoneCaller()
  const overloaded = lone.call()
  ;(await lone.next()).fail('full', false)
  await assert.rejects(overloaded, { reason: 'full', mayHaveRun: false })
  lone.status = 'left'
  const call = lone.call()
  ;(await lone.next()).fail('full', false)
  ;(await lone.next()).respond(1)
  assert.equal(await call, 1)
})

test('repeats a call that may have run only if it is idempotent, and after one lost holder at most', async () => {
  for (const isIdempotent of [false, true]) {
    const lone = new LoneCaller()
    const call = lone.call({ isIdempotent })
    ;(await lone.next()).fail('broken', true)
    if (isIdempotent) (await lone.next()).fail('broken', true)
    await lone.advance(1_000)
    assert.equal(lone.requests.length, 0)
    await assert.rejects(call, { reason: 'broken', mayHaveRun: true })
  }
})

/** Each leads a call, whose request has not been taken, to a limit. It returns the reason of the failure. */
const LIMITS: Record<string, (lone: LoneCaller) => Promise<string>> = {
  async 'a full holder'(lone) {
    ;(await lone.next()).refuse('full')
    return 'full'
  },
  async 'an unknown method'(lone) {
    ;(await lone.next()).refuse('unknown')
    return 'no-subscriber'
  },
  async 'a state that cannot be loaded'(lone) {
    const cause = Object.assign(new Error('newer'), { code: 'ERR_OBJECT_NEWER' })
    ;(await lone.next()).fail('threw', true, refusalOfLoad(cause))
    return 'threw'
  },
  async 'a pause that would end near the deadline'(lone) {
    const request = await lone.next()
    lone.now = 14_999
    request.refuse('later')
    return 'timeout'
  },
  async 'a deadline that passes during a pause'(lone) {
    ;(await lone.next()).refuse('later')
    await lone.advance(0)
    lone.now = 15_000
    return 'timeout'
  },
  async 'the lack of a holder until the deadline'(lone) {
    const request = await lone.next()
    lone.view = new View([], [])
    request.refuse('later')
    return 'no-subscriber'
  },
  async 'the lack of a holder during a leave'(lone) {
    const request = await lone.next()
    Object.assign(lone, { view: new View([], []), state: 'leaving' })
    request.refuse('later')
    return 'no-subscriber'
  },
  async 'too many calls that wait for the storage'(lone) {
    const request = await lone.next()
    for (let i = 0; i < MAX_OUTAGE_CALLS; i++) void lone.call({ timeout: 1_000 })
    for (const other of lone.requests.splice(0)) other.refuse('down')
    await lone.advance(0)
    assert.equal(lone.caller.outageCalls, MAX_OUTAGE_CALLS)
    request.refuse('down')
    await lone.advance(0)
    lone.state = 'shutdown'
    return 'timeout'
  },
}

for (const [limit, reach] of Object.entries(LIMITS))
  for (const mayHaveRun of [false, true])
    test(`at ${limit}, says that a call ${mayHaveRun ? 'may have run in an earlier attempt' : 'has not run'}`, async () => {
      const lone = new LoneCaller()
      const call = lone.call({ isIdempotent: true })
      if (mayHaveRun) (await lone.next()).fail('broken', true)
      const reason = await reach(lone)
      await lone.advance(15_000)
      await assert.rejects(call, { reason, mayHaveRun })
      assert.deepEqual([lone.pendingCalls.count, lone.caller.outageCalls], [0, 0])
    })

for (const reason of ['full', 'timeout'] as const)
  test(`a last attempt that ends with ${reason} before it is sent does not hide an earlier one`, async () => {
    const lone = new LoneCaller()
    const call = lone.call({ isIdempotent: true })
    ;(await lone.next()).fail('broken', true)
    ;(await lone.next()).fail(reason, false)
    await assert.rejects(call, { reason: 'broken', mayHaveRun: true })
  })

for (const order of [
  [unknownOutcome('no response'), staleCopy()],
  [staleCopy(), unknownOutcome('no response')],
])
  test(`a stale copy does not hide a write in doubt, if it comes ${Object(order[0]).code === STALE_CODE ? 'first' : 'last'}`, async () => {
    const lone = new LoneCaller()
    const call = lone.call({ isIdempotent: true })
    ;(await lone.next()).fail('threw', true, order[0])
    const last = await lone.next()
    lone.now = 14_999
    last.fail('threw', true, order[1])
    await assert.rejects(call, { mayHaveRun: true, message: /may have been stored/ })
  })

test('at the limit of the bytes of waiting calls, says whether the refused one may have run', async () => {
  const lone = new LoneCaller()
  lone.frameBytes = MAX_REPEATED_BYTES / 2
  const [waiting, refused, interrupted] = [1, 2, 3].map(() => lone.call({ isIdempotent: true }))
  const requests = lone.requests.splice(0)
  requests[0].refuse('later')
  requests[1].refuse('later')
  requests[2].fail('broken', true)
  await assert.rejects(refused, { reason: 'full', mayHaveRun: false })
  await assert.rejects(interrupted, { reason: 'full', mayHaveRun: true })
  ;(await lone.next()).respond(1)
  await waiting
  const next = lone.call()
  ;(await lone.next()).refuse('later')
  ;(await lone.next()).respond(2)
  assert.equal(await next, 2)
})

test('refuses a call for which the heap has no room, until another has ended', async () => {
  const lone = new LoneCaller()
  lone.pendingCalls.max = 1
  const first = lone.call()
  await assert.rejects(lone.call(), { reason: 'full', mayHaveRun: false })
  ;(await lone.next()).respond(1)
  await first
  void lone.call()
  assert.equal(lone.requests.length, 1)
})

test('an abort or a shutdown during a pause ends the call without another attempt', async () => {
  const lone = new LoneCaller()
  const controller = new AbortController()
  const [aborted, closed] = [lone.call({ signal: controller.signal }), lone.call()]
  for (const request of lone.requests.splice(0)) request.refuse('later')
  await lone.advance(0)
  controller.abort(new Error('given up'))
  await assert.rejects(aborted, /given up/)
  lone.state = 'shutdown'
  await lone.advance(1_000)
  await assert.rejects(closed, ClusterClosed)
  assert.deepEqual([lone.requests.length, lone.pendingCalls.count], [0, 0])
})

test('a key has 1 to 255 bytes of well-formed text', async () => {
  const lone = new LoneCaller()
  for (const key of ['', `${'가'.repeat(85)}a`, '\ud83d'])
    await assert.rejects(lone.call({ key }), InvalidArgument)
  void lone.call({ key: '가'.repeat(85) })
  assert.equal(lone.requests.length, 1)
})

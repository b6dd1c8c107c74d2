/** One term, with a clock that the test moves. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { InvalidArgument } from '../../../../src/errors/errors.ts'
import { StoreRefused, StoreUnavailable, TermOver } from '../../../../src/errors/stores.ts'
import type { Changes, Clock, Lock } from '../../../../src/stores/lead/lock.ts'
import { ActiveTerm, type Term } from '../../../../src/stores/lead/term.ts'
import { VirtualTime } from '../virtual-time.ts'

const TTL_MS = 9_000
const STEP_MS = 100

class ManualClock implements Clock {
  #now = 0
  readonly #sleepers = new Map<() => void, number>()

  now(): number {
    return this.#now
  }

  sleep(milliseconds: number): Promise<void> {
    return new Promise((resolve) => this.#sleepers.set(resolve, this.#now + milliseconds))
  }

  async advanceTo(time: number): Promise<void> {
    while (this.#now < time) {
      this.#now += STEP_MS
      for (const [wake, at] of this.#sleepers) if (at <= this.#now && this.#sleepers.delete(wake)) wake()
      await nextTurn()
    }
  }
}

/** Calls of the lock that `calls` does not have never settle. */
function startTerm(clock: Clock, calls: Partial<Lock>): ActiveTerm {
  const never = () => new Promise<never>(() => undefined)
  const silent = { open: never, renew: never, take: never, write: never, close: never, whenFree: never }
  const lock = { name: 'job', ttl: TTL_MS, ...silent, ...calls }
  return new ActiveTerm(lock, clock, { session: 'one', token: 1n, version: 0n }, clock.now())
}

test('a term counts from when its renewal was sent, however late the response is', async () => {
  const clock = new ManualClock()
  const receivedAt: number[] = []
  const renew = async () => {
    // The store gets the first renewal at once and responds slowly. Later ones are lost.
    await clock.sleep(receivedAt.push(clock.now()) === 1 ? TTL_MS / 2 : Number.POSITIVE_INFINITY)
    return 'renewed' as const
  }
  const { signal, check } = startTerm(clock, { renew }).publicTerm
  await clock.advanceTo(TTL_MS)
  assert.equal(signal.aborted, false, 'the renewal has extended the term')

  // From this time, the store lets another process lead.
  await clock.advanceTo(receivedAt[0] + TTL_MS)
  assert.equal(signal.aborted, true)
  assert.throws(check, TermOver)
})

test('check() ends a term whose time has passed while its timers could not fire', () => {
  let now = 0
  const blocked: Clock = { now: () => now, sleep: () => new Promise(() => undefined) }
  const { signal, check } = startTerm(blocked, {}).publicTerm
  now = TTL_MS / 2
  check()
  now = TTL_MS
  assert.throws(check, TermOver)
  assert.equal(signal.aborted, true)
})

/** A term whose store accepts each write in the next turn. */
function recordingTerm(): { write: Term['write']; written: Changes[] } {
  const written: Changes[] = []
  const write: Lock['write'] = async (holding, changes) => {
    await nextTurn()
    written.push(changes)
    return holding
  }
  return { write: startTerm(new ManualClock(), { write }).publicTerm.write, written }
}

test('writes with one reused object store the values of each call', async () => {
  const { write, written } = recordingTerm()
  const checkpoint = { row: '' }
  const writes = ['1', '2', '3'].map((row) => write(Object.assign(checkpoint, { row })))
  checkpoint.row = 'never written'
  await Promise.all(writes)
  assert.deepEqual(written, [{ row: '1' }, { row: '2' }, { row: '3' }])
})

test('a write after an invalid one still waits for the earlier ones', async () => {
  const write = mock.fn(() => new Promise<never>(() => undefined))
  const term = startTerm(new ManualClock(), { write }).publicTerm
  void term.write({ row: '1' })
  await assert.rejects(term.write({}), InvalidArgument)
  void term.write({ row: '2' })
  await nextTurn()
  assert.equal(write.mock.callCount(), 1)
})

test('at most 65,536 writes wait', async () => {
  const { write } = startTerm(new ManualClock(), {}).publicTerm
  for (let n = 0; n < 65_536; n++) void write({ row: '' })
  await assert.rejects(write({ row: '' }), { message: /65536 writes are already waiting/ })
})

test('writes are refused while 64 MiB wait, and accepted again afterwards', async () => {
  const { write } = recordingTerm()
  const large = write({ row: 'x'.repeat(64 * 2 ** 20) })
  await assert.rejects(write({ row: '' }), InvalidArgument)
  await large
  await write({ row: '' })
})

test('renews three times in a ttl, and sooner after an error, until the store ends the session', async (t) => {
  const time = new VirtualTime(t)
  const sentAt: number[] = []
  const renew: Lock['renew'] = async () => {
    sentAt.push(time.elapsed)
    await time.sleep(100)
    if (sentAt.length === 2) throw new StoreUnavailable('store', [])
    return sentAt.length < 4 ? 'renewed' : 'ended'
  }
  const { check } = startTerm(time, { renew }).publicTerm
  await time.advance(10_000)
  assert.deepEqual(sentAt, [3_000, 6_000, 6_550, 9_550])
  assert.throws(check, /the store has ended the session/)
})

test('a term lasts for nine tenths of the ttl after its renewal has left the queue', async (t) => {
  const time = new VirtualTime(t)
  const renew: Lock['renew'] = async (_session, queueing) => {
    await time.sleep(time.elapsed === 3_000 ? 2_000 : 10 * TTL_MS)
    queueing?.onSent?.()
    await time.sleep(500)
    return 'renewed'
  }
  const { signal } = startTerm(time, { renew }).publicTerm
  await time.until(() => signal.aborted)
  assert.equal(time.elapsed, 5_000 + 8_100)
  assert.match(signal.reason.message, /not renewed within 8100 ms/)
})

for (const removedAt of [1, 8_101, 20_000])
  test(`ends within one ttl after its lock was taken away at ${removedAt} ms`, async (t) => {
    const time = new VirtualTime(t)
    const isHeld = async () => {
      const wasHeld = time.elapsed < removedAt
      await time.sleep(500)
      return wasHeld
    }
    const { signal } = startTerm(time, { renew: async () => 'renewed', isHeld }).publicTerm
    await time.until(() => signal.aborted)
    assert.ok(time.elapsed > removedAt && time.elapsed <= removedAt + TTL_MS, `${time.elapsed} ms`)
    assert.match(signal.reason.message, /the lock was deleted or overwritten/)
  })

test('a read of the lock that fails or hangs ends no term, and delays no renewal', async (t) => {
  const time = new VirtualTime(t)
  const errors = [new StoreUnavailable('store', []), new StoreRefused('store', 'a read', 403, '')]
  const isHeld = mock.fn<NonNullable<Lock['isHeld']>>(() => {
    const error = errors.pop()
    return error === undefined ? new Promise(() => undefined) : Promise.reject(error)
  })
  const renew = mock.fn<Lock['renew']>(async () => 'renewed')
  const { signal } = startTerm(time, { renew, isHeld }).publicTerm
  await time.advance(10 * TTL_MS)
  assert.equal(signal.aborted, false)
  assert.equal(renew.mock.callCount(), 30)
  assert.deepEqual(
    isHeld.mock.calls.map((call) => call.arguments[1].kind),
    Array(3).fill('candidate'),
  )
})

test('repeats a write during an outage until the term ends, but not after a refusal', async (t) => {
  const time = new VirtualTime(t)
  const errors = [new StoreRefused('store', 'a write', 403, '')]
  const write = mock.fn(() => Promise.reject(errors.pop() ?? new StoreUnavailable('store', [])))
  const term = startTerm(time, { write }).publicTerm
  await assert.rejects(time.settled(term.write({ row: '1' })), StoreRefused)
  await assert.rejects(time.settled(term.write({ row: '1' })), TermOver)
  assert.equal(write.mock.callCount(), 1 + 18)
})

test('a write has 1 to 60 keys, with strings or null', async () => {
  const { write } = recordingTerm()
  const keys = (length: number) => Object.fromEntries(Array.from({ length }, (_, n) => [n, null]))
  await write(keys(60))
  for (const changes of [keys(61), null, 'text', { '': 'value' }, { row: 1 }])
    await assert.rejects(Reflect.apply(write, undefined, [changes]), InvalidArgument)
})

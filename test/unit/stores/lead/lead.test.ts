/**
 * `lead()` with a lock in memory: when the work runs, when it runs again, and what the caller gets.
 */
import assert from 'node:assert/strict'
import { getEventListeners, once } from 'node:events'
import { describe, test } from 'node:test'
import { StoreRefused, StoreUnavailable, TermOver } from '../../../../src/errors/stores.ts'
import { CLOCK } from '../../../../src/stores/lead/clock.ts'
import { type Candidacy, lead } from '../../../../src/stores/lead/lead.ts'
import type { Holding, Lock, Queueing } from '../../../../src/stores/lead/lock.ts'
import { outcomeOf, VirtualTime } from '../virtual-time.ts'

const ttl = 300

/** A lock that one session has at a time, and that a test can take away. */
class MemoryLock implements Lock {
  readonly name = 'job'
  readonly ttl = ttl
  session = ''
  token = 0n
  last = 0
  failure: Error | undefined
  readonly written: object[] = []

  async open(): Promise<string> {
    if (this.failure !== undefined) throw this.failure
    this.last += 1
    return String(this.last)
  }

  async renew(session: string): Promise<'renewed' | 'ended'> {
    if (this.failure !== undefined) throw this.failure
    return this.session === session ? 'renewed' : 'ended'
  }

  async take(session: string): Promise<Holding | 'held' | 'later'> {
    if (this.session !== '') return 'held'
    this.session = session
    this.token += 1n
    return { session, token: this.token, version: 0n }
  }

  async write(holding: Holding, changes: object): Promise<Holding | 'over'> {
    if (this.failure !== undefined) throw this.failure
    if (this.session !== holding.session) return 'over'
    this.written.push(changes)
    return holding
  }

  async close(session: string): Promise<void> {
    if (this.session === session) this.session = ''
  }

  async whenFree(signal: AbortSignal): Promise<void> {
    while (this.session !== '') await CLOCK.sleep(5, signal)
  }
}

function candidacy(lock: Lock, signal = new AbortController().signal): Candidacy {
  return { lock, clock: CLOCK, signal, random: () => 0.5 }
}

describe('lead()', () => {
  test('settles with the result or error of the work, once the lock is free', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    const led = lead(candidacy(lock), async (term) => {
      void term.write({ a: '1' })
      await term.write({ b: '2' })
      return term.token
    })
    const value = await time.settled(led)
    assert.deepEqual([value, lock.session, lock.written], [1n, '', [{ a: '1' }, { b: '2' }]])
    const failed = lead(candidacy(lock), () => Promise.reject(new Error('no luck')))
    await assert.rejects(failed, { message: 'no luck' })
    assert.equal(lock.session, '')
  })

  test('runs the work again when its term was taken away', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    const reasons: unknown[] = []
    const value = lead(candidacy(lock), async (term) => {
      if (term.token > 1n) return 'done'
      lock.session = ''
      await assert.rejects(term.write({ a: '1' }), TermOver)
      assert.throws(() => term.check(), TermOver)
      reasons.push(term.signal.reason)
      return 'cut'
    })
    assert.equal(await time.settled(value), 'done')
    assert.ok(reasons[0] instanceof TermOver)
  })

  test('backs off and warns while terms end at once, and starts over after a long one', async () => {
    const lock = new MemoryLock()
    let now = 0
    /** Only the pauses between terms pass. */
    const virtual = {
      now: () => now,
      sleep: async (milliseconds: number, signal?: AbortSignal) => {
        if (lock.session === '') now += milliseconds
        else await once(signal ?? assert.fail(), 'abort').then(() => signal?.throwIfAborted())
      },
    }
    const [pauses, reasons]: [number[], string[]] = [[], []]
    let endedAt = 0
    const onUnstable = ({ message }: Error) => reasons.push(message)
    await lead({ ...candidacy(lock), clock: virtual, random: () => 1, onUnstable }, ({ token }, end) => {
      pauses.push(now - endedAt)
      if (token === 8n) now += ttl
      endedAt = now
      if (token < 10n) end('it is lost')
    })
    assert.deepEqual(pauses, [0, 250, 500, 1_000, 2_000, 4_000, 5_000, 5_000, 0, 250])
    assert.deepEqual(reasons, Array(6).fill('the term as leader of "job" is over: it is lost'))
  })

  test('ends a term by its own clock when the store does not answer, and not before', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    let lasted = 0
    const led = lead(candidacy(lock), async (term) => {
      if (term.token > 1n) return
      const from = time.now()
      lock.failure = new StoreUnavailable('store', [])
      await new Promise((resolve) => term.signal.addEventListener('abort', resolve))
      lasted = time.now() - from
      lock.failure = undefined
    })
    await time.settled(led)
    assert.equal(lasted, 0.9 * ttl)
  })

  test('does not run the work in a term that was over when the lock was granted', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    const late = { ...CLOCK, now: () => (lock.token === 0n ? 0 : ttl) }
    const tokens: bigint[] = []
    await time.settled(lead({ ...candidacy(lock), clock: late }, ({ token }) => tokens.push(token)))
    assert.deepEqual(tokens, [2n])
  })

  test('gives up at its signal: at once while it waits, and after the work while it leads', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    const [one, other] = [new AbortController(), new AbortController()]
    const leading = lead(candidacy(lock, one.signal), async (term) => {
      await new Promise((resolve) => term.signal.addEventListener('abort', resolve))
      // The last words are still those of the leader.
      await term.write({ last: 'word' })
      return 'ended'
    })
    await time.until(() => lock.session !== '')
    const waiting = lead(candidacy(lock, other.signal), () => 'never')
    other.abort(new Error('enough'))
    await assert.rejects(waiting, { message: 'enough' })
    one.abort()
    assert.equal(await leading, 'ended')
    assert.deepEqual([lock.written, lock.session], [[{ last: 'word' }], ''])
  })

  test('waits while the store is down, and fails when it refuses', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    lock.failure = new StoreUnavailable('store', [])
    const led = lead(candidacy(lock), () => 'done')
    await time.advance(50)
    lock.failure = undefined
    assert.equal(await time.settled(led), 'done')
    lock.failure = new StoreRefused('store', 'a session', 403, 'no right')
    await assert.rejects(
      lead(candidacy(lock), () => 'done'),
      StoreRefused,
    )
  })

  test('leaves no timer and no listener, and ends the term', async (t) => {
    const time = new VirtualTime(t)
    const { signal } = new AbortController()
    const term = await time.settled(lead(candidacy(new MemoryLock(), signal), (given) => given))
    assert.throws(term.check, /the work has ended/)
    assert.equal(time.timerCount, 0)
    assert.deepEqual(getEventListeners(signal, 'abort'), [])
  })

  test('reports what the work throws after its term, unless that is only the end of the term', async (t) => {
    const time = new VirtualTime(t)
    const errors = [
      new Error('a bug'),
      { name: 'AbortError' },
      new TermOver('job', 'lost'),
      AbortSignal.abort().reason,
    ]
    const reported: unknown[] = []
    const led = lead(
      { ...candidacy(new MemoryLock()), onInterrupted: (error) => reported.push(error) },
      ({ token }, end) => {
        if (token <= 5n) end('it is lost')
        if (token <= 4n) throw errors[Number(token) - 1]
      },
    )
    await time.settled(led)
    assert.deepEqual(reported, errors.slice(0, 2))
  })

  test('settles with the result of work that outlasts its signal and its term', async (t) => {
    const time = new VirtualTime(t)
    const stop = new AbortController()
    const led = lead(candidacy(new MemoryLock(), stop.signal), async ({ check }) => {
      stop.abort()
      await time.sleep(1.5 * ttl)
      check()
      await time.sleep(0.1 * ttl)
      assert.throws(check, TermOver, 'renewals have stopped after one ttl')
      return 'late'
    })
    assert.equal(await time.settled(led), 'late')
  })

  test('does not count the time for which its session waited in the queue', async (t) => {
    const time = new VirtualTime(t)
    const open = async (queueing?: Queueing) => {
      await time.sleep(10 * ttl)
      queueing?.onSent?.()
      return 'one'
    }
    const lock = Object.assign(new MemoryLock(), { open })
    assert.equal(await time.settled(lead(candidacy(lock), ({ token }) => token)), 1n)
  })

  test('warns when locks keep arriving too late', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    lock.open = () => time.sleep(lock.token < 3n ? ttl : 1).then(() => 'one')
    const warnedAt: bigint[] = []
    await time.settled(
      lead({ ...candidacy(lock), onUnstable: () => warnedAt.push(lock.token) }, () => undefined),
    )
    assert.deepEqual(warnedAt, [2n, 3n])
  })

  test('backs off during an outage, pauses after a lost race, and closes each session', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    const close = t.mock.method(lock, 'close')
    const takenAt: number[] = []
    lock.take = async () => {
      if (takenAt.push(time.elapsed) === 3) return 'held'
      throw new StoreUnavailable('store', [])
    }
    void lead({ ...candidacy(lock), random: () => (takenAt.length === 3 ? 0.4 : 1) }, () => undefined)
    await time.advance(1_100)
    assert.deepEqual(takenAt, [0, 250, 750, 850, 1_100])
    assert.equal(close.mock.callCount(), 5)
  })

  test('keeps its session during a lock delay, and replaces one that has ended', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    const attempts: string[] = []
    lock.take = async (session) =>
      attempts.push(`${session} at ${time.elapsed}`) < 4 ? 'later' : { session, token: 1n, version: 0n }
    lock.renew = async () => (attempts.length === 2 ? 'ended' : 'renewed')
    await time.settled(lead(candidacy(lock), () => undefined))
    assert.deepEqual(attempts, ['1 at 0', '1 at 1000', '2 at 2125', '2 at 3125'])
  })

  test('asks for nothing if its signal has aborted before', async (t) => {
    const time = new VirtualTime(t)
    const lock = new MemoryLock()
    lock.whenFree = () => new Promise(() => undefined)
    await assert.rejects(
      time.settled(lead(candidacy(lock, AbortSignal.abort(new Error('enough'))), () => 0)),
      /enough/,
    )
  })

  test('closes a session that arrives after it has given up', async (t) => {
    const time = new VirtualTime(t)
    const [lock, stop] = [new MemoryLock(), new AbortController()]
    const close = t.mock.method(lock, 'close')
    lock.open = () => time.sleep(100).then(() => 'late')
    time.start(1, () => stop.abort(new Error('enough')))
    await assert.rejects(time.settled(lead(candidacy(lock, stop.signal), () => 0)), /enough/)
    await time.advance(100)
    assert.deepEqual(close.mock.calls[0].arguments, ['late'])
  })

  for (const takeMs of [2_000, 4_500])
    test(`releases a lock that arrives ${takeMs - 1} ms after its signal, before it settles`, async (t) => {
      const time = new VirtualTime(t)
      const [lock, stop] = [Object.assign(new MemoryLock(), { ttl: 10_000 }), new AbortController()]
      const take = lock.take.bind(lock)
      lock.take = (session) => time.sleep(takeMs).then(() => take(session))
      time.start(1, () => stop.abort('enough'))
      const outcome = outcomeOf(
        lead(candidacy(lock, stop.signal), ({ signal }) => `told to stop: ${signal.aborted}`),
      )
      await time.advance(takeMs)
      assert.equal(outcome.result, 'told to stop: true')
      assert.equal(lock.token, 1n)
      assert.equal(lock.session, '')
    })
})

describe('a release that fails', () => {
  /** Leads once with a store that fails so many releases. Returns how many were tried. */
  async function releases(failures: number, error: Error): Promise<number> {
    const lock = Object.assign(new MemoryLock(), { ttl: 5_000 })
    let [now, attempts] = [0, 0]
    lock.close = async () => {
      if (attempts++ < failures) throw error
    }
    const pauses: (() => void)[] = []
    const background = {
      now: () => now,
      async sleep(milliseconds: number) {
        await new Promise<void>((resolve) => pauses.push(resolve))
        now += milliseconds
      },
    }
    const { clock, ...rest } = candidacy(lock)
    await lead({ ...rest, clock: { ...clock, now: () => now, background } }, () => undefined)
    assert.equal(attempts, 1, 'lead() settles after the first attempt')
    for (let resume = pauses.shift(); resume !== undefined; resume = pauses.shift()) {
      resume()
      await new Promise(setImmediate)
    }
    return attempts
  }
  const unavailable = new StoreUnavailable('etcd', [])

  test('is repeated until the store is back', async () => {
    assert.equal(await releases(2, unavailable), 3)
  })

  test('is repeated only for the ttl', async () => {
    assert.equal(await releases(100, unavailable), 6)
  })

  test('is not repeated after another error', async () => {
    assert.equal(await releases(100, new Error('the pool has ended')), 1)
  })
})

/**
 * `lead()` with a lock in memory: when the work runs, when it runs again, and what the caller gets.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { StoreRefused, StoreUnavailable, TermOver } from '../../../../src/errors/stores.ts'
import { type Candidacy, lead } from '../../../../src/stores/lead/lead.ts'
import type { Holding, Lock } from '../../../../src/stores/lead/lock.ts'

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

  async take(session: string): Promise<Holding | 'held'> {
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
    while (this.session !== '') await sleep(5, undefined, { signal })
  }
}

const clock = {
  now: () => performance.now(),
  sleep: (milliseconds: number, signal?: AbortSignal) =>
    sleep(milliseconds, undefined, signal === undefined ? {} : { signal }),
}

function candidacy(lock: Lock, signal = new AbortController().signal): Candidacy {
  return { lock, clock, signal, random: () => 0.5 }
}

describe('lead()', () => {
  test('settles with the result or error of the work, once the lock is free', async () => {
    const lock = new MemoryLock()
    const value = await lead(candidacy(lock), async (term) => {
      void term.write({ a: '1' })
      await term.write({ b: '2' })
      return term.token
    })
    assert.deepEqual([value, lock.session, lock.written], [1n, '', [{ a: '1' }, { b: '2' }]])
    const failed = lead(candidacy(lock), () => Promise.reject(new Error('no luck')))
    await assert.rejects(failed, { message: 'no luck' })
    assert.equal(lock.session, '')
  })

  test('runs the work again when its term was taken away', async () => {
    const lock = new MemoryLock()
    const reasons: unknown[] = []
    const value = await lead(candidacy(lock), async (term) => {
      if (term.token > 1n) return 'done'
      lock.session = ''
      await assert.rejects(term.write({ a: '1' }), TermOver)
      assert.throws(() => term.check(), TermOver)
      reasons.push(term.signal.reason)
      return 'cut'
    })
    assert.equal(value, 'done')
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

  test('ends a term by its own clock when the store does not answer, and not before', async () => {
    const lock = new MemoryLock()
    let lasted = 0
    await lead(candidacy(lock), async (term) => {
      if (term.token > 1n) return
      const from = performance.now()
      lock.failure = new StoreUnavailable('store', [])
      await new Promise((resolve) => term.signal.addEventListener('abort', resolve))
      lasted = performance.now() - from
      lock.failure = undefined
    })
    assert.ok(lasted > 0.5 * ttl, `${lasted} ms`)
  })

  test('does not run the work in a term that was over when the lock was granted', async () => {
    const lock = new MemoryLock()
    const late = { ...clock, now: () => (lock.token === 0n ? 0 : ttl) }
    const tokens: bigint[] = []
    await lead({ ...candidacy(lock), clock: late }, ({ token }) => tokens.push(token))
    assert.deepEqual(tokens, [2n])
  })

  test('gives up at its signal: at once while it waits, and after the work while it leads', async () => {
    const lock = new MemoryLock()
    const [one, other] = [new AbortController(), new AbortController()]
    const leading = lead(candidacy(lock, one.signal), async (term) => {
      await new Promise((resolve) => term.signal.addEventListener('abort', resolve))
      // The last words are still those of the leader.
      await term.write({ last: 'word' })
      return 'ended'
    })
    while (lock.session === '') await sleep(5)
    const waiting = lead(candidacy(lock, other.signal), () => 'never')
    other.abort(new Error('enough'))
    await assert.rejects(waiting, { message: 'enough' })
    one.abort()
    assert.equal(await leading, 'ended')
    assert.deepEqual([lock.written, lock.session], [[{ last: 'word' }], ''])
  })

  test('waits while the store is down, and fails when it refuses', async () => {
    const lock = new MemoryLock()
    lock.failure = new StoreUnavailable('store', [])
    const led = lead(candidacy(lock), () => 'done')
    await sleep(50)
    lock.failure = undefined
    assert.equal(await led, 'done')
    lock.failure = new StoreRefused('store', 'a session', 403, 'no right')
    await assert.rejects(
      lead(candidacy(lock), () => 'done'),
      StoreRefused,
    )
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

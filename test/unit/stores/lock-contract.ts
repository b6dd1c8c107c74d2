/** What `Lock` promises, for the locks of etcd and Consul. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { StoreUnavailable } from '../../../src/errors/stores.ts'
import type { Holding, Lock } from '../../../src/stores/lead/lock.ts'
import { answerOf, ModelStore, SILENCE_MS, type StoreKind } from './model-store.ts'
import { outcomeOf } from './virtual-time.ts'

export function holdingOf(outcome: Holding | string): Holding {
  return typeof outcome === 'string' ? assert.fail(outcome) : outcome
}

async function acquire(lock: Lock): Promise<Holding> {
  return holdingOf(await lock.take(await lock.open()))
}

/** A lock that is held, with a `ttl` of 12 s. */
export async function heldLock(t: TestContext, kind: StoreKind) {
  const store = new ModelStore(t, kind)
  const lock = store.connect()()
  return { store, time: store.time, lock, holding: await acquire(lock) }
}

export function testLock(kind: StoreKind): void {
  const { signal } = new AbortController()

  test('has one holder, and a higher token after each release', async (t) => {
    const { lock, holding } = await heldLock(t, kind)
    assert.equal(lock.name, 'job')
    const rival = await lock.open()
    assert.equal(await lock.take(rival), 'held')
    await lock.close(holding.session)
    assert.equal(await lock.renew(holding.session), 'ended')
    assert.equal(await lock.take(holding.session), 'held', 'a session that has ended takes no lock')
    assert.ok(holdingOf(await lock.take(rival)).token > holding.token)
  })

  test('repeats a take and a write without an effect, and refuses a write that was overtaken', async (t) => {
    const { lock, holding } = await heldLock(t, kind)
    assert.deepEqual(await lock.take(holding.session), holding)
    const first = holdingOf(await lock.write(holding, { key: '1' }))
    assert.deepEqual(await lock.write(holding, { key: '1' }), first)
    holdingOf(await lock.write(first, { key: '2' }))
    assert.equal(await lock.write(holding, { key: '1' }), 'over')
  })

  test("a former holder can neither write nor release its successor's lock", async (t) => {
    const { lock, holding } = await heldLock(t, kind)
    await lock.close(holding.session)
    assert.equal(await lock.write(holding, { key: 'late' }), 'over')
    const next = await acquire(lock)
    assert.equal(await lock.write(holding, { key: 'late' }), 'over')
    await lock.close(holding.session)
    holdingOf(await lock.write(next, { key: 'new' }))
    assert.equal(await lock.write(holding, { key: 'late' }), 'over')
  })

  test('is held only by the session that has taken it', async (t) => {
    const { lock, holding } = await heldLock(t, kind)
    const isHeld = () => lock.isHeld?.(holding.session, { kind: 'candidate' })
    await lock.write(holding, { key: '1' })
    assert.equal(await isHeld(), true)
    await lock.close(holding.session)
    assert.equal(await isHeld(), false)
    await acquire(lock)
    assert.equal(await isHeld(), false, 'another session has the same holder')
  })

  for (const ttl of [2_001, 2_900, 10_499])
    test(`stays held for ${ttl} ms after a renewal, and is free within a further second`, async (t) => {
      const store = new ModelStore(t, kind)
      const lock = store.connect()({ ttl })
      await lock.whenFree(signal)
      const { session } = await acquire(lock)
      const free = outcomeOf(lock.whenFree(signal))
      await store.time.advance(1_000)
      assert.equal(await lock.renew(session), 'renewed')
      await store.time.advance(ttl - 1)
      assert.equal(free.state, 'pending')
      await store.time.advance(1_000)
      assert.equal(free.state, 'resolved')
    })

  test('ends a read at its signal, so that the process can exit', async (t) => {
    const { store, time, lock } = await heldLock(t, kind)
    store.responseDelayOf = () => SILENCE_MS
    const stop = new AbortController()
    const free = outcomeOf(lock.whenFree(stop.signal))
    await time.advance(1)
    stop.abort('enough')
    await time.advance(1)
    assert.equal(free.result, 'enough')
  })

  const calls: Record<string, (lock: Lock, holding: Holding) => Promise<unknown>> = {
    open: (lock) => lock.open(),
    renew: (lock, { session }) => lock.renew(session),
    take: (lock, { session }) => lock.take(session),
    write: (lock, holding) => lock.write(holding, { key: '1' }),
    isHeld: async (lock, { session }) => lock.isHeld?.(session, { kind: 'candidate' }),
    close: (lock, { session }) => lock.close(session),
    whenFree: (lock) => lock.whenFree(signal),
  }
  for (const [name, call] of Object.entries(calls))
    test(`${name}() accepts no response of a proxy, and waits for a third of the ttl`, async (t) => {
      const { store, time, lock, holding } = await heldLock(t, kind)
      for (const foreign of [
        answerOf(200, { status: 'ok' }),
        answerOf(200, 'It works', 1),
        answerOf(404, 'no backend'),
      ]) {
        store.intercept = () => foreign
        await assert.rejects(time.settled(call(lock, holding)), { message: /this is not a response from/ })
      }
      store.responseDelayOf = () => SILENCE_MS
      await assert.rejects(time.settled(call(lock, holding)), StoreUnavailable)
      assert.equal(time.elapsed, 4_000)
    })
}

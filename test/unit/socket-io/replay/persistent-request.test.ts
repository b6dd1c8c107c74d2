import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requestPersistently } from '../../../../src/socket-io/replay/persistent-request.ts'
import { assertNoActiveTimer, clusterOf, failure, peer, virtualTime } from './scene.ts'

/** Each attempt fails with the result of `errorOf`, if it has one. */
function scene(errorOf: (attempt: number) => Error | undefined, isWanted?: () => boolean) {
  const attempts: unknown[] = []
  const closed = new AbortController()
  const { cluster } = clusterOf((target, _, payload) => {
    const error = errorOf(attempts.push([target, payload]))
    if (error !== undefined) throw error
    return 'response'
  })
  const payload = () => ({ attempt: attempts.length })
  const send = () =>
    requestPersistently({ cluster, signal: closed.signal }, peer('web', 2), 'topic', payload, isWanted)
  return { send, attempts, closed }
}

test('repeats a request to the same process of a member, with a fresh payload', async (t) => {
  const sim = await virtualTime(t)
  const { send, attempts } = scene((attempt) => (attempt === 1 ? failure('not-alive') : undefined))
  assert.equal((await sim.settled(send())).text(), 'response')
  assert.deepEqual(
    attempts,
    [0, 1].map((attempt) => [{ name: 'web', process: 2 }, { attempt }]),
  )
})

test('gives up after 15 s', async (t) => {
  const sim = await virtualTime(t)
  const startedAt = sim.now
  await assert.rejects(sim.settled(scene(() => failure('unreachable')).send()), { reason: 'unreachable' })
  assert.equal(Math.round((sim.now - startedAt) / 500), 30)
})

test('gives up at once without a subscriber, after another error, or if it is no longer wanted', async () => {
  for (const [error, isWanted] of [
    [failure('no-subscriber'), true],
    [new Error('closed'), true],
    [failure('broken'), false],
  ] as const) {
    const { send, attempts } = scene(
      () => error,
      () => isWanted,
    )
    await assert.rejects(send(), error)
    assert.equal(attempts.length, 1)
  }
})

test('keeps no process alive, and ends at a close', async () => {
  const { send, closed } = scene(() => failure('broken'))
  let ended: Promise<void> | undefined
  await assertNoActiveTimer(() => (ended = assert.rejects(send(), { name: 'AbortError' })))
  closed.abort()
  await ended
})

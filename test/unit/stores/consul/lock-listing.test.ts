/** Waiting for the release of many locks with one blocking query. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathOfKey } from '../../../../src/stores/consul/key-reads.ts'
import { LockListing } from '../../../../src/stores/consul/lock-listing.ts'
import type { StoreAnswer, StoreRequest } from '../../../../src/stores/lead/requests.ts'

/** A watch whose queries the test responds to. */
function setUp(t: TestContext) {
  const queries: (StoreRequest & { resolve(answer: StoreAnswer): void; reject(error: Error): void })[] = []
  const watch = new LockListing(
    (request) =>
      new Promise((resolve, reject) => {
        queries.push({ ...request, resolve, reject })
        request.signal?.addEventListener('abort', () => reject(request.signal?.reason))
      }),
  )
  const callers = new AbortController()
  t.after(() => callers.abort())
  /** Each call that has ended: its key, or its error. */
  const ended: string[] = []
  const wait = async (key: string) => {
    watch.whenFree(key, callers.signal).then(
      () => ended.push(key),
      (error) => ended.push(String(error)),
    )
    await nextTurn()
  }
  const latest = () => queries[queries.length - 1]
  /** Responds to the latest query with the session of each key. */
  const list = async (index: number, sessions: Record<string, string>) => {
    const body = Object.entries(sessions).map(([Key, Session]) => ({ Key, Session }))
    latest().resolve({ status: 200, body, index })
    await nextTurn()
  }
  return { queries, latest, callers, ended, wait, list }
}

test('resolves when the key has no session, or does not exist', async (t) => {
  for (const released of [{ job: '' }, {}]) {
    const { ended, wait, list } = setUp(t)
    await wait('job')
    await list(1, { job: 'one' })
    assert.deepEqual(ended, [])
    await list(2, released)
    assert.deepEqual(ended, ['job'])
  }
})

test('reads at once, and then blocks on the index of the last listing', async (t) => {
  const { latest, wait, list } = setUp(t)
  await wait('job')
  assert.equal(latest().path, '/v1/kv/job?recurse')
  assert.equal(latest().waits, false)
  await list(7, { job: 'one' })
  assert.equal(latest().path, '/v1/kv/job?recurse&index=7&wait=4000ms')
  assert.equal(latest().waits, true)
})

test('does not take a query that timed out for a release, and reads again', async (t) => {
  const { latest, ended, wait, list } = setUp(t)
  await wait('job')
  await list(7, { job: 'one' })
  await list(0, {})
  assert.deepEqual(ended, [])
  assert.equal(latest().path, '/v1/kv/job?recurse')
})

test('watches several keys with one query of their common prefix', async (t) => {
  const { queries, ended, wait, list } = setUp(t)
  for (const key of ['app/a', 'app/b', 'app/c']) await wait(key)
  const open = queries.filter(({ signal }) => !signal?.aborted).map(({ path }) => path)
  assert.deepEqual(open, ['/v1/kv/app/?recurse'])
  await list(1, { 'app/a': 'one', 'app/c': 'two' })
  assert.deepEqual(ended, ['app/b'])
})

test('does not query a prefix that Consul would redirect', async (t) => {
  const { latest, wait } = setUp(t)
  for (const key of ['app/..a', 'app/..b']) await wait(key)
  assert.equal(latest().path, '/v1/kv/app/?recurse')
})

test('aborts the query when no call waits, and forgets its listing', async (t) => {
  const { latest, callers, wait, list } = setUp(t)
  await wait('job')
  await list(1, {})
  await wait('job')
  assert.equal(latest().path, '/v1/kv/job?recurse')
  assert.equal(latest().signal?.aborted, false)
  callers.abort()
  await nextTurn()
  assert.equal(latest().signal?.aborted, true)
})

test('rejects with the error of the query', async (t) => {
  const { latest, ended, wait } = setUp(t)
  await wait('job')
  latest().reject(new Error('no server'))
  await nextTurn()
  assert.deepEqual(ended, ['Error: no server'])
})

test('accepts only responses that look like a listing of Consul', async (t) => {
  const { latest, wait } = setUp(t)
  await wait('job')
  const { isAnswer } = latest()
  assert.equal(isAnswer?.({ status: 200, body: [], index: 1 }), true)
  assert.equal(isAnswer?.({ status: 404, body: '', index: 1 }), true)
  assert.equal(isAnswer?.({ status: 200, body: [], index: 0 }), false)
  assert.equal(isAnswer?.({ status: 200, body: 'It works', index: 1 }), false)
})

test('escapes each segment of a key', () => {
  assert.equal(pathOfKey('a b/c?d'), '/v1/kv/a%20b/c%3Fd')
})

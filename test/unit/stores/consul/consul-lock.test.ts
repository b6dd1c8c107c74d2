/** The lock in a model of Consul. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InvalidArgument } from '../../../../src/errors/errors.ts'
import { StoreUnavailable } from '../../../../src/errors/stores.ts'
import { listAt, valueAt } from '../../../../src/stores/lead/requests.ts'
import { heldLock, holdingOf, testLock } from '../lock-contract.ts'
import { answerOf, ModelStore, SILENCE_MS } from '../model-store.ts'

testLock('consul')

test('names its holder, and writes and deletes keys', async (t) => {
  const { store, lock, holding } = await heldLock(t, 'consul')
  await lock.write(holding, { set: 'value', gone: null })
  const [take, write] = store
    .requestsTo(/txn/)
    .map(({ body }) => listAt(body).map((one) => valueAt(one, 'KV')))
  assert.deepEqual(take[0], {
    Verb: 'lock',
    Key: 'folkmoot/lead/job',
    Value: btoa('one'),
    Session: holding.session,
  })
  assert.equal(valueAt(take[1], 'Key'), 'folkmoot/lead-writes/job')
  assert.deepEqual(write.slice(2), [
    { Verb: 'set', Key: 'set', Value: btoa('value') },
    { Verb: 'delete', Key: 'gone' },
  ])
  assert.deepEqual(store.requestsTo(/v1\/kv/), [], 'only a write that fails needs a read')
})

test('does not know the outcome of a repeated write if its consistent read fails', async (t) => {
  const { store, time, lock, holding } = await heldLock(t, 'consul')
  await lock.write(holding, { key: '1' })
  store.responseDelayOf = ({ path }) => (path.endsWith('?consistent') ? SILENCE_MS : 0)
  await assert.rejects(time.settled(lock.write(holding, { key: '1' })), /within 4000 ms/)
})

test('is withheld for the ttl after Consul has ended its session', async (t) => {
  const { store, time, lock } = await heldLock(t, 'consul')
  store.model.disturb(time.now())
  await time.advance(lock.ttl - 1)
  const session = await lock.open()
  assert.equal(await lock.take(session), 'later')
  await time.advance(1)
  holdingOf(await lock.take(session))
})

test("relies on no more than the longest lock delay, and on its node's health", async (t) => {
  const store = new ModelStore(t, 'consul')
  const lock = store.connect()({ ttl: 90_500, node: 'web' })
  assert.equal(lock.ttl, 60_000)
  await lock.open()
  assert.deepEqual(store.requests[0].body, {
    Name: 'lead job',
    TTL: '90500ms',
    LockDelay: '60000ms',
    Behavior: 'release',
    Node: 'web',
    NodeChecks: ['serfHealth'],
  })
})

test('uses the shared node, and the agent only if that is refused', async (t) => {
  const store = new ModelStore(t, 'consul')
  const onRefusal = t.mock.fn()
  const lock = store.connect()({ sharedNode: { onRefusal } })
  const nodeAfter = async (status: number, body: unknown) => {
    store.intercept = ({ path }) => (path.endsWith('register') ? answerOf(status, body) : undefined)
    await lock.open()
    return valueAt(store.requests.at(-1)?.body, 'Node')
  }
  assert.equal(await nodeAfter(200, true), 'folkmoot-leaders')
  assert.deepEqual(store.requests[0].body, { Node: 'folkmoot-leaders', SkipNodeUpdate: true })
  await assert.rejects(nodeAfter(200, 'It works'), StoreUnavailable)
  assert.equal(await nodeAfter(403, 'Permission denied'), undefined)
  assert.equal(onRefusal.mock.callCount(), 1)
})

test('takes no token from a result without an index', async (t) => {
  const { store, lock, holding } = await heldLock(t, 'consul')
  store.intercept = () => answerOf(200, { Results: [{}] })
  await assert.rejects(lock.take(holding.session), /no result of operation 0/)
})

test('accepts only names that Consul leaves as they are', (t) => {
  const lockOf = new ModelStore(t, 'consul').connect()
  for (const name of ['a/b', 'a/', '..a', '작업']) lockOf({ name })
  for (const name of ['/a', 'a//b', 'a/.', '../a', '\ud800'])
    assert.throws(() => lockOf({ name }), InvalidArgument)
})

/** The lock in a model of etcd. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listAt, textAt } from '../../../../src/stores/lead/requests.ts'
import { heldLock, testLock } from '../lock-contract.ts'
import { answerOf } from '../model-store.ts'

const { signal } = new AbortController()

testLock('etcd')

test('writes and deletes keys together with the key that names the holder', async (t) => {
  const { store, lock, holding } = await heldLock(t, 'etcd')
  await lock.write(holding, { set: 'value', gone: null })
  assert.deepEqual(listAt(store.requests.at(-1)?.body, 'success'), [
    { requestPut: { key: btoa('/folkmoot/lead/job'), value: btoa('one'), lease: holding.session } },
    { requestPut: { key: btoa('set'), value: btoa('value') } },
    { requestDeleteRange: { key: btoa('gone') } },
  ])
})

for (const [ttl, watchMs] of [
  [3_000, 1_500],
  [60_000, 25_000],
])
  test(`watches from the next revision, for ${watchMs} ms with a ttl of ${ttl}`, async (t) => {
    const { store, time, lock, holding } = await heldLock(t, 'etcd')
    for (const at of [10_000, 20_000]) time.start(at, () => void lock.renew(holding.session))
    void store.connect()({ ttl }).whenFree(signal)
    await time.until(() => store.requestsTo(/watch/).length === 2)
    assert.equal(time.elapsed, watchMs)
    assert.equal(
      textAt(store.requestsTo(/watch/)[0].body, 'create_request', 'start_revision'),
      String(holding.token + 1n),
    )
  })

for (const ending of [{ canceled: true }, { events: [{ type: 'DELETE' }] }])
  test(`reads a watch up to ${JSON.stringify(ending)}`, async (t) => {
    const { store, time, lock } = await heldLock(t, 'etcd')
    // Only the second value would pass as a response.
    const stream = [{ created: true }, { header: { revision: '9' }, ...ending }].map(
      (result) => `${JSON.stringify({ result })}\n`,
    )
    store.intercept = ({ path }) => (path === '/v3/watch' ? answerOf(200, stream.join('')) : undefined)
    store.responseDelayOf = () => 1
    await time.settled(lock.whenFree(signal))
    assert.equal(time.elapsed, 2)
  })

/** How long a refused login counts as an outage. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { StoreRefused, StoreUnavailable } from '../../../../src/errors/stores.ts'
import { etcd } from '../../../../src/stores/etcd/index.ts'
import { Rotation } from '../../../../src/stores/lead/rotation.ts'
import { keptLog } from '../../../support/servers/fake-store.ts'
import { answerOf, ModelStore, USER } from '../model-store.ts'
import { outcomeOf, VirtualTime } from '../virtual-time.ts'

const REFUSAL = new StoreRefused('store', 'the user', 400, 'wrong password')

test('waits for two minutes from the first refusal of each rotation', async (t) => {
  const time = new VirtualTime(t)
  const { lines, logger } = keptLog()
  const rotation = new Rotation('store', logger)
  assert.equal(rotation.onRefused(REFUSAL), REFUSAL, 'the credentials have never worked')
  assert.deepEqual(lines, [])
  for (const round of [1, 2]) {
    rotation.onAccepted()
    await time.advance(3_600_000)
    assert.ok(rotation.onRefused(REFUSAL) instanceof StoreUnavailable)
    assert.equal(lines.at(-1), `${REFUSAL.message}. Waiting up to 120 s for new credentials`)
    await time.advance(119_999)
    assert.ok(rotation.onRefused(REFUSAL) instanceof StoreUnavailable, `rotation ${round}`)
    await time.advance(1)
    assert.equal(rotation.onRefused(REFUSAL), REFUSAL)
  }
})

/** A client that leads `held`. From now on, etcd responds like this to all requests but renewals. */
async function refusedClient(t: TestContext, status: number, message: string) {
  const store = new ModelStore(t, 'etcd')
  const client = etcd({ url: store.url, user: () => USER, logger: store.log.logger })
  const signals: AbortSignal[] = []
  void client.lead('held', ({ signal }) => new Promise(() => signals.push(signal)))
  await store.time.until(() => signals.length === 1)
  store.intercept = ({ path }) => {
    if (path.endsWith('authenticate')) return answerOf(400, { message: 'authentication failed' })
    return path.endsWith('keepalive') ? undefined : answerOf(status, { message })
  }
  return { time: store.time, client, signal: signals[0] }
}

test('lead() rejects if the password stays wrong, although etcd still renews a lease', async (t) => {
  const { time, client, signal } = await refusedClient(t, 401, 'invalid auth token')
  const led = outcomeOf(client.lead('job', () => undefined))
  await time.advance(119_000)
  assert.equal(led.state, 'pending')
  await time.advance(10_000)
  assert.ok(led.result instanceof StoreRefused)
  assert.equal(signal.aborted, false)
})

test('lead() rejects at once if a permission is revoked', async (t) => {
  const { time, client } = await refusedClient(t, 403, 'permission denied')
  const led = outcomeOf(client.lead('job', () => undefined))
  await time.advance(1)
  assert.ok(led.result instanceof StoreRefused)
})

/** A drain reports the waiting messages that it drops because their subscription was closed. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

const MESSAGES = 200

/** A subscriber that has handled a few of its messages, and has the others in a backlog. */
async function backlog(t: TestContext, hasOtherSubscription = false) {
  const sim = await simulate({
    nodes: 2,
    options: { logger: { debug() {}, info() {}, warn() {}, error() {} } },
  })
  t.after(() => sim.end())
  const [subscriber, publisher] = sim.nodes.map(({ cluster }) => cluster)
  const counts = { handled: 0 }
  const handler = () => new Promise((resolve) => setTimeout(resolve, 50)).then(() => counts.handled++)
  const subscribe = () => subscriber.subscribe('work', handler, { concurrency: 1 })
  if (hasOtherSubscription) subscriber.subscribe('work', () => undefined)
  const subscription = subscribe()
  await sim.settled(subscription.ready)
  for (let i = 0; i < MESSAGES; i++) await sim.settled(publisher.publish('work', i))
  await sim.advance(500)
  const drain = async (until?: () => unknown) =>
    (await sim.settled(subscriber.drain({ deadline: 40_000, ...(until && { until }) }))).how
  return { sim, subscription, subscribe, counts, drain }
}

test('says `undelivered` if `until` closes the subscription', async (t) => {
  const { subscription, drain } = await backlog(t)
  assert.equal(await drain(() => subscription.close()), 'undelivered')
})

test('says `undelivered` if the subscription is closed just before the drain, as by a shutdown signal', async (t) => {
  const { subscription, drain } = await backlog(t)
  subscription.close()
  assert.equal(await drain(), 'undelivered')
})

test('says `undelivered` although another subscription of the topic stays open', async (t) => {
  const { subscription, drain } = await backlog(t, true)
  assert.equal(await drain(() => subscription.close()), 'undelivered')
})

test('says `done` if the subscription stays open, and handles every message', async (t) => {
  const { counts, drain } = await backlog(t)
  assert.equal(await drain(), 'done')
  assert.equal(counts.handled, MESSAGES)
})

test('says `done` if a new subscription takes over the backlog', async (t) => {
  const { subscription, subscribe, counts, drain } = await backlog(t)
  subscription.close()
  subscribe()
  assert.equal(await drain(), 'done')
  assert.equal(counts.handled, MESSAGES)
})

test('says `done` if the backlog was dropped before the drain', async (t) => {
  const { sim, subscription, drain } = await backlog(t)
  subscription.close()
  await sim.advance('1s')
  assert.equal(await drain(), 'done')
})

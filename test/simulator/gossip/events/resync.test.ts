/** The event `resync` in virtual time. Each member listens for it alone, as a cache would. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Resync, ResyncCause } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  await sim.advance('10s')
  const [cache, ...others] = sim.nodes
  const causes: ResyncCause[] = []
  const members: Resync['members'][] = []
  cache.cluster.on('resync', (event) => {
    causes.push(...event.causes)
    members.push(event.members)
  })
  return { sim, cache, others, causes, members }
}

test('is not emitted for events, tags and a graceful leave', async (t) => {
  const { sim, others, causes } = await scene(t)
  await sim.settled(others[0].cluster.userEvent('invalidate', 'key'))
  await sim.settled(others[0].cluster.setTags({ role: 'db' }))
  await sim.settled(others[0].cluster.leave())
  await sim.advance('1m')
  assert.deepEqual(causes, [])
})

test('is emitted when a member crashes, and names only that member', async (t) => {
  const { sim, others, causes, members } = await scene(t)
  others[0].kill()
  await sim.advance('30s')
  assert.deepEqual(causes, ['member-failed'])
  assert.deepEqual(members, [[others[0].name]])
})

test('is emitted after a partition has healed, for any member if this one was alone', async (t) => {
  const { sim, cache, causes, members } = await scene(t)
  sim.partition([cache])
  await sim.advance('1m')
  causes.length = members.length = 0
  sim.heal()
  await sim.advance('2m')
  assert.deepEqual([...new Set(causes)].sort(), ['connection', 'member-join'])
  assert.equal(members[0], undefined)
})

test('is emitted when events cannot be recovered', async (t) => {
  const { sim, cache, others, causes, members } = await scene(t)
  const { cluster } = others[0]
  cache.pause()
  await sim.until(() => cluster.member(cache.name)?.status === 'failed')
  // More than the sender keeps.
  await sim.settled(Promise.all(Array.from({ length: 9_000 }, () => cluster.userEvent('invalidate'))))
  await sim.advance('30s')
  cache.resume()
  // The first one is for the pause itself.
  await sim.until(() => causes.filter((cause) => cause === 'events-lost').length > 1)
  assert.deepEqual(members.at(-1), [others[0].name])
})

test('is emitted for the join of a starting member, and not again when it is ready', async (t) => {
  const { sim, causes, members } = await scene(t)
  const [service] = await sim.start(1, { ready: false })
  await sim.advance('5s')
  assert.deepEqual([causes, members], [['member-join'], [[service.name]]])
  await sim.settled(service.cluster.setReady())
  await sim.advance('5s')
  assert.deepEqual(causes, ['member-join'])
})

test('repairs a cache whose invalidation a script has published before its join', async (t) => {
  const sim = await simulate({ nodes: 2, pool: 'apart' })
  t.after(() => sim.end())
  const [service, other] = sim.nodes
  await sim.settled(other.cluster.join([service.address]))
  await sim.advance('5s')
  const prices = new Map([['tea', 'old']])
  service.cluster.subscribe('invalidate', (message) => void prices.delete(message.text()))
  service.cluster.on('resync', () => prices.clear())

  const [{ cluster: script }] = await sim.start(1, { ready: false })
  await sim.settled(script.publish('invalidate', 'tea'))
  await sim.settled(script.join([service.address]))
  await sim.settled(script.drain())
  await sim.advance('5s')
  assert.deepEqual([...prices], [])
})

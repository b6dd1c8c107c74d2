/** When a handler that waits in `publish()` is released, and what its own sender is told. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FEATURE, OWN_FEATURES } from '../../../../src/links/frames/hello.ts'
import { hello, Script } from '../scripted.ts'

/** A handler with a backlog waits for a receiver that is alive, but takes nothing. */
async function stalled(features: number, reports: readonly string[]) {
  const { world, a, b, run, dial, publish } = new Script()
  b.answer = 'greeting'
  await publish('out', '', 'b')
  await b.link.send(hello({ features }), 'throttle out', ...reports)
  const inbound = await dial()
  const releasedAt: number[] = []
  const handler = () => a.publish('out', Buffer.alloc(2 ** 20), 'b').then(() => releasedAt.push(world.now))
  a.subscribe('in', handler, { concurrency: 1 })
  await inbound.send('message in', 'message in', 'message in')
  let told = ''
  while (releasedAt.length < 2 && world.now < 30_000) {
    await run(500)
    told ||= inbound.take('waiting')
    await b.link.send('throttle out')
  }
  return { releasedAt: releasedAt.slice(0, 2), told }
}

for (const [receiver, features, reports, releasedAt, told] of [
  ['that is slow', OWN_FEATURES, [], 28_500, 'waiting in #1'],
  ['that waits for a slow one', OWN_FEATURES, ['waiting out #1'], 28_500, 'waiting in #2'],
  ['in a cycle', OWN_FEATURES, ['waiting out #16'], 3_000, 'waiting in #16'],
  ['of an older release', OWN_FEATURES & ~FEATURE.waitChains, [], 3_000, 'waiting in #16'],
] as const)
  test(`lets one call pass, and the next at ${releasedAt} ms, for a receiver ${receiver}`, async () => {
    assert.deepEqual(await stalled(features, reports), { releasedAt: [1_500, releasedAt], told })
  })

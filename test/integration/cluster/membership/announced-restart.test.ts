/** `shutdown({ restart: true })` with real sockets, whose last byte must arrive before they close. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, listed, threadedMember } from '../../../support/processes/pool.ts'

test('lets the others wait for a member that has announced its restart', async (t) => {
  // No suspicion times out during the test, so only the watchers can report the failure.
  const options = { profile: 'lan', threads: 'one', suspicionMult: 100 } as const
  const [web, ...others] = await Promise.all(
    ['web', 'a', 'b', 'c'].map((nodeName) => threadedMember(t, { nodeName, ...options })),
  )
  for (const other of others) await other.join([addressOf(web)])
  for (const member of [web, ...others])
    await eventually('each watches all others', async () => (await member.stats()).gossip.watched === 3)
  const from = performance.now()
  await web.shutdown({ restart: true })
  await listed(others[0], 'web', 'failed')
  assert.ok(performance.now() - from >= 5_000)
})

/** The kernel closes the watch connections of a killed process, and its watchers report the failure. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { listed, threadedMember } from '../../../support/processes/pool.ts'

test('reports a killed process with the connections that ended as evidence', async (t) => {
  // No suspicion times out during the test, so only the watchers can report the failure.
  const options = { bind: '127.0.0.1:0', profile: 'lan', threads: 'one', suspicionMult: 100 } as const
  const web = await MemberProcess.start(t, { nodeName: 'web', ...options })
  const watchers = []
  for (const nodeName of ['a', 'b', 'c']) {
    const watcher = await threadedMember(t, { nodeName, ...options })
    await watcher.join([web.address])
    watchers.push(watcher)
  }
  for (const watcher of watchers)
    await eventually('each watches all others', async () => (await watcher.stats()).gossip.watched === 3)

  await web.kill()

  for (const watcher of watchers) {
    await listed(watcher, 'web', 'failed')
    const death = (await watcher.history('web')).find(({ change }) => change === 'dead')
    assert.match(death?.evidence ?? '', /^its connections to ([abc]) and (?!\1)[abc] ended$/)
  }
})

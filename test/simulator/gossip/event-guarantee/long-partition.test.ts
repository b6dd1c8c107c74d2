/** States omit senders that have been idle for a day, so a longer partition hides their events. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

test('emits resync for any member on each member that has missed events of exited senders', async (t) => {
  const [minute, hour] = [60_000, 3_600_000]
  const sim = await simulate({
    nodes: 5,
    options: {
      probeInterval: 10 * minute,
      pushPullInterval: 10 * minute,
      reconnectInterval: 10 * minute,
      reapInterval: hour,
      reconnectTimeout: 72 * hour,
    },
  })
  t.after(() => sim.end())
  const [first, second, witness, ...away] = sim.nodes
  sim.partition(away)
  await sim.advance(4 * hour)
  for (const sender of [first, second]) {
    await sim.settled(sender.cluster.userEvent('revoke'))
    await sim.advance(minute)
    sender.kill()
  }
  await sim.advance(25 * hour)
  const resynced: string[] = []
  for (const { name, cluster } of [witness, ...away])
    cluster.on('resync', ({ causes, members }) => {
      if (causes.includes('events-lost') && members === undefined) resynced.push(name)
    })
  sim.heal()
  await sim.advance(3 * hour)
  // One is for the events, and one for the absence. The witness was alone, so its cause is `connection`.
  assert.deepEqual(resynced.sort(), ['n4', 'n4', 'n5', 'n5'])
})

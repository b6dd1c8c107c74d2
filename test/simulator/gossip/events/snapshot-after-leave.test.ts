/** A graceful restart with a snapshot delivers no event twice. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

for (const rejoinAfterLeave of [false, true])
  test(`repeats no event from before or during a leave, with rejoinAfterLeave: ${rejoinAfterLeave}`, async (t) => {
    const sim = await simulate({
      nodes: 2,
      pool: 'apart',
      options: { snapshotPath: 'snapshot', rejoinAfterLeave },
    })
    t.after(() => sim.end())
    const [sender, web] = sim.nodes
    const { address, port } = sender.cluster.localMember()
    const join = () => sim.settled(web.cluster.join([`${address}:${port}`]))
    const received: string[] = []
    const listen = (cluster: Cluster) => cluster.on('user-event', ({ name }) => received.push(name))
    const send = async (name: string) => {
      await sim.settled(sender.cluster.userEvent(name))
      await sim.until(() => received.includes(name), '10s')
    }
    listen(web.cluster)
    await join()
    await send('before')
    const leaving = web.cluster.leave()
    await sim.advance('50ms')
    await send('during')
    await sim.settled(leaving)
    await sim.settled(web.cluster.shutdown())
    web.kill()
    await web.restart()
    listen(web.cluster)
    await join()
    await sim.advance('1m')
    await send('after')
    assert.deepEqual(received, ['before', 'during', 'after'])
  })

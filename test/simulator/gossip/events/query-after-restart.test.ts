/** A restarted member handles every query that is newer than its process, and none twice. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

const KEYS = ['AAAAAAAAAAAAAAAAAAAAAA==', 'AQEBAQEBAQEBAQEBAQEBAQ==']

async function scene(t: TestContext) {
  const handled: string[] = []
  const sim = await simulate({
    pool: 'apart',
    options: { snapshotPath: 'snapshot', suspicionMult: 100, pushPullInterval: 0, encryptionKeys: [KEYS[0]] },
    program: (cluster, { name }) =>
      cluster.on('query', (query) => {
        if (name === 'n2' && query.name !== 'missed') handled.push(query.name)
        return query.respond('here')
      }),
  })
  t.after(() => sim.end())
  const [sender, web, other] = sim.nodes
  for (const { cluster } of [web, other]) await sim.settled(cluster.join([sender.address]))
  await sim.until(() => sim.isOneView)
  /** Without TCP, the rejoin cannot exchange the clocks with the sender. */
  const restart = async () => {
    await sim.advance('2s')
    web.kill()
    sim.heal()
    sim.reject({ to: sender })
    sim.reject({ from: sender })
    await web.restart()
  }
  const restartAhead = async (queries: number) => {
    sim.partition([sender])
    for (let i = 0; i < queries; i++) other.cluster.query('missed', '', { timeout: 500 })
    await sim.advance('30s')
    await restart()
    await sim.until(() => web.cluster.memberCount === 3)
  }
  return { sim, sender, web, handled, restart, restartAhead }
}

// The second sender is further behind than `queryBuffer`.
for (const missed of [3, 600])
  test(`handles new queries of a member that has missed ${missed}`, async (t) => {
    const { sim, sender, web, handled, restartAhead } = await scene(t)
    await restartAhead(missed)
    const queries = ['one', 'two'].map((name) => sender.cluster.query(name, '', { nodes: [web.name] }))
    for (const { finished } of queries) assert.deepEqual((await sim.settled(finished)).silent, [])
    await sim.advance('30s')
    assert.deepEqual(handled.sort(), ['one', 'two'])
  })

test('takes part in a key operation of a member that has missed queries', async (t) => {
  const { sim, sender, restartAhead } = await scene(t)
  await restartAhead(3)
  await sim.settled(sender.cluster.keys.install(KEYS[1]))
  assert.deepEqual(
    { ...(await sim.settled(sender.cluster.keys.list())).keys },
    { [KEYS[0]]: 3, [KEYS[1]]: 3 },
  )
})

test('ignores the retries of a query that its previous process has handled', async (t) => {
  const { sim, sender, web, handled, restart } = await scene(t)
  sim.cut(web, sender, 'udp')
  const { finished } = sender.cluster.query('once', '', { timeout: 30_000 })
  await restart()
  assert.deepEqual((await sim.settled(finished)).silent, [web.name])
  assert.deepEqual(handled, ['once'])
})

/** Without a snapshot, a member handles no query of its previous process, and every query after its join. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type SimulatedProcess, simulate } from 'folkmoot/simulator'

/** Four members, which join only when a test says so. `handled` has the queries of all processes of `web`. */
async function scene(t: TestContext) {
  const handled: string[] = []
  const sim = await simulate({
    nodes: 4,
    pool: 'apart',
    options: { suspicionMult: 100 },
    program: (cluster, { name }) =>
      cluster.on('query', (query) => {
        if (name === 'n2') handled.push(query.name)
        return query.respond('here')
      }),
  })
  t.after(() => sim.end())
  const [sender, web, other, paused] = sim.nodes
  const join = (node: SimulatedProcess, seed: SimulatedProcess) =>
    sim.settled(node.cluster.join([seed.address]))
  const form = async (...nodes: SimulatedProcess[]) => {
    for (const node of nodes) await join(node, sender)
    await sim.advance('5s')
  }
  const ask = async (name: string, from = sender) => {
    const { silent } = await sim.settled(from.cluster.query(name, '', { nodes: [web.name] }).finished)
    assert.deepEqual(silent, [])
  }
  const restart = async (...nodes: SimulatedProcess[]) => {
    for (const node of nodes) node.kill()
    for (const node of nodes) await node.restart()
  }
  return { sim, sender, web, other, paused, handled, join, form, ask, restart }
}

type Scene = Awaited<ReturnType<typeof scene>>

const RETURNS: Record<string, (scene: Scene) => Promise<unknown>> = {
  'joins at once': async ({ web, other, restart, join }) => {
    await restart(web)
    await join(web, other)
  },
  'joins only after the gossip has arrived': ({ web, restart }) => restart(web),
  'is joined by an old member': async ({ web, other, restart, join }) => {
    await restart(web)
    await join(other, web)
  },
  'is joined by a member that has restarted too': async ({ web, other, restart, join }) => {
    await restart(web, other)
    await join(other, web)
  },
  'joins such a member, and then the cluster': async ({ sender, web, other, restart, join }) => {
    await restart(web, other)
    await join(web, other)
    await join(web, sender)
  },
}

for (const [how, comeBack] of Object.entries(RETURNS))
  for (const isAway of [false, true])
    test(`handles no query again if it ${how}${isAway ? ', beside a paused member' : ''}`, async (t) => {
      const all = await scene(t)
      const { sim, web, other, paused, handled, form, ask, join } = all
      await form(web, other, paused)
      if (isAway) paused.pause()
      await ask('old')
      if (isAway) await sim.advance('3s')
      await comeBack(all)
      if (isAway) paused.resume()
      await sim.advance('1s')
      await join(web, all.sender)
      await sim.advance('10s')
      await ask('new')
      await sim.advance('10s')
      assert.deepEqual(handled, ['old', 'new'])
    })

test('handles the queries of a member whose clock is behind that of its seed', async (t) => {
  const { sim, sender, web, other, handled, join, form, ask } = await scene(t)
  await form(other)
  sim.partition([sender])
  for (let i = 0; i < 3; i++) other.cluster.query('missed', '', { timeout: 500 })
  await sim.advance('20s')
  sim.heal()
  sim.reject({ to: sender })
  sim.reject({ from: sender })
  await join(web, other)
  assert.equal((await sim.settled(sender.cluster.stats())).serf.query_time, 1)
  await ask('one')
  await ask('two')
  await sim.advance('10s')
  assert.deepEqual(handled, ['one', 'two'])
})

test('handles the queries of both clusters after a merge, each once', async (t) => {
  const { sim, web, other, paused, handled, join, form, ask } = await scene(t)
  await form(web)
  await join(paused, other)
  for (let i = 0; i < 3; i++) other.cluster.query('before', '', { timeout: 500 })
  await sim.advance('20s')
  await join(web, other)
  await ask('behind')
  await ask('ahead', other)
  await sim.advance('10s')
  assert.deepEqual(handled, ['behind', 'ahead'])
})

test('handles its own query before a join once', async (t) => {
  const { sim, sender, web, other, handled, join, form } = await scene(t)
  await form(other)
  for (let i = 0; i < 3; i++) sender.cluster.query('before', '', { timeout: 500 })
  await sim.advance('20s')
  web.cluster.query('own', '', { timeout: 10_000 })
  await join(web, sender)
  await sim.advance('10s')
  assert.deepEqual(handled, ['own'])
})

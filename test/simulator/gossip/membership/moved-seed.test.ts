/** A seed leaves, and restarts with its name while the other members still list its address. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

/** The first two nodes are the seeds of the third. The fourth is a cluster of its own. */
async function afterLeaves(t: TestContext) {
  const sim = await simulate({ nodes: 4, pool: 'apart' })
  t.after(() => sim.end())
  const [seed, secondSeed, member, stranger] = sim.nodes
  const warnings: string[] = []
  const warn = (text: string) => text.includes('the seed') && warnings.push(text)
  const seeds = [seed.address, secondSeed.address]
  member.kill()
  await member.restart({ seeds, logger: { debug() {}, info() {}, warn, error() {} } })
  await sim.advance('5s')
  for (const node of [seed, secondSeed]) {
    await sim.settled(node.cluster.leave())
    node.kill()
  }
  await sim.advance('1m')
  return { sim, seed, secondSeed, member, stranger, seeds, warnings }
}

test('warns if the seed brings the members of another cluster', async (t) => {
  const { sim, seed, member, stranger, warnings } = await afterLeaves(t)
  await seed.restart({ seeds: [stranger.address] })
  await sim.advance('2m')
  assert.equal(member.cluster.member(stranger.name)?.status, 'alive')
  assert.equal(warnings.length, 1)
  for (const part of [seed.address, `"${seed.name}"`, `"${stranger.name}"`, 'label'])
    assert.ok(warnings[0].includes(part), `${part} in: ${warnings[0]}`)
})

test('does not warn if the seeds have found each other first', async (t) => {
  const { sim, seed, secondSeed, member, seeds, warnings } = await afterLeaves(t)
  for (const node of [seed, secondSeed]) await node.restart({ seeds })
  await sim.advance('2m')
  assert.equal(member.cluster.members({ status: 'alive' }).length, 3)
  assert.deepEqual(warnings, [])
})

for (const label of [undefined, 'shop'])
  test(`recommends a second seed in a deploy through a single one, ${label ? 'with' : 'without'} a label`, async (t) => {
    const warnings: string[] = []
    const warn = (text: string) => text.includes('the seed') && warnings.push(text)
    const logger = { debug() {}, info() {}, warn, error() {} }
    const sim = await simulate({ nodes: 1, pool: 'apart', options: { logger, ...(label && { label }) } })
    t.after(() => sim.end())
    const [seed] = sim.nodes
    const seeds = [seed.address]
    await sim.start(2, { seeds })
    await sim.settled(seed.cluster.leave())
    seed.kill()
    await seed.restart({ seeds })
    await sim.start(1, { seeds })
    await sim.advance('2m')
    assert.ok(sim.isOneView)
    assert.equal(warnings.length, 1)
    assert.match(warnings[0], /In a deploy.*a second address to seeds/)
    if (label) assert.doesNotMatch(warnings[0], /label/)
  })

/** A member that cannot rejoin from its snapshot says so. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

/** The warnings of a member in the minutes after its restart. */
async function warningsAfterRestart(t: TestContext, peer: 'runs' | 'is gone') {
  const sim = await simulate({ nodes: 2, pool: 'apart', options: { snapshotPath: '/snapshot' } })
  t.after(() => sim.end())
  const [one, two] = sim.nodes
  await sim.settled(one.cluster.join([two.address]))
  await sim.advance('2s')
  one.kill()
  if (peer === 'is gone') two.kill()
  const warnings: { text: string; afterMs: number }[] = []
  const startedAt = sim.now
  const warn = (text: string) => warnings.push({ text, afterMs: sim.now - startedAt })
  await one.restart({ logger: { debug() {}, info() {}, warn, error() {} } })
  await sim.advance('5m')
  return warnings.filter(({ text }) => text.includes('snapshot'))
}

test('warns once, within a minute, and names the remedy', async (t) => {
  const warnings = await warningsAfterRestart(t, 'is gone')
  assert.equal(warnings.length, 1)
  assert.ok(warnings[0].afterMs < 60_000)
  assert.match(warnings[0].text, /cannot rejoin .* the option seeds .* -retry-join/)
})

test('does not warn after a rejoin', async (t) => {
  assert.deepEqual(await warningsAfterRestart(t, 'runs'), [])
})

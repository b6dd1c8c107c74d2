/** The steps of "A leaked key" in the security guide, while endless streams are open. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const [LEAKED, NEW] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'))

async function* feed() {
  for (;;) yield await new Promise((resolve) => setTimeout(resolve, 200, 'order'))
}

function follow(reader: Cluster, name: string) {
  const stream = { parts: 0, state: 'open' }
  const read = async () => {
    for await (const _ of await reader.request(name, 'feed', '', { stream: true })) stream.parts += 1
  }
  read().catch(({ reason }) => Object.assign(stream, { state: reason }))
  return stream
}

for (const [direction, reader, writer] of [
  ['reads', 2, 'n1'],
  ['writes', 0, 'n3'],
] as const)
  test(`a stream that the excluded member ${direction} ends within 35 s, and one between trusted members goes on`, async (t) => {
    // With slow failure detection, the excluded member does not hang up by itself.
    const sim = await simulate({ nodes: 3, options: { encryptionKeys: [LEAKED], suspicionMult: 100 } })
    t.after(() => sim.end())
    const all = sim.nodes.map(({ cluster }) => cluster)
    for (const cluster of all) cluster.subscribe('feed', feed)
    const [excluded, trusted] = [follow(all[reader], writer), follow(all[1], 'n1')]
    await sim.advance('2s')
    assert.ok(excluded.parts > 0)

    const changes = all.slice(0, 2).map(({ keys }) => keys.setLocal({ encryptionKeys: [NEW] }))
    const steps = Promise.all(changes).then(() => all[1].forceLeave('n3'))
    await sim.advance('35s')
    await steps
    assert.equal(excluded.state, 'broken')
    const before = trusted.parts
    await sim.advance('10s')
    assert.equal(trusted.state, 'open')
    assert.ok(trusted.parts > before)
  })

/** After an outage of up to 80 s, all lists are right within 5 s, also if the members have failed each other. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const MAX_HEALING_MS = 5_000
const OUTAGES_S = IS_FULL_MATRIX ? [10, 25, 40, 55, 70, 80] : [10, 40, 80]

type Sever = (sim: Simulation, from: SimulatedProcess, to: SimulatedProcess) => void

const NETWORKS: Record<string, Sever> = {
  drops: (sim, from, to) => sim.cut(from, to),
  refuses(sim, from, to) {
    sim.cut(from, to, 'udp')
    sim.reject({ from, to })
  },
}

/** The members, and the parts into which they are split. */
const SPLITS = [
  [2, 2],
  [3, 3],
  [4, 2],
  // Where packets are refused, this cluster takes most of the other members for crashed.
  [20, 3],
  ...(IS_FULL_MATRIX
    ? [
        [3, 2],
        [10, 2],
        [10, 10],
        [40, 2],
      ]
    : []),
]

/** The time until all members list each other, and have the tags that one has set during the outage. */
async function healingMs(nodes: number, parts: number, sever: Sever, outageS: number): Promise<number> {
  const sim = await simulate({ seed: nodes + outageS, nodes, pool: 'formed' })
  try {
    await sim.advance('5s')
    for (const [i, from] of sim.nodes.entries())
      for (const [k, to] of sim.nodes.entries()) if (i % parts !== k % parts) sever(sim, from, to)
    const tags = { version: '2' }
    sim.nodes[0].cluster.setTags(tags).catch(() => undefined)
    await sim.advance(outageS * 1_000)
    sim.heal()
    const hasChange = ({ cluster }: SimulatedProcess) =>
      cluster.members({ status: 'alive', tags }).length === 1
    return await sim.until(() => sim.isOneView && sim.nodes.every(hasChange))
  } finally {
    await sim.end()
  }
}

for (const [network, sever] of Object.entries(NETWORKS))
  for (const [nodes, parts] of SPLITS)
    test(`${nodes} members in ${parts} parts heal within 5 s on a network that ${network} packets`, async () => {
      for (const outageS of OUTAGES_S) {
        const tookMs = await healingMs(nodes, parts, sever, outageS)
        assert.ok(tookMs <= MAX_HEALING_MS, `${Math.round(tookMs)} ms after an outage of ${outageS} s`)
      }
    })

/** The table of settings under "Detecting an unreachable host sooner" in the reference. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { rowsOf, textOf } from '../../../integration/docs/pages.ts'

const SETTINGS: Record<string, ClusterOptions> = {
  'the defaults': {},
  '`suspicionMult: 2`': { suspicionMult: 2 },
  '`probeInterval: 500, probeTimeout: 250`': { probeInterval: 500, probeTimeout: 250 },
}
const TOLERANCE_MS = 750

const rows = rowsOf(textOf('docs/reference/limits.md'))
const millisecondsIn = (cell: string) => 1_000 * Number(/([\d.]+) s/.exec(cell)?.[1])

/** Pauses a member, and later cuts it off. Returns the time until all others have reported that. */
async function play(options: ClusterOptions, nodes: number, seed: number, pauseMs: number): Promise<number> {
  let failures = 0
  const sim = await simulate({
    seed,
    nodes,
    options,
    program: (cluster) => cluster.on('member-failed', () => (failures += 1)),
  })
  try {
    // Each seed meets another phase of the probes.
    await sim.advance(8_000 + seed * 333)
    const [victim, ...others] = sim.nodes
    victim.pause()
    await sim.advance(pauseMs)
    victim.resume()
    await sim.advance('15s')
    assert.equal(failures, 0, `failures after a pause among ${nodes} members, with seed ${seed}`)

    const cutAt = Date.now()
    sim.partition([victim], others)
    await sim.until(
      () => others.every(({ cluster }) => cluster.member(victim.name)?.status === 'failed'),
      '1m',
    )
    return Date.now() - cutAt
  } finally {
    await sim.end()
  }
}

for (const [name, options] of Object.entries(SETTINGS))
  test(`tolerates a pause and reports a lost host as the manual says, with ${name}`, async () => {
    const [, , detection, pause] = rows.find(([cell]) => cell === name) ?? assert.fail('the row is missing')
    const times: number[] = []
    for (const nodes of [3, 5, 8])
      for (const seed of [1, 2, 3]) times.push(await play(options, nodes, seed, millisecondsIn(pause)))
    const median = times.sort((a, b) => a - b)[times.length >> 1]
    assert.ok(Math.abs(median - millisecondsIn(detection)) <= TOLERANCE_MS, `${times.join(', ')} ms`)
  })

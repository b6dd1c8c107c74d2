/** False positives in simulated clusters that lose a quarter of all datagrams. */

import type { ClusterOptions } from '../../src/options/options.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { isFailure, restingPool } from '../../test/support/simulated/pool.ts'

const LOSS = 0.25
const FULL = { members: 64, minutes: 100, clusters: 16 }
const QUICK = { members: 16, minutes: 2, clusters: 1 }

function measure({ members, minutes, clusters }: typeof FULL, options: ClusterOptions) {
  const found = { 'member-minutes': members * minutes * clusters, suspicions: 0, 'false positives': 0 }
  for (let seed = 1; seed <= clusters; seed++) {
    const { world, nodes } = restingPool(members, { seed, options, keep: isFailure })
    world.network.weather = { ...world.network.weather, loss: LOSS }
    world.run(minutes * 60_000)
    found['false positives'] += world.transitions.length
    for (const node of nodes) found.suspicions += node.stats()['memberlist.msg.suspect'] ?? 0
  }
  return found
}

export async function run({ size }: Context): Promise<SectionResult> {
  const plan = size === 'quick' ? QUICK : FULL
  const withTcp = measure(plan, {})
  const withoutTcp = measure({ ...plan, clusters: Math.ceil(plan.clusters / 8) }, { tcpFallbackPings: false })
  const title = 'False positives at 25% packet loss'
  const rows = [
    { 'TCP pings': 'on', ...withTcp },
    { 'TCP pings': 'off', ...withoutTcp },
  ]
  return {
    title,
    method: `Clusters of ${plan.members} members in virtual time, with the LAN profile. No member fails.`,
    tables: [{ title, rows, note: 'Each member that reports a suspicion or a failure counts.' }],
    plots: [],
  }
}

/** The subject `membership`: an incident in a cluster that lives under a lasting condition. */
import type { Cluster } from 'folkmoot'
import type { simulate } from 'folkmoot/simulator'
import { Draws, type Range } from '../../../support/draws.ts'
import { BASIC_INCIDENTS, type Step } from '../../../support/simulated/incidents/basic.ts'
import { CONDITIONS } from '../../../support/simulated/incidents/conditions.ts'
import { PublicFleet } from '../../../support/simulated/incidents/public-fleet.ts'
import type { HistoryKey } from '../compare.ts'
import type { Played } from './player.ts'

/** The histories of a row take these sizes in turn. Large clusters cost most of the time, so they are few. */
const SIZES: readonly Range[] = [
  [3, 5],
  [5, 9],
  [2, 4],
  [8, 16],
  [3, 5],
  [5, 9],
  [3, 6],
  [17, 50],
]
/** Traffic and false reports are counted for at least this long after the incident. */
const AFTERMATH_MS = 12_000

const INCIDENTS: Readonly<Record<string, Step>> = BASIC_INCIDENTS

export async function playMembership(
  simulator: typeof simulate,
  { row, seed, index }: HistoryKey,
): Promise<Played> {
  const [, condition, incident] = row.split('/')
  const draws = new Draws(row, seed, index)
  const size = draws.magnitude(SIZES[index % SIZES.length])
  const fleet = await PublicFleet.start(simulator, draws, size)
  try {
    CONDITIONS[condition](fleet)
    await fleet.wait([16_000, 22_000])
    const before = await trafficOf(fleet)
    await INCIDENTS[incident](fleet)
    const convergenceMs = await fleet.converge()
    await fleet.sim.advance(Math.max(0, AFTERMATH_MS - convergenceMs))
    const after = [...(await trafficOf(fleet))]
    const added = (key: keyof Traffic): number =>
      after.reduce((sum, [cluster, traffic]) => sum + traffic[key] - (before.get(cluster)?.[key] ?? 0), 0)
    const figures = {
      'seconds until right': convergenceMs / 1_000,
      'false reports': fleet.falseReports,
      'datagrams in kB': added('bytes') / 1_000,
      connections: added('connections'),
    }
    return { work: `${size} members`, figures }
  } finally {
    await fleet.sim.end()
  }
}

interface Traffic {
  bytes: number
  connections: number
}

async function trafficOf({ sim, running }: PublicFleet): Promise<Map<Cluster, Traffic>> {
  const entries = running.map(async ({ cluster }): Promise<[Cluster, Traffic]> => {
    const { detector, gossip } = await cluster.stats()
    const total = (name: string): number => (detector[name] ?? 0) + (gossip[name] ?? 0)
    return [cluster, { bytes: total('memberlist.udp.sent'), connections: total('memberlist.tcp.accept') }]
  })
  return new Map(await sim.settled(Promise.all(entries)))
}

/** The subject `membership`: an incident in a cluster that lives under a lasting condition. */
import type { Cluster } from 'folkmoot'
import type { simulate, Weather } from 'folkmoot/simulator'
import type { HistoryKey } from '../compare.ts'
import { Draws, type Range } from '../draws.ts'
import { Fleet } from './fleet.ts'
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

type Step = (fleet: Fleet) => unknown

const weather =
  (faults: Partial<Weather>): Step =>
  ({ sim }) => {
    sim.weather = faults
  }
const stalls =
  (stoppedMs: Range, runningMs: Range): Step =>
  (fleet) =>
    fleet.stall(fleet.running, stoppedMs, runningMs)

export const CONDITIONS: Readonly<Record<string, Step>> = {
  calm: () => undefined,
  lossy: weather({ loss: 0.15 }),
  regions: weather({ loss: 0.01, delay: [40, 150] }),
  satellite: weather({ delay: [450, 550] }),
  quota: stalls([78, 82], [18, 22]),
  busy: stalls([100, 400], [5, 100]),
  hiccups: stalls([500, 1_500], [3_000, 10_000]),
  starved: stalls([500, 2_500], [5, 50]),
  thrashing: stalls([1_500, 5_000], [5, 50]),
  'one-starved': (fleet) => fleet.stall(fleet.running.slice(0, 1), [500, 2_500], [5, 50]),
  proxied({ sim, running }) {
    for (const node of running) sim.proxy(node)
  },
}

const crash: Step = (fleet) => fleet.kill(fleet.pick(1))
const loseZone: Step = (fleet) => fleet.unplug(fleet.pickShare(1 / 3))
const duringDeploy =
  (incident: Step): Step =>
  async (fleet) => {
    const replaced = fleet.pickShare(1 / 3)
    await fleet.leave(replaced)
    await fleet.add(replaced.length)
    await fleet.wait([100, 1_500])
    incident(fleet)
  }

/** The time until all lists are right is measured from the end of an incident. */
export const INCIDENTS: Readonly<Record<string, Step>> = {
  nothing: ({ sim }) => sim.advance('1m'),
  crash,
  'third-crashes': (fleet) => fleet.kill(fleet.pickShare(1 / 3)),
  'most-crash': (fleet) => fleet.kill(fleet.pickShare(0.8)),
  'host-lost': (fleet) => fleet.unplug(fleet.pick(1)),
  'zone-lost': loseZone,
  'crash-in-deploy': duringDeploy(crash),
  'zone-lost-in-deploy': duringDeploy(loseZone),
  async 'zone-replaced'(fleet) {
    const size = fleet.running.length
    loseZone(fleet)
    await fleet.wait([0, 6_000])
    await fleet.add(size - fleet.running.length)
  },
  'scale-out': (fleet) => fleet.add(Math.min(20, fleet.running.length)),
  'scale-in': (fleet) => fleet.leave(fleet.pickShare(1 / 2)),
  tags: (fleet) => fleet.changeTags(fleet.pick(1)[0]),
  async 'crash-restart'(fleet) {
    const crashed = fleet.pickShare(1 / 3)
    fleet.kill(crashed)
    await fleet.wait([0, 3_000])
    for (const node of crashed) await fleet.restart(node)
  },
  'short-split': (fleet) => fleet.split(fleet.pickShare(1 / 2), [5_000, 20_000]),
  'long-split': (fleet) => fleet.split(fleet.pickShare(1 / 2), [60_000, 90_000]),
  /** A laptop is closed, and misses the crash of another member. */
  async sleep(fleet) {
    const [laptop, ...victims] = fleet.pick(2)
    const wake = fleet.pause([laptop])
    setTimeout(() => fleet.kill(victims), 1_000)
    await fleet.split([laptop], [10_000, 90_000])
    wake()
  },
  /** A migration of the virtual machines, which one of them does not survive. */
  async 'freeze-all'(fleet) {
    const thaw = fleet.pause(fleet.running)
    await fleet.wait([2_000, 10_000])
    fleet.unplug(fleet.pick(1))
    thaw()
  },
}

export async function playMembership(
  simulator: typeof simulate,
  { row, seed, index }: HistoryKey,
): Promise<Played> {
  const [, condition, incident] = row.split('/')
  const draws = new Draws(row, seed, index)
  const size = draws.magnitude(SIZES[index % SIZES.length])
  const fleet = await Fleet.start(simulator, draws, size)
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

async function trafficOf({ sim, running }: Fleet): Promise<Map<Cluster, Traffic>> {
  const entries = running.map(async ({ cluster }): Promise<[Cluster, Traffic]> => {
    const { detector, gossip } = await cluster.stats()
    const total = (name: string): number => (detector[name] ?? 0) + (gossip[name] ?? 0)
    return [cluster, { bytes: total('memberlist.udp.sent'), connections: total('memberlist.tcp.accept') }]
  })
  return new Map(await sim.settled(Promise.all(entries)))
}

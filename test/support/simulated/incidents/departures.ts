/** Members crash, vanish, slow down or are replaced. */
import type { PoolFleet, PoolIncidents } from './pool-fleet.ts'

const RACK_SHARE = 0.1
export const DEPLOY_BATCHES = 5

/** Call it before a deploy. */
export const batchSizeOf = (members: number): number => Math.ceil(members * 0.02)

/** Members with new names join, and then as many of the oldest leave. Returns the longer of both times. */
async function replaceBatch(fleet: PoolFleet, size: number): Promise<number> {
  const old = fleet.running.slice(0, size)
  await fleet.add(size)
  const joinMs = await fleet.converge()
  const leaves = old.map((node) => node.command({ type: 'leave' }))
  const leaveMs = fleet.untilAgreed(fleet.running.slice(size))
  fleet.untilAnswered(leaves)
  fleet.kill(old)
  return Math.max(joinMs, leaveMs)
}

export const DEPARTURES = {
  'rack-crashes': (fleet) => fleet.kill(fleet.pickShare(RACK_SHARE)),
  'half-crashes': (fleet) => fleet.kill(fleet.pickShare(1 / 2)),
  'rack-lost': (fleet) => fleet.unplug(fleet.pickShare(RACK_SHARE)),
  'most-lost': (fleet) => fleet.unplug(fleet.pickShare(0.8)),
  'two-survive': (fleet) => fleet.unplug(fleet.pick(fleet.running.length - 2)),
  'one-survives': (fleet) => fleet.unplug(fleet.pickShare(1)),
  replacement: (fleet) => replaceBatch(fleet, 1),

  /** The time of the slowest batch. */
  async deploy(fleet) {
    const size = batchSizeOf(fleet.running.length)
    let longestMs = 0
    for (let i = 0; i < DEPLOY_BATCHES; i++) longestMs = Math.max(longestMs, await replaceBatch(fleet, size))
    return longestMs
  },

  /** Each pause is long enough to look like a suspended process, and ends before an ack can arrive. */
  async 'crash-in-thrashing'(fleet) {
    fleet.stall(fleet.running, [3_500, 5_000], [0.1, 0.5])
    await fleet.advance(10_000)
    fleet.kill(fleet.pick(1))
    await fleet.advance(60_000)
    return 0
  },

  /** The failed probes of the only member whose turns do not get slower. */
  async 'rising-load'(fleet) {
    const [punctual, ...others] = fleet.running
    for (const turnMs of [400, 700, 1_000, 1_300]) {
      for (const node of others) node.slow(turnMs)
      await fleet.advance(15_000)
    }
    return punctual.stats()['probe.failed'] ?? 0
  },
} satisfies PoolIncidents

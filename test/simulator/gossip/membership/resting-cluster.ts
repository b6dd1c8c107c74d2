/** A formed cluster for tests that use only the public API. */
import type { TestContext } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { type SimulatedProcess, simulate } from 'folkmoot/simulator'

const POLL_INTERVAL_MS = 250
const MAX_WAIT_MS = 60_000

export async function restingCluster(
  t: TestContext,
  nodes: number,
  options: ClusterOptions = {},
  seed?: number,
) {
  /** The members that any member has reported as failed. */
  const failed = new Set<string>()
  const sim = await simulate({
    nodes,
    ...(seed !== undefined && { seed }),
    pool: 'formed',
    options: { compression: false, ...options },
    program(cluster) {
      cluster.on('member-failed', ({ members }) => {
        for (const { name } of members) failed.add(name)
      })
    },
  })
  t.after(() => sim.end())
  await sim.advance('5s')
  const running = (): SimulatedProcess[] => sim.nodes.filter(({ isUp }) => isUp)
  return {
    sim,
    failed,
    /** The milliseconds until the condition holds for all running members, and at most a minute. */
    async untilAll(condition: (node: SimulatedProcess) => boolean): Promise<number> {
      const startedAt = sim.now
      while (!running().every(condition) && sim.now < startedAt + MAX_WAIT_MS)
        await sim.advance(POLL_INTERVAL_MS)
      return Math.round(sim.now - startedAt)
    },
    /** The sum of a counter. */
    async total(name: string, among: readonly SimulatedProcess[] = running()): Promise<number> {
      const all = await sim.settled(Promise.all(among.map(({ cluster }) => cluster.stats())))
      return all.reduce((sum, { detector, gossip }) => sum + (detector[name] ?? 0) + (gossip[name] ?? 0), 0)
    },
  }
}

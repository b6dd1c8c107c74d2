/** What happens to every cluster in production: a host is lost, and a deploy replaces members. */
import type { Tries } from '../../test/support/simulated/convergence.ts'
import { isFailure, Meter, type Pool, restingPool } from '../../test/support/simulated/pool.ts'
import type { SimulatedNode } from '../../test/support/simulated/simulator.ts'

export interface Incident {
  /** From the last action until all members had the result; Infinity after the limit. */
  ms: number
  /** Reports of a running member as failed. */
  falsePositives: number
  /** Per member and second. */
  datagrams: number
  bytes: number
}

const LIMIT_MS = 300_000
const CHECK_INTERVAL_MS = 5
const BATCH_SHARE = 0.02
export const BATCHES = 5

function poolOf({ members, loss, seed, options }: Tries): Pool {
  const pool = restingPool(members, { seed, options, keep: isFailure })
  pool.world.network.weather = { ...pool.world.network.weather, loss }
  return pool
}

/** Waits until each of these members lists as many as there are. */
function agreement({ world }: Pool, running: readonly SimulatedNode[]): number {
  const agrees = ({ inside }: SimulatedNode) => inside?.gossip.context.members.aliveCount === running.length
  return world.runUntilEvery(CHECK_INTERVAL_MS, () => running.every(agrees), LIMIT_MS)
}

/** A host vanishes, so that no connection closes. */
export function lostHost(tries: Tries): Incident {
  const pool = poolOf(tries)
  const { world } = pool
  const [meter, running] = [new Meter(pool), [...pool.nodes]]
  world.run(world.faults.next() * running[0].settings.probeInterval)
  const [victim] = running.splice(world.faults.below(running.length), 1)
  world.split([victim], running)
  victim.kill()
  const ms = agreement(pool, running)
  const falsePositives = world.transitions.filter(({ name }) => name !== victim.name).length
  return { ms, falsePositives, ...meter.read() }
}

/** In each batch, members with new names join, and then as many of the oldest leave. */
export function rollingDeploy(tries: Tries): Incident & { batchSize: number; failedLeaves: number } {
  const pool = poolOf(tries)
  const { world } = pool
  const [meter, running, left] = [new Meter(pool), [...pool.nodes], new Set<string>()]
  const batchSize = Math.ceil(tries.members * BATCH_SHARE)
  const times = Array.from({ length: BATCHES }, () => {
    const old = running.slice(0, batchSize)
    const newcomers = world.start(batchSize)
    for (const newcomer of newcomers) world.join(newcomer, running[world.faults.below(running.length)])
    running.push(...newcomers)
    const joinMs = agreement(pool, running)
    running.splice(0, batchSize)
    for (const { name } of old) left.add(name)
    const leaves = old.map((node) => node.command({ type: 'leave' }))
    const leaveMs = agreement(pool, running)
    world.runUntilEvery(
      CHECK_INTERVAL_MS,
      () => leaves.every(({ outcome }) => outcome !== undefined),
      LIMIT_MS,
    )
    for (const node of old) node.kill()
    return Math.max(joinMs, leaveMs)
  })
  const failedLeaves = world.transitions.filter(({ name }) => left.has(name)).length
  return {
    ms: Math.max(...times),
    batchSize,
    failedLeaves,
    falsePositives: world.transitions.length - failedLeaves,
    ...meter.read(),
  }
}

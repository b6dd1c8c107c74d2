/** What happens to every cluster in production: a host is lost, and a deploy replaces members. */
import type { Tries } from '../../test/support/simulated/convergence.ts'
import { isFailure, Meter, type Pool, restingPool } from '../../test/support/simulated/pool.ts'
import type { SimulatedNode } from '../../test/support/simulated/simulator.ts'

export interface Incidents {
  /** For each incident, the milliseconds until all members had the result; Infinity after the limit. */
  times: number[]
  /** Reports of a running member as failed. */
  falsePositives: number
  /** Per member and second. */
  datagrams: number
  bytes: number
}

const LIMIT_MS = 300_000
const CHECK_INTERVAL_MS = 50
const BATCH_SHARE = 0.02
export const BATCHES_PER_REPETITION = 5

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

function startBeside({ world }: Pool, running: readonly SimulatedNode[]): SimulatedNode {
  const newcomer = world.startOne()
  world.join(newcomer, running[world.faults.below(running.length)])
  return newcomer
}

/** A host vanishes, so that no connection closes. A new member takes its place before the next try. */
export function lostHosts(tries: Tries): Incidents {
  const pool = poolOf(tries)
  const { world } = pool
  const [meter, running, lost] = [new Meter(pool), [...pool.nodes], new Set<string>()]
  let falsePositives = 0
  const times = Array.from({ length: tries.repeat }, (_, i) => {
    if (i > 0) {
      running.push(startBeside(pool, running))
      agreement(pool, running)
    }
    world.run(world.faults.next() * running[0].settings.probeInterval)
    const [victim] = running.splice(world.faults.below(running.length), 1)
    lost.add(victim.name)
    world.split([victim], running)
    victim.kill()
    const time = agreement(pool, running)
    falsePositives += world.transitions.splice(0).filter(({ name }) => !lost.has(name)).length
    return time
  })
  return { times, falsePositives, ...meter.read() }
}

/** In each batch, members with new names join, and then as many of the oldest leave. */
export function rollingDeploy(tries: Tries): Incidents & { batchSize: number; failedLeaves: number } {
  const pool = poolOf(tries)
  const { world } = pool
  const [meter, running, left] = [new Meter(pool), [...pool.nodes], new Set<string>()]
  const batchSize = Math.ceil(tries.members * BATCH_SHARE)
  const times = Array.from({ length: tries.repeat * BATCHES_PER_REPETITION }, () => {
    const old = running.slice(0, batchSize)
    running.push(...old.map(() => startBeside(pool, running)))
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
    return joinMs + leaveMs
  })
  const failedLeaves = world.transitions.filter(({ name }) => left.has(name)).length
  return {
    times,
    batchSize,
    failedLeaves,
    falsePositives: world.transitions.length - failedLeaves,
    ...meter.read(),
  }
}

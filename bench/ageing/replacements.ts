/**
 * A cluster that ages in virtual time. All members publish and have presence entries. A few stay for the
 * whole run, and the others are replaced in turn under new names, a third of them by a kill.
 */
import type { Cluster } from 'folkmoot'
import { presence } from 'folkmoot/presence'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { heldBytes, ownCpuMs } from '../../test/support/processes/process-cost.ts'

export const MEMBERS = 20
export const OLD_MEMBERS = 4
/** A rolling update replaces several members at a time. */
export const BATCH = { members: 4, intervalMs: 1_000 } as const
const PUBLISH_INTERVAL_MS = 2_000
const CHECKPOINTS = 10
const BURST = { rounds: 5, messages: 500 } as const
/** By then, the failure or leave of a member is known, and it has ended. */
const FORGET_AFTER_REPLACEMENTS = 40

export interface Checkpoint {
  replacements: number
  /** The failed and left members that an old member lists. */
  departed: number
  /** CPU time of the whole simulation, for a message to all members and for everything between two replacements. */
  usPerMessage: number
  msPerReplacement: number
  heapBytes: number
}

async function application(cluster: Cluster): Promise<void> {
  cluster.subscribe('news', () => undefined)
  const publish = () => cluster.state === 'alive' && cluster.publish('news', 'hello', { ready: true })
  setInterval(publish, PUBLISH_INTERVAL_MS)
  try {
    const online = await presence(cluster, 'online')
    online.add('room', { user: cluster.localMember().name })
  } catch (error) {
    // A member can be replaced while it still loads.
    if (cluster.state !== 'shutdown') throw error
  }
}

/**
 * Departed members are reaped after half of the run, which stands for the first day of a real cluster.
 * `total` is a multiple of 40.
 */
export async function age(
  total: number,
  collect: () => void,
  report: (checkpoint: Checkpoint) => void,
): Promise<void> {
  const kept = (total / 2 / BATCH.members) * BATCH.intervalMs
  const options = { reconnectTimeout: kept, tombstoneTimeout: kept, compression: false }
  const sim = await simulate({ nodes: OLD_MEMBERS, options, program: application, isLight: true })
  const old = [...sim.nodes]
  const young = [...(await sim.start(MEMBERS - OLD_MEMBERS))]
  const departed: SimulatedProcess[] = []
  await sim.advance('10s')
  let since = ownCpuMs()
  for (let replacements = 0; replacements <= total; replacements += BATCH.members) {
    if (replacements % (total / CHECKPOINTS) === 0) {
      const msPerReplacement = replacements === 0 ? 0 : (ownCpuMs() - since) / (total / CHECKPOINTS)
      const { cluster } = old[0]
      await sim.until(() => cluster.members({ status: 'alive' }).length === MEMBERS)
      await sim.advance('2s')
      const usPerMessage = await costOfMessage(sim, cluster)
      const heapBytes = heldBytes(collect)
      report({
        replacements,
        departed: cluster.memberCount - MEMBERS,
        usPerMessage,
        msPerReplacement,
        heapBytes,
      })
      since = ownCpuMs()
    }
    if (replacements === total) break
    const startedAt = sim.now
    for (const [i, leaving] of young.splice(0, BATCH.members).entries()) {
      if ((replacements + i) % 3 === 0) leaving.kill()
      else void leaving.cluster.leave().then(() => leaving.cluster.shutdown())
      if (departed.push(leaving) > FORGET_AFTER_REPLACEMENTS) sim.forget(departed.splice(0, 1)[0])
    }
    young.push(...(await sim.start(BATCH.members)))
    await sim.advance(Math.max(0, startedAt + BATCH.intervalMs - sim.now))
  }
  await sim.end()
}

/** The least CPU time of several rounds. */
async function costOfMessage(sim: Simulation, cluster: Cluster): Promise<number> {
  let least = Number.POSITIVE_INFINITY
  for (let round = 0; round < BURST.rounds; round++) {
    const before = ownCpuMs()
    for (let i = 0; i < BURST.messages; i++) void cluster.publish('news', 'hello')
    await sim.advance('20ms')
    least = Math.min(least, ownCpuMs() - before)
  }
  return (1_000 * least) / BURST.messages
}

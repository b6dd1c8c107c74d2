/** Another process takes the name of a member. */
import { median } from '../../report/statistics.ts'
import { batchSizeOf } from './departures.ts'
import type { PoolFleet, PoolIncidents } from './pool-fleet.ts'

const ROLLING_BATCHES = 3

/** Restarts the last member at once. Counts the members, other than Serf agents, whose applications get no event about it. */
async function restartLast(fleet: PoolFleet): Promise<number> {
  const { world, running } = fleet
  const node = running[running.length - 1]
  const observers = running.filter((other) => other !== node && !other.settings.withoutLinks)
  const unaware = new Set(observers.map(({ name }) => name))
  fleet.onTransition = ({ kind, name, observer }) => {
    if (kind === 'join' && name === node.name) unaware.delete(observer)
  }
  node.kill()
  world.boot(node)
  world.join(node, running[0])
  await fleet.advance(30_000)
  return fleet.running.filter(
    ({ name, notices }) => unaware.has(name) && !notices.some(({ type }) => type === 'member-restart'),
  ).length
}

export const RESTARTS = {
  /** The median time for a batch to leave, restart and be listed by all. */
  async 'rolling-restart'(fleet) {
    const times: number[] = []
    for (let i = 0; i < ROLLING_BATCHES; i++) {
      const startedAt = fleet.now
      const batch = fleet.pick(batchSizeOf(fleet.running.length))
      await fleet.leave(batch)
      for (const node of batch) await fleet.restart(node)
      times.push(fleet.now - startedAt + (await fleet.converge()))
    }
    return median(times)
  },

  /** The entry of the new process equals that of the old one. */
  'quick-restart': restartLast,
  /** The old process has announced a join and new tags. */
  async 'quick-restart-after-tags'(fleet) {
    const { running, world } = fleet
    world.join(running[running.length - 1], running[0])
    fleet.changeTags(running[running.length - 1])
    await fleet.advance(10_000)
    return await restartLast(fleet)
  },

  /** A member restarts without a snapshot while its last query is still gossiped. Counts the repeated deliveries. */
  async 'restart-after-query'(fleet) {
    const { world } = fleet
    const [sender, node] = fleet.pick(2)
    let deliveries = 0
    fleet.onTransition = ({ kind, observer }) => {
      if (kind === 'query' && observer === node.name) deliveries++
    }
    sender.queries.ask({ name: 'once' })
    fleet.until(() => deliveries > 0)
    node.kill()
    world.boot(node)
    world.join(node, sender)
    await fleet.advance(5_000)
    return deliveries - 1
  },

  /** A host is lost, and its member restarts on another one. */
  'restart-elsewhere'(fleet) {
    const [lost] = fleet.pick(1)
    fleet.unplug([lost])
    fleet.startSuccessor(lost, fleet.running[0])
  },

  /**
   * A member changes its tags and leaves on one side of a partition, and its successor starts on the other.
   * Counts the reports after the healing that the successor has left.
   */
  async 'successor-in-split'(fleet) {
    const side = fleet.pickShare(1 / 2)
    const [leaver] = side
    fleet.partition(side)
    for (let i = 0; i < 4; i++) fleet.changeTags(leaver)
    await fleet.leave([leaver])
    const successor = fleet.startSuccessor(leaver, fleet.running[0])
    fleet.partition(side)
    await fleet.advance(5_000)
    let reports = 0
    fleet.onTransition = ({ kind, name }) => {
      if (kind === 'leave' && name === successor.name) reports++
    }
    fleet.heal()
    await fleet.advance(40_000)
    return reports
  },
} satisfies PoolIncidents

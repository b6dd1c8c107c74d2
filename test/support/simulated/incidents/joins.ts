/** Members join: alone, in bursts, or despite a fault. */
import type { SimulatedNode } from '../simulator.ts'
import type { PoolFleet, PoolIncidents } from './pool-fleet.ts'

const BURST_MEMBERS = 79

/** The time until the join of a new member returns. */
function timeJoin(fleet: PoolFleet, seeds: readonly SimulatedNode[]): number {
  return fleet.untilAnswered([fleet.world.join(fleet.world.startOne(), ...seeds)])
}

export const JOINS = {
  join: (fleet) => fleet.add(1),
  'join-burst': (fleet) => fleet.add(BURST_MEMBERS),

  /** At 15 a second. */
  async 'join-stream'(fleet) {
    for (let i = 0; i < BURST_MEMBERS; i++) {
      await fleet.add(1)
      await fleet.advance(1_000 / 15)
    }
  },

  /** Each of four members joins through another seed. */
  'concurrent-joins'(fleet) {
    for (const seed of fleet.pick(4)) fleet.world.join(fleet.world.startOne(), seed)
  },

  /** One member cannot reach the newcomer. */
  'join-past-broken-pair'(fleet) {
    const { world, running } = fleet
    const newcomer = world.startOne()
    world.split([newcomer], fleet.pick(1))
    world.join(newcomer, running[0])
  },

  'join-call': (fleet) => timeJoin(fleet, fleet.pick(1)),
  'join-through-all': (fleet) => timeJoin(fleet, fleet.running),

  /** The hosts of the first five seeds drop all packets. */
  'join-past-lost-seeds'(fleet) {
    const { world, running } = fleet
    const lost = world.start(5)
    const newcomer = world.startOne()
    fleet.unplug(lost)
    return fleet.untilAnswered([world.join(newcomer, ...lost, running[0])])
  },

  /** A firewall drops the datagrams of a newcomer. Returns 1 if its join reports success. */
  'join-without-udp'(fleet) {
    const { world, running } = fleet
    const newcomer = world.startOne()
    for (const node of running) {
      world.network.cut(node, newcomer, 'udp')
      world.network.cut(newcomer, node, 'udp')
    }
    const join = world.join(newcomer, running[0])
    fleet.untilAnswered([join])
    return Number(join.outcome?.ok)
  },
} satisfies PoolIncidents

/** A large simulated cluster whose traffic and failures are counted. */
import { SAFE_PACKET_BYTES } from '../../../src/detector/packet-sender.ts'
import { STATUS } from '../../../src/mail/event-records.ts'
import type { ClusterOptions } from '../../../src/options/options.ts'
import { dropAnnouncements, introduce, SETTLE_MS } from '../../../src/simulator/preformed-pool.ts'
import { type SimulatedNode, type Transition, World, type WorldOptions } from './simulator.ts'

const CHECK_INTERVAL_MS = 250
/** The members have their watchers by then. */
const REST_MS = 5_000

export interface Traffic {
  datagrams: number
  connections: number
  bytes: number
}

/** Members that list each other without a join, and are at rest. `optionsOf` has further options by index. */
export function introducedWorld(
  members: number,
  given: WorldOptions,
  optionsOf: (index: number) => ClusterOptions = () => ({}),
): World {
  const world = new World({
    handling: 'pass',
    applications: 'light',
    verifiesTables: false,
    ...given,
    // Compression only costs time here. Without it, full packets of the default size would be split.
    options: {
      compression: false,
      udpBufferSize: SAFE_PACKET_BYTES,
      hostStall: { after: 0 },
      ...given.options,
    },
  })
  const nodes = Array.from({ length: members }, (_, i) => world.startOne(optionsOf(i)))
  const { weather } = world.network
  world.network.weather = { ...weather, loss: 1 }
  introduce(nodes)
  world.run(SETTLE_MS)
  dropAnnouncements(nodes)
  world.network.weather = weather
  world.run(REST_MS)
  return world
}

export class CountedCluster {
  readonly world: World
  /** The `member-failed` events since `resetCounts`. */
  failures: Transition[] = []
  #before: Record<string, number> = {}

  /** Starts with this many members, which list each other and are at rest. */
  constructor(members: number, seed = 1) {
    this.world = introducedWorld(members, {
      seed,
      keep: (transition) => {
        if (transition.kind === 'failed') this.failures.push(transition)
        return false
      },
    })
    this.resetCounts()
  }

  get nodes(): SimulatedNode[] {
    return this.world.nodes
  }

  resetCounts(): void {
    this.failures = []
    this.#before = this.world.network.counters.snapshot()
  }

  get traffic(): Traffic {
    const count = (name: string) => this.world.network.counters.get(name) - (this.#before[name] ?? 0)
    return {
      datagrams: count('sent'),
      connections: count('dialled'),
      bytes: count('bytes') + count('stream-bytes'),
    }
  }

  /** The sum of a metric since these members started. */
  total(metric: string, nodes = this.nodes): number {
    return nodes.reduce((sum, node) => sum + (node.stats()[metric] ?? 0), 0)
  }

  /** Starts members that join the first one at once. */
  join(count: number): SimulatedNode[] {
    const nodes = this.world.start(count)
    for (const node of nodes) this.world.join(node, this.nodes[0])
    return nodes
  }

  /** The time until each member lists this many as alive, or `Infinity` after the limit. */
  untilAllList(count: number, limitMs: number): number {
    const lists = ({ inside, isUp }: SimulatedNode) =>
      !isUp || inside?.gossip.context.members.countOfStatus(STATUS.alive) === count
    return this.world.runUntilEvery(CHECK_INTERVAL_MS, () => this.nodes.every(lists), limitMs)
  }

  /** Cuts the cluster into halves. Returns the time until each has failed the other. */
  split(limitMs: number): number {
    const half = this.nodes.length / 2
    this.world.split(this.nodes.slice(0, half), this.nodes.slice(half))
    return this.untilAllList(half, limitMs)
  }
}

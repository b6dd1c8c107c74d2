/**
 * A simulated cluster of one size: how events spread, when a death is known, and the traffic,
 * memory and processor time of a member. Each size has its own process, so that its memory can be
 * measured: `node --expose-gc pool-size.js ORDER`.
 */
import { heldBytes } from '../../harness/processes/process-cost.ts'
import { quantile } from '../../harness/report/statistics.ts'
import { isFailure, Meter, type Pool, restingPool } from '../../harness/simulated/pool.ts'

export interface ScaleOrder {
  members: number
  seed: number
  events: number
  kills: number
  /** The virtual milliseconds of the measured rest. */
  rest: number
}

export interface Scale {
  members: number
  /**
   * Medians in virtual milliseconds: until half, 99% and all members have received an event, and
   * until the first and all have declared a dead one failed.
   */
  eventHalf: number
  eventMost: number
  eventAll: number
  missed: number
  firstFailed: number
  allFailed: number
  /** The number of live members that were declared dead. */
  falsePositives: number
  /** Per member and second at rest. */
  datagrams: number
  bytes: number
  /** The bytes that a member keeps for each other member. */
  memory: number
  /** The processor time in milliseconds for a virtual second of one member at rest. */
  cpu: number
}

/**
 * The longest time for the gossip of an event, and until a death is known, and the time
 * between two checks.
 */
const EVENT_ENDS = 15_000
const DEATH_KNOWN = 180_000
const CHECK_EVERY = 250
const PAYLOAD = 32

const used = () => heldBytes(() => globalThis.gc?.())

function formed({ members, seed }: ScaleOrder): { pool: Pool; memory: number } {
  const before = used()
  const keep = ({ kind }: { kind: string }) => kind === 'user' || kind === 'failed'
  const pool = restingPool(members, { seed, keep })
  return { pool, memory: (used() - before) / members ** 2 }
}

function rest(pool: Pool, milliseconds: number) {
  const { world, nodes } = pool
  // Two seconds first, so that every member probes.
  world.run(2_000)
  const meter = new Meter(pool)
  const before = process.cpuUsage()
  world.run(milliseconds)
  const { user, system } = process.cpuUsage(before)
  const cpu = (user + system) / 1_000 / ((nodes.length * milliseconds) / 1_000)
  return { cpu, ...meter.read() }
}

/** The milliseconds until each member received an event. */
function event({ world, nodes }: Pool, name: string): number[] {
  world.run(world.faults.next() * nodes[0].settings.gossipInterval)
  world.transitions.length = 0
  const from = world.now
  world.event(nodes[world.faults.below(nodes.length)], name, 'x'.repeat(PAYLOAD))
  world.runUntilEvery(CHECK_EVERY, () => world.transitions.length >= nodes.length, EVENT_ENDS)
  return world.transitions.map(({ at }) => at - from)
}

/**
 * The milliseconds until each member declared a killed one failed, and the number of live members
 * that were declared dead.
 */
function death({ world, nodes }: Pool): { times: number[]; wrong: number } {
  world.run(world.faults.next() * nodes[0].settings.probeInterval)
  world.transitions.length = 0
  const from = world.now
  const alive = nodes.filter(({ isUp }) => isUp)
  const killed = alive[world.faults.below(alive.length)]
  killed.kill()
  const known = () => world.transitions.filter((seen) => isFailure(seen) && seen.name === killed.name)
  world.runUntilEvery(CHECK_EVERY, () => known().length >= alive.length - 1, DEATH_KNOWN)
  const wrong = world.transitions.filter((seen) => isFailure(seen) && seen.name !== killed.name).length
  return { times: known().map(({ at }) => at - from), wrong }
}

export function scale(order: ScaleOrder): Scale {
  const { members, events, kills } = order
  const { pool, memory } = formed(order)
  const rested = rest(pool, order.rest)
  const received = Array.from({ length: events }, (_, i) => event(pool, `event-${i}`))
  const deaths = Array.from({ length: kills }, () => death(pool))
  const middle = (values: number[]) => quantile(values, 0.5)
  const at = (times: number[], place: number) => times[place] ?? Number.POSITIVE_INFINITY
  return {
    members,
    eventHalf: middle(received.map((times) => at(times, Math.ceil(members / 2) - 1))),
    eventMost: middle(received.map((times) => at(times, Math.ceil(members * 0.99) - 1))),
    eventAll: middle(received.map((times) => times.at(-1) ?? Number.POSITIVE_INFINITY)),
    missed: 1 - received.flat().length / (members * events),
    firstFailed: middle(deaths.map(({ times }) => at(times, 0))),
    allFailed: middle(deaths.map(({ times }, i) => at(times, members - i - 2))),
    falsePositives: deaths.reduce((sum, { wrong }) => sum + wrong, 0),
    ...rested,
    memory,
  }
}

if (process.argv[1] === import.meta.filename) console.log(JSON.stringify(scale(JSON.parse(process.argv[2]))))

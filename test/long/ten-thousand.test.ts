/**
 * A simulated cluster of 10,000 members, each with all three actors and a list of all others: a
 * hundred million pairs. Measured are the speed on one core, the memory, and how events spread at
 * 0, 10 and 25% packet loss compared with the epidemic formula.
 *
 * The cluster is preformed, as if it had run for long, so that push/pulls are spread evenly. States
 * are compared in memory and written only where they differ, since there are 667,000 entries in a
 * virtual second. Packets are written and read as on the wire. Several events are under way at any
 * time, and each is timed separately.
 */

import assert from 'node:assert/strict'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { heldBytes } from '../../harness/processes/process-cost.ts'
import { assertWithinFormulas, spreadOf } from '../../harness/simulated/spread.ts'
import { type SimulatedNode, World } from '../../src/simulator/index.ts'
import { longTest } from '../helpers/long-test.ts'

const MEMBERS = 10_000
const REST_SECONDS = 20
/** Time until V8 has compiled all code, and the effects of the start have passed. */
const WARM_UP = 6_000
/** The number of events for each packet loss, and the rate at which they are sent. */
const EVENTS = [
  { loss: 0, events: 100 },
  { loss: 0.1, events: 12 },
  { loss: 0.25, events: 12 },
]
const EVENTS_A_SECOND = 4
/** After this time a delivery counts as missed by gossip. */
const GOSSIP_ENDS = 8_000
const GIB = 2 ** 30
const MOST_GIB = 4
/** The limit for 99% of the events without loss. */
const ALL_WITHIN = 2_600

function spreadAt(
  world: World,
  nodes: readonly SimulatedNode[],
  times: Map<string, number[]>,
  { loss, events }: (typeof EVENTS)[number],
) {
  world.network.weather = { ...world.network.weather, loss }
  const cpu = processorTime()
  const begun = world.now
  const before = world.network.counters.snapshot()
  const sent = Array.from({ length: events }, (_, i) => {
    // At a random moment between two ticks.
    const wait = world.faults.next() * (1_000 / EVENTS_A_SECOND)
    world.run(wait)
    const name = `event-${loss}-${i}`
    const received: number[] = []
    times.set(name, received)
    const from = world.now
    world.event(nodes[world.faults.below(nodes.length)], name)
    world.run(1_000 / EVENTS_A_SECOND - wait)
    return { from, received }
  })
  world.run(GOSSIP_ENDS)
  times.clear()
  const received = sent.map((one) =>
    one.received.map((at) => at - one.from).filter((after) => after <= GOSSIP_ENDS),
  )
  const within = received.filter(
    (ones) => ones.length === MEMBERS && (ones.at(-1) ?? ALL_WITHIN) <= ALL_WITHIN,
  )
  const now = world.network.counters.snapshot()
  const memberSeconds = (MEMBERS * (world.now - begun)) / 1_000
  const meter = {
    datagrams: ((now.sent ?? 0) - (before.sent ?? 0)) / memberSeconds,
    bytes: ((now.bytes ?? 0) - (before.bytes ?? 0)) / memberSeconds,
  }
  const found = spreadOf({ members: MEMBERS, loss, events, settings: nodes[0].settings }, received, meter)
  console.error(
    JSON.stringify({ ...found, curve: undefined, within: within.length, cpu: processorTime() - cpu }),
  )
  return { found, within: within.length / events }
}

/** The processor time of this process in seconds. */
function processorTime(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

function residentGib(): number {
  return rounded((process.resourceUsage().maxRSS * 1_024) / GIB)
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100
}

longTest('simulates 10,000 members that all know each other', async (seed) => {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  const before = heldBytes(collect)
  const times = new Map<string, number[]>()
  const world = new World({
    seed,
    handling: 'share',
    states: 'compared',
    applications: 'light',
    options: { compression: false, hostStall: { after: 0 } },
    keep: ({ kind, name, at }) => {
      if (kind === 'user') times.get(name)?.push(at)
      return false
    },
  })
  const start = processorTime()
  const nodes = world.preformedPool(MEMBERS)
  assert.ok(nodes.every(({ inside }) => inside?.gossip.context.members.aliveCount === MEMBERS))
  const started = Math.round(processorTime() - start)
  world.run(WARM_UP)
  const from = processorTime()
  world.run(REST_SECONDS * 1_000)
  const perSecond = (processorTime() - from) / REST_SECONDS
  const bytes = heldBytes(collect) - before
  const rest = {
    members: MEMBERS,
    'seconds of CPU until all know all': started,
    'times real time': rounded(1 / perSecond),
    'member-seconds a CPU second': Math.round(MEMBERS / perSecond),
    'GiB in use': rounded(bytes / GIB),
    'bytes a member': Math.round(bytes / MEMBERS),
    'GiB resident at most by then': residentGib(),
  }
  console.error(JSON.stringify(rest))
  assert.ok(bytes / GIB < MOST_GIB, `${bytes / GIB} GiB in use`)
  const spreads = EVENTS.map((plan) => spreadAt(world, nodes, times, plan))
  const spread = spreads.map(({ found }) => found)
  for (const found of spread) assertWithinFormulas(found)
  const [calm] = spreads
  assert.ok(calm.within >= 0.99, `${calm.within} of the events reached all within ${ALL_WITHIN} ms`)
  return {
    ...rest,
    'events that reached all within 2.6 s, without loss': calm.within,
    spread: spread.map(({ curve, ...found }) => found),
    'GiB in use at the end': rounded((heldBytes(collect) - before) / GIB),
    'GiB resident at most': residentGib(),
  }
})

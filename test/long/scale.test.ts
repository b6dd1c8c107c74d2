/**
 * The size of simulated clusters: virtual member-seconds per second of processor time, memory at
 * rest, and one event to all members, from ten members to thousands. Each member has all three
 * actors and knows every other. Applications are light, actors pass mail without copies, and more
 * than 64 members do not compress.
 *
 * Large clusters are preformed, since forming one takes time with the square of its size. Memory is
 * measured after garbage collection, so the peak is higher. The memory of a pair of members is the
 * slope between the two largest clusters.
 */

import assert from 'node:assert/strict'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { heldBytes } from '../../harness/processes/process-cost.ts'
import { World } from '../../src/simulator/index.ts'
import { longTest } from '../helpers/long-test.ts'

/** The numbers of members, and the virtual seconds that are measured. */
const SIZES = [
  { members: 10, seconds: 600 },
  { members: 64, seconds: 120 },
  { members: 100, seconds: 60 },
  { members: 512, seconds: 20 },
  { members: 1_000, seconds: 10 },
  { members: 2_000, seconds: 10 },
]
const ACQUAINTED_FROM = 512
const COMPRESSED_TO = 64
/** Time until all messages of the joins have been sent. */
const QUIET = 40_000
const EVENT_LASTS = 8_000
/** The limit for 10,000 members, in milliseconds. Smaller clusters are not slower. */
const ALL_WITHIN = 2_600
/**
 * Gossip needs 27 bytes, the detector 9 and dispatch 5. Some columns are longer than their content.
 */
const MOST_PAIR_BYTES = 64

interface Measured {
  members: number
  'times real time': number
  'member-seconds a CPU second': number
  'bytes in use': number
  'bytes a member': number
  'event to all, ms': number
  'heard of it': number
}

function measured(seed: number, members: number, seconds: number, collect: () => void): Measured {
  const before = heldBytes(collect)
  const world = new World({
    seed,
    handling: 'share',
    applications: 'light',
    options: { compression: members <= COMPRESSED_TO },
    keep: ({ kind }) => kind === 'user',
  })
  formed(world, members)
  const from = process.cpuUsage()
  world.run(seconds * 1_000)
  const { user, system } = process.cpuUsage(from)
  const cpu = (user + system) / 1e6
  const bytes = heldBytes(collect) - before
  const times = heardOf(world)
  const result = {
    members,
    'times real time': Math.round((seconds / cpu) * 10) / 10,
    'member-seconds a CPU second': Math.round((members * seconds) / cpu),
    'bytes in use': bytes,
    'bytes a member': Math.round(bytes / members),
    'event to all, ms': Math.round(times.at(-1) ?? Number.POSITIVE_INFINITY),
    'heard of it': times.length,
  }
  console.error(JSON.stringify(result))
  return result
}

function formed(world: World, members: number): void {
  const isAcquainted = members >= ACQUAINTED_FROM
  const nodes = isAcquainted ? world.preformedPool(members) : world.pool(members)
  const isWhole = () => nodes.every(({ inside }) => inside?.gossip.context.members.aliveCount === members)
  assert.ok(Number.isFinite(world.runUntilEvery(500, isWhole, 600_000)), `${members} did not form`)
  world.run(isAcquainted ? 1_000 : QUIET)
}

/**
 * The times at which the members received one event, in order, in milliseconds since it was sent.
 */
function heardOf(world: World): number[] {
  const from = world.now
  world.event(world.nodes[world.faults.below(world.nodes.length)], 'all')
  world.run(EVENT_LASTS)
  return world.transitions.map(({ at }) => at - from)
}

longTest('simulates 2,000 members in bounded memory', async (seed) => {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  const found = SIZES.map(({ members, seconds }) => measured(seed, members, seconds, collect))
  const [smaller, largest] = found.slice(-2)
  const pair = (largest['bytes a member'] - smaller['bytes a member']) / (largest.members - smaller.members)
  assert.equal(largest['heard of it'], largest.members)
  assert.ok(largest['event to all, ms'] <= ALL_WITHIN, `an event took ${largest['event to all, ms']} ms`)
  assert.ok(pair <= MOST_PAIR_BYTES, `a pair takes ${pair} bytes`)
  const alone = largest['bytes a member'] - pair * largest.members
  return {
    found,
    'bytes a pair': Math.round(pair * 10) / 10,
    'bytes a member alone': Math.round(alone),
    'GiB of 10,000 by these': Math.round((1e4 * (alone + pair * 1e4)) / 2 ** 30 / 0.01) / 100,
    'resident at most, MiB': Math.round(process.resourceUsage().maxRSS / 1024),
  }
})

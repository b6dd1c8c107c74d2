/**
 * The time in which a user event reaches all members, compared with two bounds. The epidemic
 * formula is a logistic curve, which begins with less than one informed member and halves the rate,
 * so it is an outer bound. Push gossip with the fan-out f needs log_(f+1) n rounds and ln(n)/f more
 * for the last member. Three more rounds allow for ticks at different times.
 */
import assert from 'node:assert/strict'
import { retransmitLimit } from '../../../src/gossip/table/protocol-rules.ts'
import type { Numbers } from '../../../src/options/defaults.ts'
import type { ClusterOptions } from '../../../src/options/options.ts'
import { quantile } from '../report/statistics.ts'
import { curve, Meter, type Pool, restingPool, type Step } from './pool.ts'

export interface Spread {
  members: number
  loss: number
  events: number
  /**
   * The milliseconds until half, 99% and all of the members that gossip reached had received the
   * event; medians over all events.
   */
  half: number
  most: number
  all: number
  /** The same for 95% of the events. */
  allP95: number
  /** The milliseconds in which the epidemic formula reaches 50% and 99.99%. */
  formulaHalf: number
  formulaAll: number
  /**
   * The share of deliveries that gossip missed, and the allowed share e^-k. Later than after
   * `allowedRounds` an event was asked for, and so was missed.
   */
  missed: number
  missable: number
  /** Per member and second, including probes. */
  datagrams: number
  bytes: number
  curve: Step[]
}

/** Milliseconds between two events. By then all members have the first one. */
const PAUSE = 8_000

export interface SpreadOptions {
  seed: number
  members: number
  /** 0 to 1. */
  loss: number
  events: number
  options?: ClusterOptions
}

export function spread({ seed, members, loss, events, options = {} }: SpreadOptions): Spread {
  const pool = restingPool(members, { seed, options, keep: ({ kind }) => kind === 'user' })
  pool.world.network.weather = { ...pool.world.network.weather, loss }
  const meter = new Meter(pool)
  const [{ settings }] = pool.nodes
  const gossipEnds = allowedRounds(members, settings.gossipNodes * (1 - loss)) * settings.gossipInterval
  const times = Array.from({ length: events }, (_, i) => one(pool, `event-${i}`, gossipEnds))
  return spreadOf({ members, loss, events, settings }, times, meter.read())
}

/**
 * The result for these times, which are those of each event in order and within the limit
 * of gossip.
 */
export function spreadOf(
  of: { members: number; loss: number; events: number; settings: Numbers },
  times: readonly (readonly number[])[],
  load: { datagrams: number; bytes: number },
): Spread {
  const { members, loss, events } = of
  const { gossipInterval, gossipNodes, retransmitMult } = of.settings
  const received = times.flat().length
  const complete = times.map((ones) => ones.at(-1) ?? Number.NaN)
  const fanout = gossipNodes * (1 - loss)
  const copies = retransmitLimit(retransmitMult, members) * (1 - loss)
  return {
    members,
    loss,
    events,
    half: quantile(
      times.map((ones) => quantile(ones, 0.5)),
      0.5,
    ),
    most: quantile(
      times.map((ones) => quantile(ones, 0.99)),
      0.5,
    ),
    all: quantile(complete, 0.5),
    allP95: quantile(complete, 0.95),
    formulaHalf: epidemic(members, fanout, 0.5) * gossipInterval,
    formulaAll: epidemic(members, fanout, 0.9999) * gossipInterval,
    missed: 1 - received / (members * events),
    missable: Math.exp(-copies),
    ...load,
    curve: curve(times, members),
  }
}

/** log_(f+1) n + ln(n)/f + 3, with a fan-out reduced by the packet loss. */
function allowedRounds(members: number, fanout: number): number {
  return Math.log(members) / Math.log(fanout + 1) + Math.log(members) / fanout + 3
}

/** Sends one event. Returns the milliseconds until each member received it, in order. */
function one({ world, nodes }: Pool, name: string, gossipEnds: number): number[] {
  // At a random moment between two ticks.
  world.run(world.faults.next() * nodes[0].settings.gossipInterval)
  world.transitions.length = 0
  const from = world.now
  world.event(nodes[world.faults.below(nodes.length)], name)
  world.run(PAUSE)
  return world.transitions
    .filter((seen) => seen.name === name)
    .map(({ at }) => at - from)
    .filter((time) => time <= gossipEnds)
}

/**
 * The number of whole rounds until this share is informed: i(r) = 1 / (1 + (n+1) e^(-b n r)), where
 * b n is half of the packets that a member sends and that arrive.
 */
export function epidemic(members: number, fanout: number, share: number): number {
  return Math.ceil(Math.log((members + 1) / (1 / share - 1)) / (fanout * 0.5))
}

/** Throws if a spread is slower than the formulas allow. */
export function assertWithinFormulas(found: Spread): void {
  const { members, loss, events, half, all, formulaHalf, formulaAll } = found
  const where = `${members} members, loss ${loss}`
  assert.ok(half <= formulaHalf, `${where}: half in ${half} ms, formula ${formulaHalf} ms`)
  assert.ok(all <= formulaAll, `${where}: all in ${all} ms, formula ${formulaAll} ms`)
  // Three standard deviations of a count with the probability e^-k.
  const missable = found.missable * members * events
  const missed = found.missed * members * events
  assert.ok(
    missed <= missable + 3 * Math.sqrt(missable) + 1,
    `${where}: ${missed} missed, ${missable} allowed`,
  )
}

/**
 * The time until a death is known: when it was first probed, when the probe failed, and when the
 * first and the last member declared it. By section 3.1 of the SWIM paper, N members that each
 * probe one at random in a period first probe a given one in period 1 / (1 - (1 - 1/N)^N), which is
 * e/(e-1) = 1.58 for large N.
 */

import { suspicionMin } from '../../../src/gossip/table/protocol-rules.ts'
import type { Actor } from '../../../src/mail/actor.ts'
import type { ToGossip } from '../../../src/mail/mail.ts'
import type { ClusterOptions } from '../../../src/options/options.ts'
import { quantile } from '../report/statistics.ts'
import { curve, isFailure, Meter, mean, type Pool, restingPool, type Step } from './pool.ts'
import type { SimulatedNode } from './simulator.ts'

export interface Detection {
  members: number
  loss: number
  kills: number
  /**
   * The mean period after the death in which the dead member was first probed, and that
   * of the paper.
   */
  firstPeriod: number
  swimPeriod: number
  /** Milliseconds since the death: medians, and the 95th and 99th percentiles. */
  silent: number
  firstFailed: number
  allFailed: number
  allFailedP95: number
  allFailedP99: number
  /** The timeout of a confirmed suspicion in milliseconds. */
  suspicion: number
  /** The number of failures of live members. */
  falsePositives: number
  /** Per member and second over the whole run. */
  datagrams: number
  bytes: number
  curve: Step[]
}

export interface DetectionOptions {
  seed: number
  members: number
  /** 0 to 1. */
  loss: number
  kills: number
  options?: ClusterOptions
}

/** The longest time until a death is known. */
const LIMIT = 180_000

interface Death {
  silent: number
  /** The time of each failure event. */
  failed: number[]
}

export function detection({ seed, members, loss, kills, options = {} }: DetectionOptions): Detection {
  const watch = new SilenceWatch()
  const pool = restingPool(members, {
    seed,
    options,
    keep: isFailure,
    tamper: (actor) => watch.over(actor),
  })
  pool.world.network.weather = { ...pool.world.network.weather, loss }
  const { probeInterval, suspicionMult } = pool.nodes[0].settings
  const meter = new Meter(pool)
  const deaths: Death[] = []
  let falsePositives = 0
  for (let kill = 0; kill < kills; kill++) {
    const killed = pool.nodes[pool.world.faults.below(members)]
    deaths.push(killOne(pool, killed, watch))
    falsePositives += pool.world.transitions.filter(({ name }) => name !== killed.name).length
    pool.world.transitions.length = 0
    revive(pool, killed)
  }
  const complete = deaths.map(({ failed }) => failed[members - 2] ?? Number.POSITIVE_INFINITY)
  const periods = deaths.map(({ silent }) => Math.max(1, Math.ceil((silent - probeInterval) / probeInterval)))
  return {
    members,
    loss,
    kills,
    firstPeriod: mean(periods),
    swimPeriod: 1 / (1 - (1 - 1 / (members - 1)) ** (members - 1)),
    silent: quantile(
      deaths.map(({ silent }) => silent),
      0.5,
    ),
    firstFailed: quantile(
      deaths.map(({ failed }) => failed[0] ?? Number.POSITIVE_INFINITY),
      0.5,
    ),
    allFailed: quantile(complete, 0.5),
    allFailedP95: quantile(complete, 0.95),
    allFailedP99: quantile(complete, 0.99),
    suspicion: suspicionMin(suspicionMult, members, probeInterval),
    falsePositives,
    ...meter.read(),
    curve: curve(
      deaths.map(({ failed }) => failed),
      members - 1,
    ),
  }
}

function killOne({ world, nodes }: Pool, killed: SimulatedNode, watch: SilenceWatch): Death {
  const { probeInterval, gossipInterval } = killed.settings
  world.run(world.faults.next() * probeInterval)
  const from = world.now
  watch.begin()
  killed.kill()
  const failures = () => world.transitions.filter(({ name }) => name === killed.name)
  world.runUntilEvery(gossipInterval, () => failures().length >= nodes.length - 1, LIMIT)
  return { silent: watch.firstAt - from, failed: failures().map((seen) => seen.at - from) }
}

function revive({ world, nodes }: Pool, killed: SimulatedNode): void {
  const { gossipInterval, probeInterval } = killed.settings
  world.boot(killed)
  world.join(killed, nodes.find((node) => node !== killed && node.isUp) ?? killed)
  const isBack = ({ inside }: SimulatedNode) => inside?.gossip.context.members.aliveCount === nodes.length
  world.runUntilEvery(gossipInterval, () => nodes.every(isBack), LIMIT)
  world.run(probeInterval * 10)
}

/** Records when a detector first reports a failed probe to its gossip actor. */
export class SilenceWatch {
  firstAt = Number.POSITIVE_INFINITY

  begin(): void {
    this.firstAt = Number.POSITIVE_INFINITY
  }

  over(actor: Actor<ToGossip>): Actor<ToGossip> {
    return {
      get wakeAt() {
        return actor.wakeAt
      },
      wake: (now) => actor.wake(now),
      receive: (mail, now) => {
        if (mail.type === 'probe-failed') this.firstAt = Math.min(this.firstAt, now)
        actor.receive(mail, now)
      },
    }
  }
}

/**
 * Plays a scenario: faults first, then calm. In calm, all running members must agree within a
 * time that follows from the protocol. Then a user event, a query, keys and the detection of a
 * failure are checked. The episodes come last. `EventRule` judges all user events of the run.
 */

import { NODE_STATE, pushPullPeriod, suspicionMin } from '../../../../src/gossip/table/protocol-rules.ts'
import type { Actor } from '../../../../src/mail/actor.ts'
import type { ToGossip } from '../../../../src/mail/mail.ts'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { InvariantBroken } from '../../../../src/simulator/invariants/events.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import { World } from '../../../../src/simulator/world.ts'
import { SLOW_TO_EXPIRE } from '../../actors/lasting-state.ts'
import { findLeftovers } from '../../actors/leftovers.ts'
import { Applications } from './applications.ts'
import { BOUND_RULES, firstBroken, REST_RULES } from './at-rest.ts'
import { Episodes } from './episodes.ts'
import { FalseFailures } from './false-failures.ts'
import { EXTRA_KEY, Faults, optionsOf } from './faults.ts'
import { keyringsFollow } from './keyrings.ts'
import { print, type Scenario, scenarioOf } from './scenario.ts'

/** The results of a run. The counts show that the faults took effect. */
export interface ChaosReport {
  seed: number
  nodes: number
  hash: number
  /** Faults that took effect, episodes, and events of the network, by name. */
  fired: Record<string, number>
  /** Rare cases by name: see `Checks`. */
  sometimes: Record<string, number>
  /** User events that applications have received. */
  deliveries: number
  /** Milliseconds of calm until all members agreed. */
  healedIn: number
  /**
   * Milliseconds until all members knew of a failure in calm. 0 if the cluster was too
   * small for one.
   */
  detectedIn: number
  /** `member-failed` events about healthy processes: see `FalseFailures`. */
  falseFailures: number
  /** The members that they were about. */
  falselyFailed: number
  /** Virtual milliseconds of the whole run. */
  took: number
}

export interface ChaosOptions {
  /** Wraps the gossip actor of a node, to plant a bug. */
  tamper?(actor: Actor<ToGossip>, node: SimulatedNode): Actor<ToGossip>
}

/** The error of a failed run, with the command that repeats it. */
export class ScenarioFailed extends Error {
  readonly rule: string
  readonly scenario: Scenario

  constructor(scenario: Scenario, cause: unknown) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    super(`${reason}\nnpm run simulate -- --replay '${print(scenario)}'`, { cause })
    this.rule = cause instanceof InvariantBroken ? cause.rule : reason
    this.scenario = scenario
  }
}

/** Sizes of clusters in the short campaign. */
export const SMALL_POOLS = { least: 2, most: 16 }

/** Plays the scenario of a seed. Throws ScenarioFailed. */
export function chaos({ seed, ...options }: ChaosOptions & { seed: number }): ChaosReport {
  return play(scenarioOf(seed, SMALL_POOLS), options)
}

/** Plays a scenario. Throws ScenarioFailed. */
export function play(scenario: Scenario, options: ChaosOptions = {}): ChaosReport {
  try {
    return new Run(scenario, options).play()
  } catch (error) {
    throw new ScenarioFailed(scenario, error)
  }
}

const FORMATION_MS = 10_000
/** Time for gossip and for turns of actors, besides the long timers. */
const MARGIN_MS = 10_000
const RECONNECT_MS = 30_000
/** Milliseconds without any change in calm. */
const QUIET_MS = 20_000
const REST_CHECK_MS = 500
const EVENT_CHECK_MS = 2_000
const MAX_SHOWN_VIOLATIONS = 4

class Run {
  readonly #scenario: Scenario
  readonly #world: World
  readonly #nodes: SimulatedNode[]
  readonly #faults: Faults
  readonly #falseFailures: FalseFailures
  readonly #applications: Applications
  /** Episodes cut and restart members without telling `FalseFailures`. */
  #isInEpisodes = false

  constructor(scenario: Scenario, { tamper }: ChaosOptions) {
    const options: ClusterOptions = optionsOf(scenario)
    this.#scenario = scenario
    const world: World = new World({
      seed: scenario.seed,
      options,
      handling: scenario.isLean ? 'pass' : 'clone',
      keep: (transition, observer) => {
        if (!this.#isInEpisodes) this.#falseFailures.see(transition, world.nodes)
        this.#applications.see(observer, transition)
        return true
      },
      ...(tamper && { tamper }),
    })
    this.#world = world
    if (scenario.cores !== undefined) world.limitCpu(scenario.cores)
    this.#falseFailures = new FalseFailures(world.network, () => world.now)
    const applications = new Applications(world, scenario.traffic?.habits ?? [])
    this.#applications = applications
    this.#nodes = world.pool(scenario.nodes)
    applications.found(this.#nodes[0])
    for (const node of this.#nodes) applications.onStart(node)
    this.#faults = new Faults(world, this.#nodes, {
      scenario,
      falseFailures: this.#falseFailures,
      applications,
    })
  }

  play(): ChaosReport {
    const world = this.#world
    const { weather, faults, chaos } = this.#scenario
    world.run(FORMATION_MS)
    world.network.weather = weather
    const from = world.now
    for (const fault of faults) {
      if (fault.at > chaos) break
      world.run(from + fault.at - world.now)
      this.#faults.apply(fault)
      // Reading the metrics of all nodes after each fault would take a tenth of the run.
      this.#check(BOUND_RULES, [this.#nodes[fault.node % this.#nodes.length]])
    }
    world.run(Math.max(0, from + chaos - world.now))
    this.#check(BOUND_RULES)
    this.#faults.undo()
    const healedIn = this.#awaitAgreement()
    if (world.cpu !== undefined) world.limitCpu(Number.POSITIVE_INFINITY)
    this.#checkAtRest()
    this.#checkMessages()
    this.#checkKeys()
    this.#checkEvents()
    const detectedIn = this.#checkDetection()
    this.#playEpisodes()
    // The wait for zero is no part of the report, so the hash does not depend on it.
    const report = this.#report(healedIn, detectedIn)
    this.#checkZero()
    return report
  }

  #checkZero(): void {
    const world = this.#world
    const actors = new Map<string, object>()
    for (const { name, isUp, inside } of world.nodes) {
      if (!isUp || inside === undefined) continue
      for (const kind of ['detector', 'gossip', 'dispatch'] as const)
        actors.set(`the ${kind} of ${name}`, inside[kind])
    }
    const leftovers = findLeftovers(actors, (ms) => world.run(ms), {
      limitMs: this.#bound,
      ignored: SLOW_TO_EXPIRE,
    })
    if (leftovers !== undefined) throw new InvariantBroken('at rest everything returns to zero', leftovers)
  }

  #playEpisodes(): void {
    this.#isInEpisodes = true
    const episodes = new Episodes(this.#world, this.#applications, this.#scenario)
    for (const episode of this.#scenario.traffic?.episodes ?? []) {
      episodes.play(episode)
      this.#checkEvents()
    }
  }

  /** Waits until the guarantee about user events holds. Only a missing event can still be repaired. */
  #checkEvents(): void {
    const isDecided = () => {
      const kinds = this.#applications.violations().map(({ kind }) => kind)
      return kinds.length === 0 || kinds.some((kind) => kind !== 'missing' && kind !== 'unsettled')
    }
    this.#world.runUntilEvery(EVENT_CHECK_MS, isDecided, this.#bound)
    const violations = this.#applications.violations()
    if (violations.length === 0) return
    const { kind } = violations.find((one) => one.kind !== 'missing') ?? violations[0]
    const messages = violations.filter((one) => one.kind === kind).map(({ message }) => message)
    throw new InvariantBroken(`no user event is ${kind}`, messages.slice(0, MAX_SHOWN_VIOLATIONS).join(' | '))
  }

  #check(rules: typeof REST_RULES, nodes = this.#world.nodes): void {
    const found = firstBroken(rules, this.#world, nodes)
    if (found !== undefined) throw new InvariantBroken(found.rule, found.what)
  }

  /** The longest time for two suspicions in a row, three push/pulls and two reconnects. */
  get #bound(): number {
    const { nodes } = this.#world
    const { pushPullInterval, suspicionMult, suspicionMaxTimeoutMult, probeInterval } = nodes[0].settings
    const suspicion = suspicionMult > 0 ? suspicionMin(suspicionMult, nodes.length, probeInterval) : 0
    const exchange = pushPullPeriod(pushPullInterval, nodes.length)
    return 2 * suspicionMaxTimeoutMult * suspicion + 3 * exchange + 2 * RECONNECT_MS + MARGIN_MS
  }

  /** The running members, without impostors. */
  get #up(): SimulatedNode[] {
    return this.#nodes.filter(({ isUp }) => isUp)
  }

  /**
   * Whether all running members list exactly each other, at their addresses. A name can still stand
   * for an ended impostor.
   */
  get #isOneView(): boolean {
    const world = this.#world
    const up = this.#up
    const isThere = (node: SimulatedNode) =>
      up.every(({ name, ip }) => node.members.get(name)?.address === ip)
    return world.isOneView() && up.every(isThere)
  }

  /**
   * Whether any suspicion is left. If the messages about it were lost, it can still end
   * in a failure.
   */
  get #isAnybodySuspected(): boolean {
    const { nodes, invariants } = this.#world
    return nodes.some(
      (node) =>
        node.isUp && invariants.life(node)?.table.holdings.some(({ held }) => held === NODE_STATE.suspect),
    )
  }

  #awaitAgreement(): number {
    const world = this.#world
    const isHealed = () => this.#isOneView && !this.#isAnybodySuspected
    const healedIn = world.runUntil(isHealed, this.#bound)
    if (healedIn < Number.POSITIVE_INFINITY) return healedIn
    const views = world.nodes
      .filter(({ isUp }) => isUp)
      .map((node) => `${node.name}: ${node.inStatus('alive')}`)
    throw new InvariantBroken('after calm all hold one view', views.join(' | '))
  }

  /** Checks that all parts agree, and that no member fails in calm because of earlier faults. */
  #checkAtRest(): void {
    const world = this.#world
    const orders = this.#orders()
    world.run(QUIET_MS)
    if (!this.#isOneView) throw new InvariantBroken('the view that had healed stays', 'it fell apart')
    this.#awaitRest()
    this.#checkShuffled(orders)
  }

  #awaitRest(): void {
    const world = this.#world
    const isAtRest = () => firstBroken(REST_RULES, world) === undefined
    if (world.runUntilEvery(REST_CHECK_MS, isAtRest, this.#bound) === Number.POSITIVE_INFINITY)
      this.#check(REST_RULES)
  }

  #orders(): string[] {
    return this.#nodes.map(({ inside, isUp }) =>
      isUp ? (inside?.detector.context.probeList.order.join() ?? '') : '',
    )
  }

  /**
   * Checks that each probe list was shuffled since `before`. Large clusters take long for a round,
   * so only small ones are checked.
   */
  #checkShuffled(before: readonly string[]): void {
    const world = this.#world
    const peers = this.#nodes.length
    if (peers < 6 || peers > 16) return
    const isShuffled = () => this.#orders().some((order, i) => order !== before[i])
    world.runUntilEvery(REST_CHECK_MS, isShuffled, 2 * peers * this.#nodes[0].settings.probeInterval)
    if (!isShuffled()) throw new InvariantBroken('rings are shuffled when they wrap around', before[0])
  }

  /**
   * Checks that a user event reaches all members, by a push/pull at the latest, and that no member
   * answers a query twice.
   */
  #checkMessages(): void {
    const world = this.#world
    const up = this.#up
    const [speaker] = up
    const from = world.transitions.length
    this.#applications.send(speaker, 'calm')
    const query = speaker.queries.ask({ name: 'who', requestAck: true })
    const heard = () =>
      new Set(
        world.transitions
          .slice(from)
          .filter(({ kind, name }) => kind === 'user' && name === 'calm')
          .map(({ observer }) => observer),
      )
    const took = world.runUntil(() => heard().size >= up.length, this.#bound)
    if (took === Number.POSITIVE_INFINITY) {
      const deaf = up.filter(({ name }) => !heard().has(name)).map(({ name }) => name)
      throw new InvariantBroken('a user event in calm reaches everybody', deaf.join())
    }
    world.runUntil(() => query.ended !== undefined, MARGIN_MS * 6)
    const answerers = query.answers.map(({ from: name }) => name)
    if (new Set(answerers).size < answerers.length)
      throw new InvariantBroken('nobody answers a query twice', answerers.join())
    // The number of responses depends on chance, since push/pulls do not spread queries. But this
    // node always gets its own query.
    if (!answerers.includes(speaker.name))
      throw new InvariantBroken('whoever asks hears its own query', answerers.join())
  }

  #checkKeys(): void {
    if (!this.#scenario.features.includes('keys')) return
    keyringsFollow(this.#world, this.#up, EXTRA_KEY)
  }

  /**
   * Kills a member in calm. One member must notice it within a round of probes and the shortest
   * suspicion. All must know it within a round and the longest suspicion. A member that gets no
   * message about it finds out by its own probes.
   */
  #checkDetection(): number {
    const world = this.#world
    const up = this.#up
    const { suspicionMult, suspicionMaxTimeoutMult, probeInterval } = up[0].settings
    if (up.length < suspicionMult) return 0
    const victim = up[up.length - 1]
    const shortest = suspicionMin(suspicionMult, world.nodes.length, probeInterval)
    const probing = (2 * up.length + 4) * probeInterval
    const others = up.filter((node) => node !== victim)
    const isAware = (node: SimulatedNode) => node.members.get(victim.name)?.status === 'failed'
    victim.kill()
    const first = world.runUntil(() => others.some(isAware), probing + shortest)
    if (first === Number.POSITIVE_INFINITY) {
      const what = `nobody knows of ${victim.name} after ${probing + shortest} ms`
      throw new InvariantBroken('who is dead is known within a round and the shortest suspicion', what)
    }
    const last = world.runUntil(() => others.every(isAware), probing + suspicionMaxTimeoutMult * shortest)
    if (last === Number.POSITIVE_INFINITY) {
      const unaware = others.filter((node) => !isAware(node)).map(({ name }) => name)
      const what = `${unaware.join()} after ${probing + suspicionMaxTimeoutMult * shortest} ms`
      throw new InvariantBroken('who is dead is known by all within a round and the longest suspicion', what)
    }
    this.#awaitRest()
    return first + last
  }

  #report(healedIn: number, detectedIn: number): ChaosReport {
    const world = this.#world
    const fired: Record<string, number> = { ...this.#faults.fired }
    for (const name of [
      'lost',
      'duplicated',
      'cut',
      'corrupted',
      'broken',
      'late',
      'rejected',
      'reset',
      'blacked out',
    ]) {
      const count = world.network.counters.get(name)
      // The fault `cut` has the same name.
      if (count > 0) fired[`network ${name}`] = count
    }
    for (const { what } of this.#scenario.traffic?.episodes ?? []) fired[what] = (fired[what] ?? 0) + 1
    const sometimes: Record<string, number> = {}
    for (const [name, count] of this.#faults.counted) sometimes[name] = count
    return {
      seed: this.#scenario.seed,
      nodes: this.#scenario.nodes,
      hash: world.hash,
      fired,
      sometimes,
      deliveries: world.transitions.filter(({ kind }) => kind === 'user').length,
      healedIn,
      detectedIn,
      falseFailures: this.#falseFailures.count,
      falselyFailed: this.#falseFailures.members.size,
      took: world.now,
    }
  }
}

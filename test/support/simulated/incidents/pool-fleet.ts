/** A fleet of this build's actors without a `Cluster`. It is several times cheaper, and scales to thousands. */
import { isActive } from '../../../../src/gossip/table/protocol-rules.ts'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { Draws } from '../../draws.ts'
import { utf8 } from '../../text.ts'
import { restingPool } from '../pool.ts'
import {
  CALM,
  type PendingReply,
  type SimulatedNode,
  type Transition,
  type Weather,
  type World,
} from '../simulator.ts'
import { Fleet, type Tags } from './fleet.ts'

/** A condition is checked every millisecond at first, and then at this interval. */
const CHECK_INTERVAL_MS = 5
const EXACT_CHECKS_MS = 200

export interface PoolSetting {
  readonly members: number
  readonly seed: number
  /** Of datagrams, once the cluster is at rest. */
  readonly loss?: number
  readonly options?: ClusterOptions
}

export class PoolFleet extends Fleet<SimulatedNode> {
  readonly world: World
  /** A longer wait is given up, and returns `Infinity`. */
  limitMs = 600_000
  /** Receives what the applications see. */
  onTransition: (transition: Transition) => void = () => undefined

  /** `form` returns a cluster at rest. It must pass `keep` to its world. */
  constructor(seed: number, form: (keep: (transition: Transition) => false) => World) {
    super(seed, new Draws(seed))
    let isFormed = false
    this.world = form((transition) => isFormed && this.#observe(transition))
    isFormed = true
  }

  static atRest({ members, seed, loss = 0, options = {} }: PoolSetting): PoolFleet {
    const fleet = new PoolFleet(seed, (keep) => restingPool(members, { seed, options, keep }).world)
    fleet.setWeather({ loss })
    return fleet
  }

  get nodes(): readonly SimulatedNode[] {
    return this.world.nodes
  }

  get now(): number {
    return this.world.now
  }

  async advance(ms: number): Promise<void> {
    this.world.run(ms)
  }

  after(ms: number, task: () => void): void {
    this.world.schedule.at(this.now + ms, task)
  }

  setWeather(faults: Partial<Weather>): void {
    this.world.network.weather = { ...CALM, ...faults }
  }

  proxy(node: SimulatedNode): void {
    this.world.network.proxy(node)
  }

  heal(): void {
    this.world.network.heal()
  }

  /** Returns the milliseconds until the condition holds. */
  until(condition: () => boolean): number {
    const startedAt = this.now
    this.world.runUntilEvery(1, condition, EXACT_CHECKS_MS)
    const restMs = this.world.runUntilEvery(CHECK_INTERVAL_MS, condition, this.limitMs)
    return Number.isFinite(restMs) ? this.now - startedAt : restMs
  }

  untilAnswered(replies: readonly PendingReply[]): number {
    return this.until(() => replies.every(({ outcome }) => outcome !== undefined))
  }

  /** Returns the milliseconds until the members of each group list as many as it has. */
  untilAgreed(...groups: (readonly SimulatedNode[])[]): number {
    return this.until(() =>
      groups.every((nodes) => nodes.every((node) => tableOf(node)?.aliveCount === nodes.length)),
    )
  }

  /** Starts a process with the name of an ended one, at another address. */
  startSuccessor({ name }: SimulatedNode, seed: SimulatedNode): SimulatedNode {
    const successor = this.world.startOne({ nodeName: name, tags: this.nextTags({ name, isUp: true }) })
    this.world.join(successor, seed)
    this.onRestarted(successor)
    return successor
  }

  protected cutOff(nodes: readonly SimulatedNode[]): void {
    const side = new Set(nodes)
    this.world.split(
      nodes,
      this.nodes.filter((node) => !side.has(node)),
    )
  }

  protected setPaused(node: SimulatedNode, isPaused: boolean): void {
    if (isPaused) node.freeze()
    else node.thaw()
  }

  protected endProcess(node: SimulatedNode): void {
    node.kill()
  }

  protected async startMembers(count: number): Promise<void> {
    const [seed] = this.running
    for (const node of this.world.start(count)) this.world.join(node, seed)
  }

  protected async startAgain(node: SimulatedNode, tags: Tags): Promise<void> {
    const [seed] = this.running
    node.settings = { ...node.settings, tags }
    this.world.boot(node)
    this.world.join(node, seed)
  }

  protected setTags(node: SimulatedNode, tags: Tags): void {
    node.command({ type: 'set-tags', tags })
  }

  protected async announceLeaves(nodes: readonly SimulatedNode[]): Promise<void> {
    this.untilAnswered(nodes.map((node) => node.command({ type: 'leave' })))
  }

  protected async untilRight(): Promise<number> {
    const { running } = this
    // Other members can only be missing, which the count shows.
    const changed = [...new Set([...this.downUntil.keys(), ...this.versions.keys()])].map((name) => ({
      name: utf8(name),
      isUp: running.some((node) => node.name === name),
      version: this.versions.get(name) ?? '',
    }))
    const isRight = (node: SimulatedNode): boolean => {
      const table = tableOf(node)
      if (table?.aliveCount !== running.length) return false
      return changed.every(({ name, isUp, version }) => {
        const row = table.find(name, 0, name.length)
        if (row < 0 || !isActive(table.state[row])) return !isUp
        return isUp && Buffer.from(table.meta(row)).includes(version)
      })
    }
    return this.until(() => running.every(isRight))
  }

  #observe(transition: Transition): false {
    const { kind, observer, name } = transition
    if (kind === 'failed') this.onFailureReport(observer, name)
    this.onTransition(transition)
    return false
  }
}

function tableOf({ inside }: SimulatedNode) {
  return inside?.gossip.context.members
}

export type PoolIncidents = Record<string, (fleet: PoolFleet) => unknown>

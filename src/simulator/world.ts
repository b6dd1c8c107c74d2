/**
 * A simulation: nodes on one network in virtual time. All transitions that applications see are
 * checked as they happen. A run depends only on its seed and on the calls, and the hash of its
 * transitions shows whether two runs are equal.
 */

import type { RowFilter } from '../gossip/environment.ts'
import type { MemberTable } from '../gossip/table/member-table.ts'
import type { Actor } from '../mail/actor.ts'
import type { ResolvedAddress, ToGossip } from '../mail/mail.ts'
import { type ClusterOptions, validateOptions } from '../options/options.ts'
import { SeededRandom } from '../util/random.ts'
import { Invariants } from './invariants/invariants.ts'
import { CALM, Network, type Weather } from './network.ts'
import type { Handling } from './node/actor-runner.ts'
import type { ApplicationKind, Transition } from './node/application.ts'
import type { PendingReply } from './node/node.ts'
import { SimulatedNode } from './node/node.ts'
import { fillTables, SETTLE_MS } from './preformed-pool.ts'
import { Schedule } from './schedule.ts'
import { SharedCpu } from './shared-cpu.ts'
import { SharedSlab } from './shared-members.ts'

export interface WorldOptions {
  seed: number
  /** The options of all nodes. Default: the LAN profile. */
  options?: ClusterOptions
  weather?: Weather
  /**
   * How mail is passed on. `clone` proves that actors share no memory. `pass` does not clone. With
   * `share`, nodes also share their records, and member tables are not checked. Default `clone`.
   */
  handling?: Handling
  /** `light` applications keep no members, and their events are not checked. Default `full`. */
  applications?: ApplicationKind
  /**
   * Whether the states in push/pulls are written completely, as on the wire, or only with members
   * that differ in the tables of both nodes. The second is a hundred times faster for members that
   * agree. It needs `share`, and can miss a member that changes in between. Default `written`.
   */
  states?: 'written' | 'compared'
  /**
   * Whether a transition is kept in `transitions`. In large clusters, all of them would fill the
   * memory. Default: all.
   */
  keep?(transition: Transition, observer: SimulatedNode): boolean
  /** Whether member tables are checked after each turn, unless `handling` is `share`. Default true. */
  verifiesTables?: boolean
  /** Wraps the gossip actor of a node, to plant a bug. */
  tamper?(actor: Actor<ToGossip>, node: SimulatedNode): Actor<ToGossip>
}

/** Members that join the same node at the same time. */
const JOINS_PER_NODE = 100

/**
 * Steps for each node between two evaluations of a condition. An evaluation visits all nodes, so it
 * takes longer than a step.
 */
const STEPS_PER_EVALUATION = 10

export class World {
  readonly schedule = new Schedule()
  readonly network: Network
  readonly nodes: SimulatedNode[] = []
  readonly transitions: Transition[] = []
  /** IP addresses by host name, for all nodes. */
  readonly names = new Map<string, readonly string[]>()
  readonly #options: WorldOptions
  readonly #records = new SharedSlab()
  readonly #nodeRandom: SeededRandom
  readonly invariants = new Invariants(() => this.now)
  /** Random numbers for faults. Network and nodes have their own. */
  readonly faults: SeededRandom
  /** Undefined while CPU time is unlimited. */
  cpu: SharedCpu | undefined
  #hash = 0x811c9dc5
  #starts = 0
  #added = 0

  constructor(options: WorldOptions) {
    this.#options = options
    const random = new SeededRandom(options.seed)
    this.network = new Network(this.schedule, random.fork(), options.weather ?? CALM)
    this.faults = random.fork()
    this.#nodeRandom = random.fork()
  }

  get now(): number {
    return this.schedule.now
  }

  /** A hash of all transitions with their times. */
  get hash(): number {
    return this.#hash >>> 0
  }

  /** Starts nodes without joining them. */
  start(count: number): SimulatedNode[] {
    return Array.from({ length: count }, () => this.startOne())
  }

  startOne(options: ClusterOptions = {}): SimulatedNode {
    const node = this.add(options)
    this.boot(node)
    return node
  }

  /** Creates a node without starting it. */
  add(options: ClusterOptions = {}): SimulatedNode {
    const number = ++this.#added
    const name = options.nodeName ?? `n${number}`
    const ip = ipOf(number)
    const settings = validateOptions(
      { bind: `${ip}:7946`, ...this.#options.options, ...options, nodeName: name },
      name,
    )
    const node: SimulatedNode = new SimulatedNode(name, ip, settings, {
      schedule: this.schedule,
      network: this.network,
      random: this.#nodeRandom.fork(),
      handling: this.#options.handling ?? 'clone',
      records: this.#options.handling === 'share' ? this.#records : undefined,
      applications: this.#options.applications ?? 'full',
      rowsKnownTo: (table, peer) => this.#rowsKnownTo(table, peer),
      onTransition: (transition) => this.#onTransition(node, transition),
      onTurn: (turned) => {
        if (this.#options.handling !== 'share' && this.#options.verifiesTables !== false)
          this.invariants.onTurn(turned)
      },
      resolve: (host) => this.#resolve(host),
      tamper: (actor, tampered) => this.#options.tamper?.(actor, tampered) ?? actor,
    })
    this.nodes.push(node)
    this.network.attach(node)
    return node
  }

  /** Frees the memory of a node that will not run again. */
  forget(node: SimulatedNode): void {
    this.nodes.splice(this.nodes.indexOf(node), 1)
    this.network.detach(node)
  }

  /** Starts a node again after a kill. The new process has the same name and address. */
  boot(node: SimulatedNode, options?: ClusterOptions): void {
    if (options !== undefined) {
      const { name, ip } = node
      node.settings = validateOptions(
        { bind: `${ip}:7946`, ...this.#options.options, ...options, nodeName: name },
        name,
      )
    }
    // A `Cluster` brings its own ID.
    if (node.facade === undefined) node.settings = { ...node.settings, processId: idOf(++this.#starts) }
    if (this.#options.verifiesTables !== false) this.invariants.onStart(node)
    node.start()
    node.shareCpu(this.cpu)
  }

  /** From now on, all processes share this many cores, which may be a fraction. */
  limitCpu(cores: number): void {
    this.cpu ??= new SharedCpu(this.schedule, this.network.counters)
    this.cpu.cores = cores
    for (const node of this.nodes) node.shareCpu(this.cpu)
  }

  join(node: SimulatedNode, ...seeds: SimulatedNode[]): PendingReply {
    return node.command({ type: 'join', seeds: addressesOf(seeds), ignoreOldEvents: false })
  }

  /** Joins, and ignores events from before the join. */
  joinWithoutOldEvents(node: SimulatedNode, ...seeds: SimulatedNode[]): PendingReply {
    return node.command({ type: 'join', seeds: addressesOf(seeds), ignoreOldEvents: true })
  }

  /**
   * Starts a cluster. All nodes join the first one. In large clusters, the next hundred join the
   * second one, and so on, since a node refuses the 128th push/pull at a time.
   */
  pool(count: number): SimulatedNode[] {
    const nodes = this.start(count)
    for (let i = 1; i < count; i++) this.join(nodes[i], nodes[Math.floor((i - 1) / JOINS_PER_NODE)])
    return nodes
  }

  /**
   * Starts a cluster whose members know each other. It is at rest after a second. This is for sizes
   * at which joins would take longer than the experiment, up to 16,384 members, which is the
   * limit for new members from an unknown address.
   */
  preformedPool(count: number): SimulatedNode[] {
    const nodes = this.start(count)
    fillTables(nodes, () => {
      // The first nodes would tell the others of each other before the tables are copied.
      const { weather } = this.network
      this.network.weather = { ...weather, loss: 1 }
      this.run(SETTLE_MS)
      this.network.weather = weather
      return this.now
    })
    return nodes
  }

  event(node: SimulatedNode, name: string, payload = ''): PendingReply {
    const bytes = new TextEncoder().encode(payload)
    return node.command({ type: 'user-event', name, payload: bytes, coalesce: false })
  }

  /** Cuts all connections between two groups. */
  split(one: readonly SimulatedNode[], other: readonly SimulatedNode[]): void {
    for (const a of one) {
      for (const b of other) {
        this.network.cut(a, b, 'all')
        this.network.cut(b, a, 'all')
      }
    }
  }

  /** Lets this much virtual time pass. */
  run(milliseconds: number): void {
    const until = this.now + milliseconds
    while (this.schedule.step(until)) {
      // The tasks run in `step`.
    }
  }

  /**
   * Lets time pass until a condition is true. Returns the time that it took, or Infinity
   * after the limit.
   */
  runUntil(condition: () => boolean, limit: number): number {
    const from = this.now
    const every = STEPS_PER_EVALUATION * Math.max(2, this.nodes.length)
    for (let steps = 0; ; steps++) {
      if (steps % every === 0 && condition()) return this.now - from
      if (!this.schedule.step(from + limit)) return condition() ? limit : Number.POSITIVE_INFINITY
    }
  }

  /**
   * Like `runUntil`, with an evaluation after each period of this many milliseconds. In clusters of
   * hundreds of nodes, an evaluation can take longer than thousands of steps.
   */
  runUntilEvery(every: number, condition: () => boolean, limit: number): number {
    const from = this.now
    while (!condition()) {
      if (this.now - from >= limit) return Number.POSITIVE_INFINITY
      this.run(every)
    }
    return this.now - from
  }

  /** Whether the alive members of each running node are exactly the running nodes. */
  isOneView(): boolean {
    const up = this.nodes.filter(({ isUp }) => isUp)
    // While a cluster forms, most nodes know too few members, so counting is enough.
    if (up.some(({ members }) => members.size < up.length)) return false
    const names = new Set(up.map(({ name }) => name))
    return up.every((node) => {
      const alive = node.inStatus('alive')
      return alive.length === names.size && alive.every((name) => names.has(name))
    })
  }

  /** The kinds of transitions that one node saw of another, in order. */
  historyOf(observer: SimulatedNode, subject: SimulatedNode): string[] {
    return this.transitions
      .filter((transition) => transition.observer === observer.name && transition.name === subject.name)
      .map(({ kind }) => kind)
  }

  #rowsKnownTo(table: MemberTable, ip: string): RowFilter | undefined {
    const { states, handling } = this.#options
    if (states !== 'compared' || handling !== 'share') return undefined
    const other = this.nodes[numberOf(ip) - 1]?.inside?.gossip.context.members
    return other && ((row) => table.hasSameMember(other, row))
  }

  #resolve(host: string): { addresses: ResolvedAddress[]; error: string } {
    const ips = this.names.get(host)
    if (ips === undefined) return { addresses: [], error: `no such name: ${host}` }
    return { addresses: ips.map((ip) => ({ ip, port: 0 })), error: '' }
  }

  #onTransition(node: SimulatedNode, transition: Transition): void {
    if (this.#options.keep?.(transition, node) ?? true) this.transitions.push(transition)
    const { at, observer, kind, name, detail, member } = transition
    const text = `${at} ${observer} ${kind} ${name} ${detail} ${member?.status} ${member?.incarnation}\n`
    for (let i = 0; i < text.length; i++) this.#hash = Math.imul(this.#hash ^ text.charCodeAt(i), 0x01000193)
    if (this.#options.applications !== 'light') this.invariants.onTransition(node, transition)
  }
}

/** The address of a node by its number, which starts at 1. */
function ipOf(number: number): string {
  return `10.0.${number >> 8}.${number & 255}`
}

/** The process ID of a start. An odd factor keeps the IDs distinct and above 0, without a random draw. */
function idOf(start: number): number {
  return Math.imul(start, 0x9e3779b1) >>> 0
}

function numberOf(ip: string): number {
  const [high, low] = ip.split('.').slice(2).map(Number)
  return high * 256 + low
}

function addressesOf(nodes: readonly SimulatedNode[]): string[] {
  return nodes.map(({ ip, port }) => `${ip}:${port}`)
}

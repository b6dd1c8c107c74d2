/**
 * Applies the faults of a scenario, and undoes all of them at the end. A fault that is not
 * possible, such as killing a dead process, does nothing and is not counted.
 */

import type { ClusterOptions } from '../../../../src/options/options.ts'
import { InvariantBroken } from '../../../../src/simulator/invariants/events.ts'
import { CALM } from '../../../../src/simulator/network.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import type { World } from '../../../../src/simulator/world.ts'
import { MESSAGE } from '../../../../src/wire/message-types.ts'
import { writeAlive, writeSuspect } from '../../../../src/wire/messages/claim.ts'
import { writeKeyRequest } from '../../../../src/wire/messages/internal-queries.ts'
import { Writer } from '../../../../src/wire/msgpack/writer.ts'
import { utf8 } from '../../text.ts'
import type { Applications } from './applications.ts'
import type { FalseFailures } from './false-failures.ts'
import type { Fault, Scenario, What } from './scenario.ts'

const KEYS = [1, 2, 3].map((number) => new Uint8Array(32).fill(number))
/** A key that only some members have at the start. */
export const EXTRA_KEY = KEYS[2]
const HOUR_MS = 3_600_000
/** Milliseconds between the leave of an application and the end of its process. */
const LEAVE_DURATION_MS = 6_000
const REJOIN_INTERVAL_MS = 5_000
/** Faults never stop more processes than this. */
const MIN_RUNNING = 2
/** In a vote about a name, this many members can have a majority besides the two with the name. */
const MIN_VOTERS = 5
const MAX_BURST_EVENTS = 24
/**
 * Ten push/pulls of each rival. If half of the cluster lists each of them, a push/pull shows the
 * conflict only with a probability of one half.
 */
const MAX_CONFLICT_MS = 300_000
const BLACKOUT_MS = { least: 50, most: 500 }

/** The options of all members of a scenario. */
export function optionsOf({ profile, features, isLean, traffic }: Scenario): ClusterOptions {
  return {
    profile,
    compression: !isLean,
    ...(traffic && { eventBuffer: traffic.eventBuffer }),
    // All members have two keys from the start. So a member that was away during a change of the
    // primary key can still decrypt messages.
    ...(features.includes('keys') && { encryptionKeys: KEYS.slice(0, 2) }),
    ...(features.includes('files') && { snapshotPath: 'snapshot', tagsFile: 'tags' }),
    ...(features.includes('files') && features.includes('keys') && { keyringFile: 'keys' }),
    ...(features.includes('coalescing') && { coalescePeriod: 3_000, quiescentPeriod: 1_000 }),
  }
}

interface FaultParts {
  scenario: Scenario
  falseFailures: FalseFailures
  applications: Applications
}

export class Faults {
  readonly #world: World
  /**
   * The nodes by their index in the scenario. A member that has moved is another node
   * with the same name.
   */
  readonly #nodes: SimulatedNode[]
  readonly #scenario: Scenario
  readonly #impostors: SimulatedNode[] = []
  readonly #frozen = new Set<SimulatedNode>()
  readonly #falseFailures: FalseFailures
  readonly #applications: Applications
  readonly fired: Partial<Record<What, number>> = {}
  readonly #counted = new Map<string, number>()
  #events = 0

  constructor(world: World, nodes: SimulatedNode[], { scenario, falseFailures, applications }: FaultParts) {
    this.#world = world
    this.#nodes = nodes
    this.#scenario = scenario
    this.#falseFailures = falseFailures
    this.#applications = applications
    for (const node of nodes) this.#answer(node)
  }

  /** Rare cases and metrics, including those of ended processes. */
  get counted(): Map<string, number> {
    for (const node of this.#world.nodes) this.#keepMetrics(node)
    const { sometimes } = this.#world.invariants
    for (const [name, count] of Object.entries(sometimes.snapshot())) this.#counted.set(name, count)
    return this.#counted
  }

  apply({ what, at, node: index, other: number }: Fault): void {
    const node = this.#nodes[index % this.#nodes.length]
    const other = this.#nodes[number % this.#nodes.length]
    this.#endVoteLosers()
    this.#lookForIll()
    const happened =
      what === 'blackout' ? this.#blackOut(node, other, at) : this.#play(what, node, other, number)
    if (happened) this.fired[what] = (this.fired[what] ?? 0) + 1
    this.#lookForIll()
  }

  #lookForIll(): void {
    this.#falseFailures.update(this.#world.nodes, this.#frozen)
  }

  /**
   * Undoes all faults, and starts all processes. Then all nodes join the first one, since some may
   * have given up others.
   */
  undo(): void {
    const { network } = this.#world
    network.heal()
    network.weather = CALM
    this.#frozen.clear()
    this.#lookForIll()
    for (const node of [...this.#nodes, ...this.#impostors]) {
      node.thaw()
      node.slow(0)
      this.#repairDisk(node)
    }
    // Members that are leaving need time for it.
    this.#world.run(LEAVE_DURATION_MS)
    this.#awaitVotes()
    for (const impostor of this.#impostors) this.#kill(impostor)
    this.#endVoteLosers()
    for (const node of this.#nodes) if (!node.isUp) this.#restart(node)
    const [first, ...rest] = this.#nodes
    for (const node of rest) this.#rejoin(node, first)
    this.#lookForIll()
  }

  /** On a saturated host, a join can exceed `tcpTimeout` even in calm. It is then repeated, as with `seeds`. */
  #rejoin(node: SimulatedNode, seed: SimulatedNode): void {
    const { cpu, schedule } = this.#world
    const reply = this.#world.join(node, seed)
    const check = (): void => {
      const { outcome } = reply
      if (outcome === undefined) schedule.at(schedule.now + REJOIN_INTERVAL_MS, check)
      else if (!outcome.ok && outcome.error.code === 'ERR_JOIN_FAILED') this.#rejoin(node, seed)
    }
    if (cpu !== undefined) schedule.at(schedule.now + REJOIN_INTERVAL_MS, check)
  }

  #play(what: What, node: SimulatedNode, other: SimulatedNode, number: number): boolean {
    switch (what) {
      case 'kill':
        return this.#killOne(node, number)
      case 'restart':
        return !node.isUp && this.#restart(node, number % 2 === 0 ? 'deliver' : 'ignore')
      case 'move':
        return this.#move(node)
      case 'impostor':
        return this.#impersonate(node, other)
      case 'leave':
        return this.#leave(node)
      case 'cut-udp':
      case 'cut':
      case 'split':
      case 'heal':
        return this.#cut(what, node, other)
      case 'reject':
      case 'reject-from':
      case 'reject-to':
      case 'proxy':
        return this.#obstruct(what, node, other)
      case 'freeze':
      case 'thaw':
      case 'slow':
      case 'clock-jump':
      case 'disk':
        return this.#disturb(what, node, number)
      default:
        return node.isUp && this.#send(what, node, other, number)
    }
  }

  #cut(what: 'cut-udp' | 'cut' | 'split' | 'heal', node: SimulatedNode, other: SimulatedNode): boolean {
    const { network } = this.#world
    if (what === 'heal') network.heal()
    else if (node === other) return false
    else if (what === 'cut-udp') network.cut(node, other, 'udp')
    else if (what === 'cut') network.cut(node, other, 'all')
    else {
      const at = 1 + this.#nodes.indexOf(node)
      if (at >= this.#nodes.length) return false
      this.#world.split(this.#nodes.slice(0, at), this.#nodes.slice(at))
    }
    return true
  }

  /**
   * A firewall rejects TCP: in one direction between two members, all that one dials, or all that
   * dial it. Or a proxy stands before a member.
   */
  #obstruct(
    what: 'reject' | 'reject-from' | 'reject-to' | 'proxy',
    node: SimulatedNode,
    other: SimulatedNode,
  ): boolean {
    const { network } = this.#world
    if (what === 'proxy') network.proxy(node)
    else if (what === 'reject-from') network.reject({ from: node })
    else if (what === 'reject-to') network.reject({ to: node })
    else if (node === other) return false
    else network.reject({ from: node, to: other })
    return true
  }

  /**
   * One member is deaf and mute for a moment, or all are. The length follows from the
   * time of the fault.
   */
  #blackOut(node: SimulatedNode, other: SimulatedNode, at: number): boolean {
    const { least, most } = BLACKOUT_MS
    this.#world.network.blackout(node === other ? undefined : node, least + (at % (most - least + 1)))
    return true
  }

  #disturb(
    what: 'freeze' | 'thaw' | 'slow' | 'clock-jump' | 'disk',
    node: SimulatedNode,
    number: number,
  ): boolean {
    if (what === 'disk') return this.#breakDisk(node, number)
    if (!node.isUp) return false
    if (what === 'freeze') {
      node.freeze()
      this.#frozen.add(node)
    } else if (what === 'thaw') {
      node.thaw()
      this.#frozen.delete(node)
    } else if (what === 'slow') node.slow((number % 4) * 15)
    else node.clockError += (number - this.#nodes.length / 2) * HOUR_MS
    return true
  }

  #send(what: What, node: SimulatedNode, other: SimulatedNode, number: number): boolean {
    this.#events += 1
    if (what === 'event') this.#applications.send(node, 'event')
    else if (what === 'burst') this.#applications.send(node, 'burst', 2 + ((7 * number) % MAX_BURST_EVENTS))
    else if (what === 'query')
      node.queries.ask({ name: `query-${this.#events}`, requestAck: true, relayFactor: number % 3 })
    else if (what === 'tags') node.command({ type: 'set-tags', tags: { role: `role-${this.#events}` } })
    else if (what === 'force-leave')
      node.command({ type: 'force-leave', name: other.name, prune: number % 2 === 1 })
    else if (what === 'forge') return this.#forge(node, other)
    else return this.#changeKeys(node, number)
    return true
  }

  /** A node without a key sends messages about itself, and about the death of another member. */
  #forge(node: SimulatedNode, victim: SimulatedNode): boolean {
    if (!this.#scenario.features.includes('keys')) return false
    for (const packet of forgedPackets(victim.name)) node.packet(packet, FORGER.ip, FORGER.port)
    return true
  }

  /**
   * Two keys, which all members have, become the primary key in turn. A third one is
   * installed and removed.
   */
  #changeKeys(node: SimulatedNode, number: number): boolean {
    if (!this.#scenario.features.includes('keys')) return false
    const [name, key] = [
      ['_serf_use-key', KEYS[0]] as const,
      ['_serf_use-key', KEYS[1]] as const,
      ['_serf_install-key', KEYS[2]] as const,
      ['_serf_remove-key', KEYS[2]] as const,
    ][number % 4]
    node.queries.ask({ name, payload: writeKeyRequest(key) })
    return true
  }

  #breakDisk({ disk }: SimulatedNode, number: number): boolean {
    if (!this.#scenario.features.includes('files')) return false
    if (number % 4 === 0) disk.capacity = 200
    else if (number % 4 === 1) disk.mode = 'read-only'
    else if (number % 4 === 2) disk.mode = 'no-new-files'
    else disk.delay = 500
    return true
  }

  #repairDisk({ disk }: SimulatedNode): void {
    disk.capacity = Number.POSITIVE_INFINITY
    disk.mode = 'writable'
    disk.delay = 0
  }

  #canLoseOne(): boolean {
    return this.#nodes.filter(({ isUp }) => isUp).length > MIN_RUNNING
  }

  #killOne(node: SimulatedNode, number: number): boolean {
    if (!node.isUp || !this.#canLoseOne()) return false
    this.#kill(node)
    if (number % 3 === 0) node.disk.losePower(number % 2 === 0 ? 'gone' : 'zeroed')
    return true
  }

  #kill(node: SimulatedNode): void {
    if (!node.isUp) return
    this.#keepMetrics(node)
    this.#frozen.delete(node)
    node.kill()
  }

  /** Starts a new process, which joins the running ones. */
  #restart(node: SimulatedNode, oldEvents: 'deliver' | 'ignore' = 'deliver'): boolean {
    // A member that cannot read its files does not start. Other tests cover this.
    this.#repairDisk(node)
    this.#world.boot(node)
    const up = this.#nodes.filter((candidate) => candidate.isUp && candidate !== node)
    if (oldEvents === 'ignore') this.#world.joinWithoutOldEvents(node, ...up.slice(0, 8))
    else this.#world.join(node, ...up.slice(0, 8))
    this.#applications.onStart(node)
    return true
  }

  /** Starts the member again at another address. */
  #move(node: SimulatedNode): boolean {
    if (!this.#canLoseOne()) return false
    this.#kill(node)
    const moved = this.#world.startOne({ nodeName: node.name })
    this.#answer(moved)
    this.#nodes[this.#nodes.indexOf(node)] = moved
    const up = this.#nodes.filter((candidate) => candidate.isUp && candidate !== moved)
    this.#world.join(moved, ...up.slice(0, 8))
    this.#applications.onStart(moved)
    return true
  }

  /** Starts a second member with the name of a running one. */
  #impersonate(node: SimulatedNode, other: SimulatedNode): boolean {
    if (!node.isUp || !other.isUp || node === other || this.#impostors.length > 0) return false
    const impostor = this.#world.startOne({ nodeName: node.name })
    this.#impostors.push(impostor)
    this.#world.join(impostor, other)
    return true
  }

  /**
   * Waits until one of two members with the same name has lost the vote. They learn of each other
   * by a push/pull at the latest.
   */
  #awaitVotes(): void {
    const voters = this.#nodes.filter(({ isUp }) => isUp).length
    // A member that did not get into the cluster causes no vote.
    const rivals = () =>
      this.#impostors.filter(
        (impostor) =>
          impostor.isUp &&
          impostor.inStatus('alive').length > 1 &&
          this.#nodes.some(({ isUp, name }) => isUp && name === impostor.name),
      )
    if (voters < MIN_VOTERS || rivals().length === 0) return
    const isSettled = () => {
      this.#endVoteLosers()
      return rivals().length === 0
    }
    if (this.#world.runUntil(isSettled, MAX_CONFLICT_MS) < Number.POSITIVE_INFINITY) {
      this.fired.impostor = (this.fired.impostor ?? 0) + 1
      return
    }
    const names = rivals().map(({ name }) => name)
    throw new InvariantBroken('two members of one name never both stay', names.join())
  }

  /** Ends the members that have lost the vote about their name, as their application would do. */
  #endVoteLosers(): void {
    for (const node of [...this.#nodes, ...this.#impostors]) {
      if (node.isUp && node.notices.some(({ type }) => type === 'conflict-lost')) this.#kill(node)
    }
  }

  #leave(node: SimulatedNode): boolean {
    if (!node.isUp || !this.#canLoseOne()) return false
    const { inside } = node
    node.command({ type: 'leave' })
    const { schedule } = this.#world
    schedule.at(schedule.now + LEAVE_DURATION_MS, () => {
      if (node.inside === inside) this.#kill(node)
    })
    return true
  }

  #answer(node: SimulatedNode): void {
    node.queries.answer = () => utf8(node.name)
  }

  /** Keeps the metrics of a process before it ends. */
  #keepMetrics(node: SimulatedNode): void {
    for (const [name, count] of Object.entries(node.stats())) {
      if (count > 0) this.#counted.set(name, (this.#counted.get(name) ?? 0) + count)
    }
  }
}

const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)
/** The sender of forged packets. No member has this address. */
export const FORGER = { ip: '10.99.0.1', port: 7946 }

/**
 * Returns valid packets without encryption: an alive message of an unknown member, and a dead
 * message about a running one. A cluster with keys must ignore both.
 */
export function forgedPackets(victim: string): Uint8Array[] {
  const [alive, dead] = [new Writer(), new Writer()]
  writeAlive(alive, {
    incarnation: 1,
    name: utf8('intruder'),
    address: Uint8Array.of(10, 99, 0, 1),
    port: FORGER.port,
    meta: new Uint8Array(0),
    versions: VERSIONS,
  })
  writeSuspect(dead, MESSAGE.dead, { incarnation: 1_000_000, name: utf8(victim), from: utf8('intruder') })
  return [alive.copy(), dead.copy()]
}

/**
 * The applications of a scenario: they send user events, and report their calls and the events
 * that they receive to `EventRule`. They use only what a real application has.
 */

import { InvariantBroken } from '../../../../src/simulator/invariants/events.ts'
import type { Transition } from '../../../../src/simulator/node/application.ts'
import type { PendingReply, SimulatedNode } from '../../../../src/simulator/node/node.ts'
import type { World } from '../../../../src/simulator/world.ts'
import { EventRule, type Observation, type Violation } from '../event-rule.ts'
import type { Habit } from './scenario.ts'

/** Only the first nodes greet, since the cost of all greetings would be cubic in the cluster size. */
const MAX_GREETERS = 2

/** One process of a node. */
interface Life {
  readonly id: string
  /** Identifies the process: a restart replaces it. */
  readonly actors: SimulatedNode['inside']
  /** A member with a higher incarnation is this process, and not an earlier one of its node. */
  readonly earlierIncarnation: number
  /** Calls of `userEvent()` that have not settled, by event. */
  readonly pending: Map<string, PendingReply>
}

export class Applications {
  readonly #world: World
  readonly #habits: readonly Habit[]
  readonly #rule = new EventRule()
  readonly #lives = new Map<SimulatedNode, Life>()
  /** The highest incarnation that any application has seen of each node. */
  readonly #incarnations = new Map<SimulatedNode, number>()
  /** A process that must not receive the events up to a number, nor report a loss. */
  #newcomer: { node: SimulatedNode; oldEvents: number } | undefined
  #starts = 0
  #sent = 0

  constructor(world: World, habits: readonly Habit[]) {
    this.#world = world
    this.#habits = habits
  }

  /** The number of events that were sent so far. */
  get sent(): number {
    return this.#sent
  }

  /**
   * A new member joins a calm cluster in which the first `oldEvents` have propagated. The rule would
   * let it deliver or report these, but its `seeds` tell it to ignore them. Undefined ends the check.
   */
  expectNewcomer(newcomer: { node: SimulatedNode; oldEvents: number } | undefined): void {
    this.#newcomer = newcomer
  }

  /** The node is the cluster that the others join. */
  found(node: SimulatedNode): void {
    this.#record(this.#lifeOf(node), { type: 'joined' })
  }

  /** `Cluster.create()` has resolved in a new process. */
  onStart(node: SimulatedNode): void {
    if (this.#habits.includes('announce')) this.send(node, 'started')
  }

  /** Calls `userEvent()` so many times, if the process runs. */
  send(node: SimulatedNode, name: string, count = 1): void {
    if (!node.isUp) return
    const life = this.#lifeOf(node)
    for (let i = 0; i < count; i++) {
      this.#sent += 1
      const event = `${name} ${this.#sent}`
      this.#record(life, { type: 'sent', event })
      life.pending.set(event, this.#world.event(node, name, String(this.#sent)))
    }
  }

  /** Whether all `userEvent()` calls of a process have settled. */
  isSettled(node: SimulatedNode): boolean {
    const life = this.#lifeOf(node)
    this.#collectReplies(life)
    return life.pending.size === 0
  }

  /** `shutdown()` has resolved, on a network that could carry the last events. */
  onFlushed(node: SimulatedNode): void {
    this.#record(this.#lifeOf(node), { type: 'exited', isFlushed: true })
  }

  see(node: SimulatedNode, transition: Transition): void {
    const { kind, name, detail, source, member } = transition
    const life = this.#lifeOf(node)
    if (node === this.#newcomer?.node) this.#checkNewcomer(transition, this.#newcomer.oldEvents)
    if (kind === 'lost') this.#record(life, { type: 'lost', source: name, count: Number(detail) })
    if (kind === 'user')
      this.#record(life, { type: 'delivered', event: `${name} ${detail.split(' ')[1]}`, source })
    const subject = member && this.#world.nodes.find(({ ip }) => ip === member.address)
    if (member === undefined || subject === undefined) return
    const listed = this.#lifeOf(subject)
    this.#incarnations.set(subject, Math.max(this.#incarnations.get(subject) ?? 0, member.incarnation))
    if (subject === node || member.status !== 'alive' || kind === 'known') return
    this.#record(life, { type: 'joined' })
    if (member.incarnation > listed.earlierIncarnation)
      this.#record(life, { type: 'listed', other: listed.id })
    const isGreeter = this.#habits.includes('greet') && this.#world.nodes.indexOf(node) < MAX_GREETERS
    if (kind === 'join' && isGreeter) this.send(node, 'hello')
  }

  violations(): Violation[] {
    for (const node of this.#world.nodes) {
      const life = this.#lifeOf(node)
      this.#collectReplies(life)
      if (!node.isUp || node.mayLeave) this.#record(life, { type: 'exited' })
    }
    return this.#rule.violations()
  }

  #checkNewcomer({ kind, observer, name, detail }: Transition, oldEvents: number): void {
    if (kind === 'lost' || (kind === 'user' && Number(detail.split(' ')[1]) <= oldEvents))
      throw new InvariantBroken('a newcomer ignores old events', `${observer} saw ${kind} ${name} ${detail}`)
    if (kind === 'user') this.#world.invariants.sometimes.add('host: user, where old ones are refused')
  }

  #lifeOf(node: SimulatedNode): Life {
    const last = this.#lives.get(node)
    if (last !== undefined && last.actors === node.inside) return last
    if (last !== undefined) {
      this.#collectReplies(last)
      this.#record(last, { type: 'exited' })
    }
    this.#starts += 1
    const life: Life = {
      id: `${node.name}/${this.#starts}`,
      actors: node.inside,
      earlierIncarnation: this.#incarnations.get(node) ?? -1,
      pending: new Map(),
    }
    this.#lives.set(node, life)
    this.#record(life, { type: 'started', name: node.name })
    return life
  }

  #collectReplies(life: Life): void {
    for (const [event, { outcome }] of life.pending) {
      if (outcome === undefined) continue
      life.pending.delete(event)
      this.#record(life, { type: outcome.ok ? 'accepted' : 'rejected', event })
    }
  }

  #record({ id }: Life, observation: Observation): void {
    this.#rule.add({ ...observation, process: id, at: this.#world.now })
  }
}

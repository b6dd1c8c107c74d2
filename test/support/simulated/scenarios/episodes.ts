/**
 * Plays the episodes of a scenario: ordinary operations with user events, on a whole network or
 * during a partition. They come after the faults, so the cluster has a history.
 */
import { GOSSIP_LIFETIME_MS } from '../../../../src/gossip/events/sequence-starts.ts'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { CALM } from '../../../../src/simulator/network.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import type { World } from '../../../../src/simulator/world.ts'
import type { Applications } from './applications.ts'
import type { Episode, Scenario } from './scenario.ts'

const MAX_SEEDS = 5
const MAX_RESTARTS = 3
/** How long an application waits for its join, its leave or its events, before it continues. */
const CALL_TIMEOUT_MS = 3_000
const STEP_MS = 100
/** Several rounds of reconnect attempts. */
const MAX_REUNION_MS = 120_000
/** More than the 8,192 events that a sender keeps for repair. */
const FLOOD_EVENTS = 9_000
const FLOOD_EVENTS_PER_STEP = 300
/** A partition outlasts these, so the member removes the other side from its list. */
const FORGETFUL: ClusterOptions = { reconnectTimeout: 2_000, tombstoneTimeout: 2_000, reapInterval: 1_000 }

export class Episodes {
  readonly #world: World
  readonly #applications: Applications
  readonly #scenario: Scenario
  /** The two sides of the partition; undefined while the network is whole. */
  #sides: [near: SimulatedNode[], far: SimulatedNode[]] | undefined
  /** The events that were sent before the current episode. */
  #oldEvents = 0
  #hasPlayed = false

  constructor(world: World, applications: Applications, scenario: Scenario) {
    this.#world = world
    this.#applications = applications
    this.#scenario = scenario
  }

  /** Returns when the network is whole and calm again. */
  play(episode: Episode): void {
    const world = this.#world
    const up = this.#up
    const node = up[episode.node % up.length]
    const others = up.filter((candidate) => candidate !== node)
    if (others.length === 0) return
    const far = others.slice(episode.other % others.length)
    this.#applications.expectNewcomer(undefined)
    if (checksNewcomer(episode) && this.#hasPlayed) this.#awaitOldEvents()
    this.#hasPlayed = true
    this.#oldEvents = this.#applications.sent
    const healAt = world.now + episode.partition
    if (episode.isStormy) world.network.weather = this.#scenario.weather
    if (episode.partition > 0) {
      this.#sides = [up.filter((candidate) => !far.includes(candidate)), far]
      world.split(...this.#sides)
    }
    // The Lamport clocks of the two sides drift apart.
    this.#applications.send(node, 'before', 5)
    world.run(STEP_MS)
    this.#act(episode, node, far[0])
    this.#applications.send(far[0], 'after')
    world.run(Math.max(STEP_MS, healAt - world.now))
    this.#sides = undefined
    world.network.heal()
    world.network.weather = CALM
  }

  get #up(): SimulatedNode[] {
    return this.#world.nodes.filter(({ isUp, mayLeave }) => isUp && !mayLeave)
  }

  /**
   * A newcomer may deliver an old event that is still in flight, which its check would reject. An
   * isolated member keeps its events queued until it has peers again.
   */
  #awaitOldEvents(): void {
    const up = this.#up
    const isWhole = () => up.every((node) => node.inStatus('alive').length >= up.length)
    if (!isWhole()) this.#world.runUntil(isWhole, MAX_REUNION_MS)
    this.#world.run(GOSSIP_LIFETIME_MS)
  }

  #act(episode: Episode, node: SimulatedNode, other: SimulatedNode): void {
    switch (episode.what) {
      case 'rolling-restart':
        return this.#restartInTurn(episode)
      case 'newcomer':
        return this.#join(this.#addNewcomer(episode), episode)
      case 'job':
        return this.#runJob(episode)
      case 'busy-and-quiet':
        return this.#drownOut(episode, node, other)
      case 'flood':
        return this.#stream(node, FLOOD_EVENTS, FLOOD_EVENTS_PER_STEP)
    }
  }

  #restartInTurn(episode: Episode): void {
    const up = this.#up
    for (let i = 0; i < Math.min(MAX_RESTARTS, up.length); i++) {
      const node = up[(episode.node + i) % up.length]
      this.#applications.send(node, 'stopping')
      if ((episode.other + i) % 2 === 0) {
        const reply = node.command({ type: 'leave' })
        this.#wait(() => reply.outcome !== undefined)
      }
      this.#shutDown(node)
      this.#join(node, episode)
    }
  }

  #addNewcomer(episode: Episode): SimulatedNode {
    const node = this.#world.add()
    if (checksNewcomer(episode)) this.#applications.expectNewcomer({ node, oldEvents: this.#oldEvents })
    return node
  }

  /** Starts a process with several seeds, which sends an event at once. */
  #join(node: SimulatedNode, { other, isForgetful }: Episode): void {
    const world = this.#world
    const up = this.#up
    const seeds = [...up.slice(other % up.length), ...up].slice(0, Math.min(MAX_SEEDS, up.length))
    if (this.#sides?.every((side) => !side.includes(node))) {
      this.#sides[0].push(node)
      world.split([node], this.#sides[1])
    }
    world.boot(node, { seeds: seeds.map(({ ip, port }) => `${ip}:${port}`), ...(isForgetful && FORGETFUL) })
    this.#applications.send(node, 'started')
    this.#wait(() => node.inStatus('alive').length > 1)
  }

  /** A short program joins, sends a few events, and shuts down. */
  #runJob(episode: Episode): void {
    const job = this.#addNewcomer(episode)
    this.#join(job, episode)
    this.#applications.send(job, 'done', 1 + (episode.other % 10))
    this.#shutDown(job)
    if (isCalm(episode)) this.#applications.onFlushed(job)
  }

  /** One member sends a single event. Another one sends more than a push/pull carries. */
  #drownOut({ other: number }: Episode, busy: SimulatedNode, other: SimulatedNode): void {
    const quiet = this.#sides?.[0].find((candidate) => candidate !== busy) ?? other
    this.#applications.send(quiet, 'quiet')
    const count = busy.settings.eventBuffer + 10
    this.#stream(busy, count, Math.ceil(count / 10))
    if (number % 3 === 0 && this.#up.length > 2) quiet.kill()
  }

  #stream(node: SimulatedNode, count: number, perStep: number): void {
    for (let sent = 0; sent < count; sent += perStep) {
      this.#applications.send(node, 'busy', perStep)
      this.#world.run(STEP_MS)
    }
  }

  /** As `await userEvent()` and then `await shutdown()`. */
  #shutDown(node: SimulatedNode): void {
    this.#wait(() => this.#applications.isSettled(node))
    const flush = node.command({ type: 'flush-events' })
    this.#wait(() => flush.outcome !== undefined)
    node.kill()
  }

  #wait(condition: () => boolean): void {
    this.#world.runUntilEvery(1, condition, CALL_TIMEOUT_MS)
  }
}

function checksNewcomer(episode: Episode): boolean {
  return isCalm(episode) && (episode.what === 'newcomer' || episode.what === 'job')
}

function isCalm({ partition, isStormy }: Episode): boolean {
  return partition === 0 && !isStormy
}

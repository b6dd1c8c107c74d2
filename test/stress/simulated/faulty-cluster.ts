/**
 * All faults at once in virtual time. Of nine members two are frozen and two are killed again and
 * again. Half of the time 15% of all packets are lost, and three links break at a time. A plain
 * cluster has sixty visitors that answer pings but pass nothing on, so that refutations sometimes
 * miss a member. An encrypted one changes its keys, and has freezes of up to a minute.
 */

import type { Transition } from '../../../src/simulator/node/application.ts'
import type { SeededRandom } from '../../../src/util/random.ts'
import { STATE } from '../../../src/wire/message-types.ts'
import { writeKeyRequest } from '../../../src/wire/messages/internal-queries.ts'
import { type SimulatedNode, World } from '../../support/simulated/simulator.ts'
import { utf8 } from '../../support/text.ts'
import { Visitors } from './visitors.ts'

const MINUTE = 60_000
const STEP = 50
const MEMBERS = 9
const GRACE = 5_000
const FORGET_AFTER = 5 * MINUTE
const LOSS = 0.15
/** The rates per second. */
const EVENTS = 15
const CHANGES = 24
const QUERIES = 2
const LINKS = 3
const TAG_CHANGES = 1 / 30
const KEY_CHANGES = 1 / 60
const KEYS = [1, 2, 3].map((number) => new Uint8Array(32).fill(number))

/** A fault of one member, and the time at which it changes. */
interface MemberFault {
  node: SimulatedNode
  isDone: boolean
  until: number
}

/** Asks the member table, since a light application keeps no members. */
function isAliveFor({ inside }: SimulatedNode, { name }: SimulatedNode): boolean {
  const members = inside?.gossip.context.members
  const bytes = utf8(name)
  const row = members?.find(bytes, 0, bytes.length) ?? -1
  return row >= 0 && members?.fields(row).state === STATE.alive
}

export class FaultyCluster {
  readonly falseFailures: string[] = []
  failures = 0
  kills = 0
  readonly #world: World
  readonly #nodes: SimulatedNode[]
  readonly #chance: SeededRandom
  readonly #visitors: Visitors | undefined
  readonly #isEncrypted: boolean
  readonly #killed: MemberFault[]
  readonly #frozen: MemberFault[]
  readonly #links: { ends: SimulatedNode[]; until: number }[]
  /** The times at which killed members were restarted. */
  readonly #backAt = new Map<string, number>()
  #events = 0
  #keyChanges = 0

  constructor(seed: number, kind: 'plain' | 'encrypted') {
    this.#isEncrypted = kind === 'encrypted'
    this.#world = new World({
      seed,
      applications: 'light',
      handling: 'share',
      options: {
        tombstoneTimeout: FORGET_AFTER,
        reconnectTimeout: FORGET_AFTER,
        ...(this.#isEncrypted && { encryptionKeys: KEYS.slice(0, 2) }),
      },
      keep: (transition) => {
        this.#checkFailure(transition)
        return false
      },
    })
    this.#chance = this.#world.faults
    this.#nodes = this.#world.pool(MEMBERS)
    this.#visitors = this.#isEncrypted ? undefined : new Visitors(this.#world, this.#nodes)
    for (const node of this.#nodes) node.queries.answer = () => utf8(node.name)
    this.#world.run(5_000)
    const fault = (node: SimulatedNode) => ({ node, isDone: false, until: this.#world.now + 1_000 })
    this.#frozen = this.#nodes.slice(-4, -2).map(fault)
    this.#killed = this.#nodes.slice(-2).map(fault)
    this.#links = Array.from({ length: LINKS }, () => ({ ends: [], until: this.#world.now }))
  }

  /** Injects faults for this virtual time. */
  run(duration: number): void {
    const world = this.#world
    for (const end = world.now + duration; world.now < end; world.run(STEP)) {
      world.network.weather = { ...world.network.weather, loss: world.now % MINUTE < MINUTE / 2 ? LOSS : 0 }
      this.#sendTraffic()
      for (const fault of this.#killed) if (world.now >= fault.until) this.#kill(fault)
      for (const fault of this.#frozen) if (world.now >= fault.until) this.#freeze(fault)
      if (this.#links.some(({ until }) => world.now >= until)) this.#flap()
      for (const node of this.#nodes) node.notices.length = 0
    }
  }

  /**
   * Ends all faults, and runs for this time. Returns the time after which all members listed each
   * other as alive, or undefined if they did not.
   */
  recover(duration: number): number | undefined {
    const world = this.#world
    const from = world.now
    for (const link of this.#links) link.ends = []
    world.network.heal()
    world.network.weather = { ...world.network.weather, loss: 0 }
    for (const fault of this.#killed) if (fault.isDone) this.#kill(fault)
    for (const fault of this.#frozen) if (fault.isDone) this.#freeze(fault)
    const isOneView = () => this.#nodes.every((node) => this.#nodes.every((other) => isAliveFor(node, other)))
    const hasAgreed = Number.isFinite(world.runUntilEvery(1_000, isOneView, duration))
    const after = world.now - from
    world.run(Math.max(0, duration - after))
    return hasAgreed ? after : undefined
  }

  #checkFailure({ kind, name, observer, at }: Transition): void {
    const node = this.#nodes?.find((one) => one.name === name)
    if (kind !== 'failed' || node === undefined) return
    this.failures += 1
    const isExcused = !node.isUp || this.#frozen.some((fault) => fault.node === node)
    const sinceBack = at - (this.#backAt.get(name) ?? Number.NEGATIVE_INFINITY)
    if (!isExcused && sinceBack > GRACE)
      this.falseFailures.push(`${name} by ${observer} at ${Math.round(at)} ms`)
  }

  /** Whether something with this rate per second happens in this step. */
  #happens(perSecond: number): boolean {
    return this.#chance.next() < (perSecond * STEP) / 1_000
  }

  #between(from: number, to: number): number {
    return this.#world.now + from + this.#chance.next() * (to - from)
  }

  #one(): SimulatedNode {
    const up = this.#nodes.filter(({ isUp }) => isUp)
    return up[this.#chance.below(up.length)]
  }

  #sendTraffic(): void {
    if (this.#happens(EVENTS)) this.#world.event(this.#one(), `event-${this.#events++}`, 'x'.repeat(32))
    if (this.#happens(CHANGES / 2)) this.#visitors?.change()
    if (this.#happens(CHANGES / 2)) this.#visitors?.change()
    if (this.#happens(TAG_CHANGES))
      this.#one().command({ type: 'set-tags', tags: { role: `role-${this.#events}` } })
    if (this.#isEncrypted && this.#happens(KEY_CHANGES)) this.#changeKey()
    if (!this.#happens(QUERIES)) return
    this.#one().queries.ask({ name: 'who', requestAck: true })
    this.#visitors?.suspect(this.#one().name, this.#one())
  }

  /** Installs the third key, and removes it the next time. */
  #changeKey(): void {
    const name = this.#keyChanges++ % 2 === 0 ? '_serf_install-key' : '_serf_remove-key'
    this.#one().queries.ask({ name, payload: writeKeyRequest(KEYS[2]) })
  }

  #kill(fault: MemberFault): void {
    const { node } = fault
    fault.isDone = !fault.isDone
    if (fault.isDone) {
      this.kills += 1
      node.kill()
      fault.until = this.#between(100, 9_000)
      return
    }
    this.#world.boot(node)
    this.#backAt.set(node.name, this.#world.now)
    const seeds = this.#nodes.filter((other) => other !== node && other.isUp)
    this.#world.join(node, ...seeds.slice(this.#chance.below(seeds.length - 3)))
    fault.until = this.#between(1_500, 12_000)
  }

  #freeze(fault: MemberFault): void {
    if (fault.isDone) fault.node.thaw()
    else fault.node.freeze()
    fault.isDone = !fault.isDone
    fault.until = this.#between(500, this.#isEncrypted ? MINUTE : 5_000)
  }

  /**
   * Cuts the link between two members. One time in four it cuts all links of one member,
   * for half as long.
   */
  #flap(): void {
    const { network, now } = this.#world
    for (const link of this.#links.filter(({ until }) => now >= until)) {
      const isWhole = this.#chance.below(4) === 0
      if (link.ends.length > 0) link.ends = []
      else link.ends = this.#shuffled().slice(0, isWhole ? MEMBERS : 2)
      link.until = this.#between(300, isWhole || link.ends.length === 0 ? 1_500 : 3_000)
    }
    network.heal()
    for (const [one, ...others] of this.#links.map(({ ends }) => ends))
      if (others.length > 0) this.#world.split([one], others)
  }

  #shuffled(): SimulatedNode[] {
    const left = [...this.#nodes]
    return this.#nodes.map(() => left.splice(this.#chance.below(left.length), 1)[0])
  }
}

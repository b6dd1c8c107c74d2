/** One seed: a few members change their entries through random faults. It uses only the public API. */
import type { Cluster } from 'folkmoot'
import type { PresenceEntry } from 'folkmoot/presence'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../src/util/random.ts'
import { Broken, type Observer, User, type Value } from './user.ts'

const STEPS = 6
const HIDDEN_AFTER_MS = 31_000
const REMOVED_AFTER_MS = 1_000
/** Dead connections are replaced within 10 s of their next use. */
const RECOVERY_MS = 20_000

type Fault = (run: Run, node: SimulatedProcess) => unknown

class Run implements Observer {
  readonly sim: Simulation
  readonly random: SeededRandom
  readonly counts: Record<string, number> = {}
  readonly users = new Map<SimulatedProcess, User>()
  readonly stalled = new Map<SimulatedProcess, () => void>()
  /** Since when each process has been dead or stalled, or else running. */
  readonly #changedAt = new Map<User, number>()
  readonly #owners: User[] = []
  /** Whether the seed has only faults that must not hide the entries of a live process. */
  readonly isMild: boolean
  readonly options
  isWriting = true

  constructor(sim: Simulation) {
    this.sim = sim
    this.random = new SeededRandom(sim.seed)
    this.isMild = sim.seed % 3 === 0
    this.options = {
      leavePropagateDelay: 0,
      ...(this.random.below(3) === 0 && { restartGrace: 5_000 }),
      ...(this.random.below(8) === 0 && { encryptionKeys: [new Uint8Array(32)] }),
    }
  }

  get running(): SimulatedProcess[] {
    return [...this.users.keys()].filter((node) => !this.stalled.has(node))
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  newId(owner: User): number {
    return this.#owners.push(owner) - 1
  }

  onAdded(reader: User, { name, process, value }: PresenceEntry<Value>): void {
    const owner = this.#owners[value.id]
    if (name !== owner.name || process !== owner.cluster.processId) throw new Broken('own', reader.name)
  }

  onRemoved(reader: User, { name, value }: PresenceEntry<Value>): void {
    const owner = this.#owners[value.id]
    const isLive = [...this.users.values()].includes(owner) && owner.cluster.state === 'alive'
    if (!isLive || !owner.own.has(value.id) || reader.cluster.member(name)?.status !== 'alive') return
    if (this.isMild) throw new Broken('stay', `${reader.name} hides an entry of ${name}`)
    this.count('hidden')
  }

  async program(cluster: Cluster, node: SimulatedProcess): Promise<void> {
    const user = new User(cluster, this)
    this.users.set(node, user)
    this.#changedAt.set(user, this.sim.now)
    for (const type of ['messages-lost', 'member-restart', 'member-failed'] as const)
      cluster.on(type, () => this.count(type))
    const act = () => {
      setTimeout(act, this.random.below(this.pick([30, 3_000])))
      if (this.isWriting) user.change()
    }
    act()
    await Promise.all([this.open(user), user.openIdle()])
  }

  /** Some processes have more than a page. */
  open(user: User): Promise<void> {
    return user.open(this.random.below(12) === 0 ? 1_100 : 10)
  }

  kill(node: SimulatedProcess): void {
    this.#mark(node)
    this.users.delete(node)
    node.kill()
  }

  stall(node: SimulatedProcess, how: 'block' | 'pause'): void {
    this.#mark(node)
    node[how]()
    this.stalled.set(node, () => (how === 'block' ? node.unblock() : node.resume()))
  }

  resume(): void {
    for (const [node, resume] of this.stalled) {
      this.#mark(node)
      resume()
    }
    this.stalled.clear()
  }

  async restart(): Promise<void> {
    for (const node of this.sim.nodes.filter((one) => !this.users.has(one))) {
      await this.sim.settled(node.boot(this.options))
      this.join(node)
    }
  }

  join(node: SimulatedProcess): void {
    const seeds = this.sim.nodes.filter((other) => other !== node).map(({ address }) => address)
    node.cluster.join(seeds).catch(() => undefined)
  }

  /** Advances time, and checks what each running process lists then. */
  async pass(milliseconds: number): Promise<void> {
    const { sim } = this
    const readers = [...this.users].filter(([node]) => !this.stalled.has(node)).map(([, user]) => user)
    const lastMs = Math.min(milliseconds, REMOVED_AFTER_MS)
    await sim.advance(milliseconds - lastMs)
    const before = readers.map(({ cluster }) => cluster.members())
    await sim.advance(lastMs)
    const ageOf = (user: User) => sim.now - (this.#changedAt.get(user) ?? 0)
    for (const [i, reader] of readers.entries()) {
      reader.checkCopy()
      for (const owner of new Set(reader.entries.map(({ value }) => this.#owners[value.id]))) {
        const detail = `${reader.name} lists entries of ${owner.name}`
        const member = reader.cluster.member(owner.name)
        const wasGone = member !== undefined && member.status !== 'alive' && before[i].includes(member)
        if (wasGone && owner !== reader && lastMs === REMOVED_AFTER_MS) throw new Broken('vanish', detail)
        if (!readers.includes(owner) && Math.min(ageOf(owner), ageOf(reader)) > HIDDEN_AFTER_MS)
          throw new Broken('hidden', detail)
      }
    }
  }

  /** How the processes differ from what all of them have added, or from each other. */
  difference(): string | undefined {
    const users = [...this.users.values()]
    const textOf = ({ key, value }: { key: string; value: Value }) => `${key} ${value.id} ${value.version}`
    const expected = users.flatMap(({ own }) => [...own.values()].map(textOf)).sort()
    const order = users[0].entries.map(textOf).join()
    for (const { name, entries, online, idle } of users) {
      if (idle?.size !== users.length) return `${name} has ${idle?.size} of ${users.length} idle entries`
      if (online?.size !== expected.length) return `${name} has ${online?.size} of ${expected.length} entries`
      if (entries.map(textOf).sort().join() !== expected.join()) return `${name} has other entries`
      if (entries.map(textOf).join() !== order) return `${name} has another order`
      if (online.unreachable.length > 0) return `${name} cannot reach ${online.unreachable}`
    }
    return undefined
  }

  async recover(): Promise<void> {
    const { sim } = this
    sim.weather = {}
    sim.heal()
    this.resume()
    await this.restart()
    const isWhole = () =>
      sim.nodes.every(({ cluster }) => cluster.members({ status: 'alive' }).length === sim.nodes.length)
    do {
      // A join heals a partition sooner than the periodic reconnect.
      if (!isWhole()) for (const node of sim.nodes) this.join(node)
      await sim.until(isWhole)
      await this.pass(RECOVERY_MS)
    } while (!isWhole())
  }

  #mark(node: SimulatedProcess): void {
    const user = this.users.get(node)
    if (user !== undefined) this.#changedAt.set(user, this.sim.now)
  }
}

const MILD_FAULTS: Readonly<Record<string, Fault>> = {
  kill: (run, node) => run.kill(node),
  restart: (run) => run.restart(),
  async 'quick restart'(run, node) {
    run.kill(node)
    await run.sim.advance(run.random.below(300))
    await run.restart()
  },
  async drain(run, node) {
    if (run.users.get(node)?.online === undefined) return
    await run.sim.settled(node.cluster.drain().catch(() => undefined))
    run.kill(node)
  },
  reopen(run, node) {
    const user = run.users.get(node)
    if (user?.online === undefined) return
    user.close()
    // It rejects if the process is killed meanwhile.
    run.open(user).catch(() => undefined)
  },
  async 'broken links'(run) {
    run.sim.weather = { breaks: run.pick([0.05, 0.3]), delay: [1, 20] }
    await run.pass(3_000)
    run.sim.weather = {}
  },
  'clock jump': (run, node) => node.jumpClock(run.random.below(7_200_000) - 3_600_000),
}

const FAULTS: Readonly<Record<string, Fault>> = {
  ...MILD_FAULTS,
  partition: (run, node) => run.sim.partition([node, run.pick(run.sim.nodes)]),
  'one-way cut': (run, node) => run.sim.cut(node, run.pick(run.sim.nodes.filter((one) => one !== node))),
  firewall: (run, node) => run.sim.reject({ to: node }),
  proxy: (run, node) => run.sim.proxy(node),
  block: (run, node) => run.stall(node, 'block'),
  pause: (run, node) => run.stall(node, 'pause'),
  resume: (run) => run.resume(),
  heal: (run) => run.sim.heal(),
}

export const FAULT_NAMES: readonly string[] = Object.keys(FAULTS)

/** Plays a seed, and returns how often each fault and event has occurred. Throws Broken. */
export async function runPresence(seed: number): Promise<Record<string, number>> {
  const sim = await simulate({ seed, nodes: 0, program: (cluster, node) => run.program(cluster, node) })
  const run: Run = new Run(sim)
  try {
    await sim.start(run.pick([3, 3, 3, 4, 5]), run.options)
    await run.pass(2_000)
    for (let step = 0; step < STEPS && run.running.length > 0; step++) {
      const fault = run.pick(Object.keys(run.isMild ? MILD_FAULTS : FAULTS))
      run.count(fault)
      await FAULTS[fault](run, run.pick(run.running))
      await run.pass(run.pick([10, 10, 300, 300, 2_000, 2_000, 8_000, run.isMild ? 0 : 32_000]))
    }
    await run.recover()
    run.isWriting = false
    await run.pass(100)
    const late = run.difference()
    if (late === undefined) return run.counts
    await run.pass(RECOVERY_MS)
    const lasting = run.difference()
    throw lasting === undefined ? new Broken('prompt', late) : new Broken('converge', lasting)
  } finally {
    await sim.end()
  }
}

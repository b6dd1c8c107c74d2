/**
 * The members of a scenario, the traffic between them, and the wait for one view everywhere. What
 * happens is written into the record. Nothing is judged here.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SeededRandom } from '../../src/util/random.ts'
import { eventually } from '../support/eventually.ts'
import type { Machine } from '../support/networks/virtual-network.ts'
import { memoryOf } from '../support/processes/process-cost.ts'
import { heldBy } from '../support/processes/thread-memory.ts'
import type { Configuration } from '../support/report/report.ts'
import type { Machines } from './network.ts'
import {
  AgentMember,
  EVENT,
  FolkmootMember,
  HostProcess,
  type MemberOptions,
  type PoolMember,
} from './pool-members.ts'
import { type Failure, type Recovery, RunRecord } from './record.ts'

/** What `--members`, `--set`, `--compare` and `--tries` choose. */
export interface SizeOrder {
  members?: number | undefined
  configurations?: readonly Configuration[]
  tries?: number | undefined
}

export interface Scenario {
  /** One word, for the command line. */
  name: string
  title: string
  about: string
  /** How many processes with members it has. */
  machines: number
  /** Whether it needs root, `ip netns` and `nft`. */
  needsFirewall: boolean
  /** It gets no namespace, which would hide the cgroup file system and the npm registry. */
  usesHostNetwork?: true
  /** How long the faults last, in milliseconds. */
  duration: number
  /** Whether the command line cannot change that. */
  hasFixedDuration?: true
  /** For a scenario that takes `--members`: how long it takes besides one `duration`, and the longest. */
  timesAt?(size: SizeOrder | undefined, duration: number): { expectedMs: number; longestMs: number }
  play(pool: StressPool): Promise<void>
}

export interface MemberFiles {
  /** Whether each member has a snapshot. */
  snapshots?: boolean
  /** The first key in the keyring of each. */
  key?: string | undefined
  profile?: 'lan' | 'local'
  /** Milliseconds after which failed and left members are forgotten. */
  forgetAfter?: number
}

export interface PoolSize extends MemberFiles {
  folkmoot: number
  /** Without `serf` on this machine these are members of Folkmoot. */
  serf: number
}

export interface StressPoolOptions {
  machines: Machines
  seed: number
  random: SeededRandom
  /** The number of faults, for scenarios that count them. */
  steps?: number | undefined
  size?: SizeOrder | undefined
  /** How long the faults last, in milliseconds. */
  duration: number
  /** The caller deletes it. */
  folder: string
  hasSerf: boolean
  /** A built checkout, for scenarios that run the packed package. Default: the compiled sources. */
  build?: string | undefined
  /** How the names of its members begin. */
  prefix?: string
  record?: RunRecord
  log(line: string): void
}

const ALL_SEE_ALL = 60_000
const CHECK_EVERY = 250
/** Until the threads have collected their garbage. */
const COLLECTING = 500
/** Queues hold up to three megabytes of messages, which are sent in this time. */
const QUEUES_EMPTY_AFTER = 60_000
const MAX_EXPECTATIONS = 8
const QUEUES = ['membership_queue', 'intent_queue', 'event_queue', 'query_queue']

export class StressPool {
  readonly record: RunRecord
  readonly members: PoolMember[] = []
  readonly machines: Machines
  readonly random: SeededRandom
  readonly folder: string
  readonly log: (line: string) => void
  /**
   * Names of members that come and go. None may be alive anywhere once the cluster has recovered.
   */
  readonly visitors = new Set<string>()
  readonly #options: StressPoolOptions
  #hostMachine: Machine | undefined

  constructor(options: StressPoolOptions) {
    this.record = options.record ?? new RunRecord()
    this.machines = options.machines
    this.random = options.random
    this.folder = options.folder
    this.log = options.log
    this.#options = options
    this.record.onFalseFailure((failure) => void this.#trace(failure))
  }

  get duration(): number {
    return this.#options.duration
  }

  get seed(): number {
    return this.#options.seed
  }

  get steps(): number | undefined {
    return this.#options.steps
  }

  get size(): SizeOrder | undefined {
    return this.#options.size
  }

  get build(): string | undefined {
    return this.#options.build
  }

  get hasSerf(): boolean {
    return this.#options.hasSerf
  }

  /** A second cluster that writes into the same record. */
  beside(prefix: string): StressPool {
    return new StressPool({ ...this.#options, prefix, record: this.record, random: this.random.fork() })
  }

  /** The members in programs, which can be asked for more than agents. */
  get folkmoot(): FolkmootMember[] {
    return this.members.filter((member) => member instanceof FolkmootMember)
  }

  /** Starts all, joins them to the first, and waits until all see all. */
  async start({ folkmoot, serf, ...files }: PoolSize): Promise<void> {
    const { hasSerf, prefix = '' } = this.#options
    const agents = hasSerf ? serf : 0
    const names = [
      ...Array.from({ length: folkmoot + serf - agents }, (_, i) => `${prefix}folk-${i + 1}`),
      ...Array.from({ length: agents }, (_, i) => `${prefix}serf-${i + 1}`),
    ]
    // Each needs a processor for half a second, so only a few start at a time.
    for (let at = 0; at < names.length; at += 4) {
      const some = names.slice(at, at + 4).map((name) => {
        const options = this.optionsOf(name, files)
        const machine = this.machines.next()
        return name.startsWith(`${prefix}folk`)
          ? FolkmootMember.start(name, machine, options, this.record)
          : AgentMember.start('serf', name, machine, options, this.record)
      })
      this.add(...(await Promise.all(some)))
    }
    await this.#joinAll()
  }

  optionsOf(name: string, { snapshots, key, profile = 'lan', forgetAfter }: MemberFiles): MemberOptions {
    mkdirSync(this.folder, { recursive: true })
    return {
      profile,
      ...(snapshots ? { snapshot: join(this.folder, `${name}.snapshot`) } : {}),
      ...(key === undefined ? {} : { keyringFile: this.#write(`${name}.keys`, [key]) }),
      ...(forgetAfter === undefined ? {} : { forgetAfter, config: this.#forgetConfig(forgetAfter) }),
    }
  }

  #forgetConfig(milliseconds: number): string {
    const time = `${milliseconds}ms`
    return this.#write('forget.json', { tombstone_timeout: time, reconnect_timeout: time })
  }

  /** Writes a file once, since an agent may be reading it. */
  #write(name: string, content: unknown): string {
    const file = join(this.folder, name)
    if (!existsSync(file)) writeFileSync(file, JSON.stringify(content))
    return file
  }

  add(...members: readonly PoolMember[]): void {
    this.members.push(...members)
    for (const { name } of members) this.record.members.add(name)
  }

  /** Starts a process for members that come and go. All such processes share one machine. */
  host(): Promise<HostProcess> {
    this.#hostMachine ??= this.machines.next()
    return HostProcess.start(this.#hostMachine, this.record)
  }

  async #joinAll(): Promise<void> {
    const [first, ...others] = this.members
    await Promise.all(others.map((member) => member.join([first.address])))
    await eventually('all see all at the start', async () => (await this.#differing()).length === 0, {
      within: ALL_SEE_ALL,
      every: CHECK_EVERY,
    })
    this.log(`${this.members.length} members see each other`)
  }

  /** When the faults that begin now are to end, on the clock of `performance.now()`. */
  end(): number {
    return performance.now() + this.duration
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]
  }

  /** Picks this number of different items. */
  pickSome<Item>(items: readonly Item[], count: number): Item[] {
    const left = [...items]
    return Array.from({ length: Math.min(count, left.length) }, () => {
      return left.splice(this.random.below(left.length), 1)[0]
    })
  }

  /** Waits for a random time between these lengths, and not beyond `until`. */
  async pause(from: number, to: number, until = Number.POSITIVE_INFINITY): Promise<void> {
    const length = from + this.random.next() * (to - from)
    await sleep(Math.max(0, Math.min(length, until - performance.now())))
  }

  /** Calls `act` at an even rate. After a delay it catches up on one second at most. */
  async evenly(perSecond: number, until: number, act: () => void): Promise<void> {
    let done = 0
    const startedAt = performance.now()
    // It acts at least once, however late a busy machine gets here.
    do {
      const due = Math.max(1, ((performance.now() - startedAt) / 1000) * perSecond)
      done = Math.max(done, due - Math.max(1, perSecond))
      for (; done < due; done++) act()
      await sleep(Math.min(20, 1000 / perSecond))
    } while (performance.now() < until)
  }

  /** Sends numbered user events from random members. */
  sendEvents(
    perSecond: number,
    until: number,
    senders: () => readonly PoolMember[],
    payload = 'x'.repeat(32),
  ): Promise<void> {
    return this.evenly(perSecond, until, () => void this.sendEvent(this.pick(senders()), payload))
  }

  /** Sends the next numbered user event and gives its number. */
  sendEvent(sender: PoolMember, payload: string): number {
    const number = this.record.eventsSent
    this.record.eventsSent += 1
    // The sender may be killed meanwhile.
    sender.userEvent(`${EVENT}${number}`, payload).catch(() => undefined)
    return number
  }

  sendQueries(perSecond: number, until: number, senders: () => readonly PoolMember[]): Promise<void> {
    return this.evenly(perSecond, until, () => {
      this.record.queriesSent += 1
      this.pick(senders())
        .query('who')
        .then(
          (count) => {
            this.record.answers += count
          },
          () => undefined,
        )
    })
  }

  /**
   * Waits after the faults until all members list each other as alive, and no visitor, for `bound`
   * milliseconds at most. A scenario with other members names the wrong views by `findDiffering`.
   */
  async recover(bound: number, findDiffering = () => this.#differing()): Promise<Recovery> {
    const from = performance.now()
    let differing = await findDiffering()
    while (differing.length > 0 && performance.now() - from < bound) {
      await sleep(CHECK_EVERY)
      differing = await findDiffering()
    }
    const after = performance.now() - from
    await this.#countSuspicions()
    this.record.settleFailures()
    const recovery = { bound, agreedAfter: differing.length === 0 ? after : undefined, differing }
    this.record.recoveries.push(recovery)
    this.log(
      recovery.agreedAfter === undefined
        ? `no one view within ${bound} ms: ${differing.slice(0, 5)}`
        : `one view after ${Math.round(after)} ms`,
    )
    return recovery
  }

  /**
   * Waits until the queues of Folkmoot are empty, so that its memory can be compared
   * between recoveries.
   */
  async emptyQueues(): Promise<void> {
    const waiting = async (member: FolkmootMember) => {
      const counters = await member.counters().catch((): Record<string, number> => ({}))
      return QUEUES.reduce((sum, queue) => sum + (counters[queue] ?? 0), 0)
    }
    for (
      const from = performance.now();
      performance.now() - from < QUEUES_EMPTY_AFTER;
      await sleep(4 * CHECK_EVERY)
    ) {
      const all = await Promise.all(this.folkmoot.map(waiting))
      if (all.every((count) => count === 0)) return
    }
  }

  /** Has Folkmoot collect its garbage, and records the memory of these members. */
  async sampleMemory(members: readonly PoolMember[]): Promise<void> {
    for (const { kind, pid } of members) if (kind === 'folkmoot') process.kill(pid, 'SIGUSR2')
    await sleep(COLLECTING)
    for (const { name, kind, pid } of members)
      this.record.sample(name, kind, { bytes: memoryOf(pid).resident, ...heldBy(pid) })
  }

  async #countSuspicions(): Promise<void> {
    for (const member of this.folkmoot) {
      const counters = await member.counters().catch((): Record<string, number> => ({}))
      this.record.suspicions.set(member.name, counters['memberlist.msg.suspect'] ?? 0)
    }
  }

  /** Asks both members at once, since they remember a few hundred changes only. */
  async #trace(failure: Failure): Promise<void> {
    const { who, by } = failure
    const recall = async (name: string) => {
      const member = this.members.find((one) => one.name === name)
      return member?.historyOf(who).catch((error: unknown) => [String(error)])
    }
    const [observerHistory, ownHistory = []] = await Promise.all([recall(by), recall(who)])
    if (observerHistory === undefined) return
    const expected = this.record.expectedFailures
      .filter((one) => one.who === undefined || one.who.has(who) || one.who.has(by))
      .map((one) => `${[...(one.who ?? ['any'])]}: ${iso(one.from)} to ${iso(one.until)}`)
    this.record.trace({
      failure,
      expected: expected.slice(-MAX_EXPECTATIONS),
      observerHistory,
      ownHistory,
    })
    this.log(`${by} declared ${who} failed without a reason: ${JSON.stringify(this.record.traces.at(-1))}`)
  }

  async #differing(): Promise<string[]> {
    const views = await Promise.all(this.members.map((member) => this.#differingIn(member)))
    return views.flat()
  }

  async #differingIn(member: PoolMember): Promise<string[]> {
    const view = await member.view().catch((error: unknown) => String(error))
    if (typeof view === 'string') return [`${member.name} does not answer: ${view}`]
    const missing = this.members.filter(({ name }) => view[name] !== 'alive')
    const stayed = Object.keys(view).filter((name) => this.visitors.has(name) && view[name] === 'alive')
    return [
      ...missing.map(({ name }) => `${member.name} lists ${name} as ${view[name] ?? 'unknown'}`),
      ...stayed.map((name) => `${member.name} lists ${name} as alive`),
    ]
  }
}

function iso(at: number): string {
  return Number.isFinite(at) ? new Date(at).toISOString() : 'now'
}

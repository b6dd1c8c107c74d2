/** A cluster of packs. Each method changes it, and measures until all members have the result. */
import { setTimeout as sleep } from 'node:timers/promises'
import { addSample, type Timeline } from '../report/wrong-entries.ts'
import { isOutOfFiles, openFilesLimit } from './capacity.ts'
import { cut } from './firewall.ts'
import type { Identity } from './identities.ts'
import { type CountsByKind, type FalseFailures, MemberLists } from './member-lists.ts'
import { GossipMeter, type Usage, usageSoFar } from './meter.ts'
import { type Kind, MachineLimit, type Member, membersOf, type OnLine, Pack, type PackSetup } from './pack.ts'
import { busyMsOf, SaturationMeter } from './saturation.ts'

export interface Measurement {
  /** From the last action until the last member had the result, or until the wait ended if some are `missing`. */
  ms: number
  /** From the start until the last join, replacement or event of a series began. */
  lastActionMs: number
  timeline: Timeline
  /** Wrong entries in the members' lists, or members without the event or without a successor. */
  missing: number
  /** The wrong entries among them, by the kind of the member that has them. */
  missingAt: CountsByKind
  hasGossipEnded: boolean
  usage: Usage
  /** The time in which a process had more work than it got CPU time for. */
  saturatedMs: number
  falseFailures: FalseFailures
  failedLeaves?: MemberLists['failedLeaves']
}

export interface Formation extends Measurement {
  failedJoins: number
  /** The members that had begun to join at the first false failure. */
  membersAtFirstFailure: number | undefined
  /** Whether the joins were given up because of false failures. */
  hasCollapsed: boolean
}

export interface ClusterSetup extends PackSetup {
  /** The shortest of all members. It decides how many datagrams an idle cluster sends. */
  probeIntervalMs: number
  identityOf(number: number): Identity
  /** A measurement ends when its result has stood for this time. By default it ends with the gossip. */
  holdMs?: number | undefined
  /** Receives the state of a long measurement from time to time. */
  onProgress(line: string): void
}

export interface Churn {
  replacements: number
  intervalMs: number
  /** One old member in so many shuts down without a leave. Only Folkmoot's packs can do that. */
  abruptEvery?: number
}

export interface Flow {
  events: number
  intervalMs: number
}

interface Goal {
  missing(): number
  missingAt?(): CountsByKind
  reachedAt(): number
  /** What is left to do before the lists can be right. */
  pending?(): string | undefined
}

type Replace = (pack: Pack, old: Member, contact: Member, how: 'leave' | 'stop') => Promise<Member>

const SAMPLE_INTERVAL_MS = 200
const PROGRESS_INTERVAL_MS = 10_000
const JOIN_RETRY_MS = 1_000
/** A cluster in which this share of the members has failed falsely does not recover while more join. */
const COLLAPSED_SHARE = 0.2
/** The time for a joined member's events to arrive. */
const REPAIR_INTERVAL_MS = 1_000
const HOSTS_PER_SUBNET = 250

export class LargeCluster {
  /** Those that run, and are not isolated. */
  packs: Pack[] = []
  /** The packs of one member whose CPU time is reported separately. */
  singles: readonly Pack[] = []
  readonly #setup: ClusterSetup
  readonly #openFilesLimit = openFilesLimit()
  readonly #numbersByName = new Map<string, number>()
  readonly #lists = new MemberLists()
  readonly #members: Member[] = []
  /** By the name of the event, and the number of the member. */
  readonly #eventTimes = new Map<string, Map<number, number>>()
  /** These three are of the current measurement. */
  #startedAt = 0
  #timeline: Timeline = []
  #lastActionAt = 0

  constructor(setup: ClusterSetup) {
    this.#setup = setup
  }

  /** Starts a pack for each entry. Its members do not join yet. */
  async start(layout: readonly (readonly [Kind, size: number])[]): Promise<Pack[]> {
    const packs = await Promise.all(
      layout.map(([kind, size]) => {
        const members = Array.from({ length: size }, () => this.#newMember(kind))
        return Pack.start(members, this.#setup, this.#onLine)
      }),
    )
    this.packs.push(...packs)
    return packs
  }

  /**
   * The members of these packs join the seed on a fixed schedule, however busy the cluster is.
   * The limit counts from the last join.
   */
  async join(packs: readonly Pack[], seed: Pack, intervalMs: number, limitMs: number): Promise<Formation> {
    const joiners = inTurns(packs)
    const from = Date.now()
    let [begun, failedJoins, isOver] = [0, 0, false]
    let membersAtFirstFailure: number | undefined
    const joinOne = async (pack: Pack, member: Member) => {
      while (!isOver && !(await pack.join(member, seed.members[0]))) {
        failedJoins += 1
        await sleep(JOIN_RETRY_MS)
      }
    }
    const joinAll = async () => {
      for (const { pack, member } of joiners) {
        const waitMs = from + begun * intervalMs - Date.now()
        if (waitMs > 0) await sleep(waitMs)
        if (isOver) return
        void joinOne(pack, member)
        begun += 1
        this.#lastActionAt = Date.now()
      }
    }
    const hasCollapsed = () => {
      if (this.#lists.falselyFailedCount > 0) membersAtFirstFailure ??= begun + 1
      return begun < joiners.length && this.#lists.falselyFailedCount > COLLAPSED_SHARE * joiners.length
    }
    const endsMs = (joiners.length - 1) * intervalMs + limitMs
    const pending = () =>
      begun < joiners.length ? `${begun} of ${joiners.length} joins have begun` : undefined
    const goal = { ...this.#rightLists(), pending }
    const measurement = await this.#measure(() => void joinAll(), goal, endsMs, hasCollapsed)
    isOver = true
    return {
      ...measurement,
      failedJoins,
      membersAtFirstFailure,
      hasCollapsed: begun < joiners.length,
    }
  }

  /**
   * Replaces all members on a fixed schedule, as a rolling deploy does: a new member joins the seed,
   * and then an old one leaves. The seed is replaced last. The limit counts from the end of the schedule.
   */
  replace(seed: Pack, intervalMs: number, limitMs: number): Promise<Measurement> {
    const others = inTurns(this.packs.filter((pack) => pack !== seed))
    const [oldSeed] = seed.members
    return this.#measureReplacements(
      others.length + 1,
      others.length * intervalMs + limitMs,
      async (replace) => {
        await Promise.all(
          others.map(({ pack, member }, i) =>
            sleep(i * intervalMs).then(() => replace(pack, member, oldSeed, 'leave')),
          ),
        )
        await replace(seed, oldSeed, others[0].pack.members[0], 'leave')
      },
    )
  }

  /** Replaces members of these packs in the same way, the oldest first. */
  churn(packs: readonly Pack[], seed: Pack, churn: Churn, limitMs: number): Promise<Measurement> {
    const { replacements, intervalMs, abruptEvery = Number.POSITIVE_INFINITY } = churn
    const turns = inTurns(packs)
    return this.#measureReplacements(replacements, replacements * intervalMs + limitMs, async (replace) => {
      const members = turns.map(async ({ member }) => member)
      for (let i = 0; i < replacements; i++) {
        const { pack } = turns[i % turns.length]
        const how = (i + 1) % abruptEvery === 0 ? 'stop' : 'leave'
        members.push(members[i].then((old) => replace(pack, old, seed.members[0], how)))
        await sleep(intervalMs)
      }
    })
  }

  /** `play` calls its argument `count` times, which resolves with the successor. */
  async #measureReplacements(
    count: number,
    limitMs: number,
    play: (replace: Replace) => Promise<void>,
  ): Promise<Measurement> {
    let remaining = count
    let isOver = false
    const replace: Replace = async (pack, old, contact, how) => {
      if (isOver) return old
      this.#lastActionAt = Date.now()
      const successor = this.#newMember(pack.kind)
      const added = pack.add(successor)
      this.#recount()
      await added
      while (!isOver && !(await pack.join(successor, contact))) await sleep(JOIN_RETRY_MS)
      pack.end(old, how)
      if (how === 'leave') this.#lists.leave(old, Date.now())
      else this.#lists.split([old], Date.now())
      remaining -= 1
      if (!isOver) this.#recount()
      return successor
    }
    const goal = {
      missing: () => (remaining > 0 ? remaining : this.#lists.wrongEntries),
      missingAt: () => (remaining > 0 ? {} : this.#lists.countWrongEntries()),
      reachedAt: () => this.#lists.correctedAt,
      pending: () => (remaining > 0 ? `${count - remaining} of ${count} members are replaced` : undefined),
    }
    const measurement = await this.#measure(() => void play(replace), goal, limitMs)
    isOver = true
    return { ...measurement, failedLeaves: this.#lists.failedLeaves }
  }

  /**
   * Prepares the next measurement: each member with an incomplete list joins a member that it lacks.
   * Otherwise it would wait for its next push/pull, which can take minutes.
   */
  repair(limitMs: number): Promise<Measurement> {
    const goal = this.#rightLists()
    const endsAt = Date.now() + limitMs
    const joinMissing = async (pack: Pack) => {
      while (goal.missing() > 0 && Date.now() < endsAt) {
        for (const member of pack.members) {
          const missing = this.#lists.missingFrom(member)
          if (missing !== undefined && Date.now() < endsAt) await pack.join(member, this.#members[missing])
        }
        await sleep(REPAIR_INTERVAL_MS)
      }
    }
    const joinAll = () => void Promise.all(this.packs.map(joinMissing))
    return this.#measure(joinAll, goal, limitMs)
  }

  /** The first members of these packs take turns to send user events. The limit counts from the last one. */
  events(senders: readonly Pack[], { events, intervalMs }: Flow, limitMs: number): Promise<Measurement> {
    const members = membersOf(this.packs).length
    const sent: Map<number, number>[] = []
    const sendAll = async () => {
      for (let i = 0; i < events; i++) {
        if (i > 0) await sleep(intervalMs)
        const name = `e${this.#eventTimes.size}`
        sent.push(new Map())
        this.#eventTimes.set(name, sent[i])
        this.#lastActionAt = Date.now()
        senders[i % senders.length].userEvent(name)
      }
    }
    const goal: Goal = {
      missing: () => sent.reduce((missing, times) => missing - times.size, events * members),
      reachedAt: () => Math.max(...sent.map((times) => Math.max(...times.values()))),
      pending: () => (goal.missing() > 0 ? `${goal.missing()} deliveries are missing` : undefined),
    }
    return this.#measure(() => void sendAll(), goal, (events - 1) * intervalMs + limitMs)
  }

  crash(victim: Pack, limitMs: number): Promise<Measurement> {
    this.#remove(victim)
    return this.#measure(() => void victim.kill(), this.#rightLists(), limitMs)
  }

  /**
   * Cuts a pack off, measures until it or the others have detected that, and kills it. If nothing
   * can cut the network, it freezes the pack, which is as silent to the others.
   */
  async isolate(pack: Pack, observers: 'itself' | 'others', limitMs: number): Promise<Measurement> {
    this.#remove(pack)
    const goal = this.#rightLists(observers === 'itself' ? [pack] : this.packs)
    const cutOff = () => (this.#setup.cutter === 'none' ? pack.freeze() : this.#cut([pack], this.packs))
    const measurement = await this.#measure(cutOff, goal, limitMs)
    await pack.kill()
    return measurement
  }

  /** Cuts these packs off from the others. Both sides keep running until `heal` is called. */
  async partition(
    side: readonly Pack[],
    limitMs: number,
  ): Promise<{ detection: Measurement; heal(limitMs: number): Promise<Measurement> }> {
    const rest = this.packs.filter((pack) => !side.includes(pack))
    const reconnect = this.#cut(side, rest)
    this.#lists.split(membersOf(side), Date.now())
    return {
      detection: await this.#measure(() => undefined, this.#rightLists(), limitMs),
      heal: (healLimitMs) => {
        reconnect()
        this.#lists.heal(Date.now())
        return this.#measure(() => undefined, this.#rightLists(), healLimitMs)
      },
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.packs.splice(0).map((pack) => pack.kill()))
  }

  #cut(one: readonly Pack[], other: readonly Pack[]): () => void {
    if (this.#setup.cutter !== 'transport') return cut(one, other)
    const heals = [
      ...one.map((pack) => pack.cutFrom(membersOf(other))),
      ...other.map((pack) => pack.cutFrom(membersOf(one))),
    ]
    return () => {
      for (const heal of heals) heal()
    }
  }

  /** Throws if a process cannot go on, since its members' faults would then mean nothing. */
  #busyMs(): number[] {
    for (const { failure, pid, members } of this.packs) {
      if (failure !== undefined) throw failure
      if (isOutOfFiles(pid, members.length, this.#openFilesLimit))
        throw new MachineLimit(
          `a process reached its limit of ${this.#openFilesLimit} file descriptors (\`ulimit -Hn\`)`,
        )
    }
    return this.packs.map(({ pid }) => busyMsOf(pid))
  }

  /** Makes a change, and waits until the goal is reached and the cluster has come to rest. */
  async #measure(
    change: () => void,
    goal: Goal,
    limitMs: number,
    isHopeless = () => false,
  ): Promise<Measurement> {
    const from = Date.now()
    const { holdMs, onProgress, probeIntervalMs } = this.#setup
    const saturation = new SaturationMeter(performance.now(), this.#busyMs())
    const meter = new GossipMeter(
      membersOf(this.packs).length,
      () => usageSoFar(this.packs, this.singles),
      probeIntervalMs,
    )
    this.#startedAt = from
    this.#lastActionAt = from
    this.#timeline = []
    this.#sampleLists()
    change()
    let [wrongAt, reportedAt] = [from, from]
    let hasGossipEnded: boolean
    do {
      await sleep(SAMPLE_INTERVAL_MS)
      saturation.sample(performance.now(), this.#busyMs())
      this.#sampleLists()
      if (goal.missing() > 0) wrongAt = Date.now()
      const isQuiet = meter.sample(goal.missing() === 0)
      hasGossipEnded = holdMs === undefined ? isQuiet : Date.now() - wrongAt >= holdMs
      if (Date.now() - reportedAt >= PROGRESS_INTERVAL_MS) {
        reportedAt = Date.now()
        onProgress(`after ${Math.round((reportedAt - from) / 1_000)} s, ${stateOf(goal)}`)
      }
    } while (!isHopeless() && Date.now() - from < limitMs && (goal.missing() > 0 || !hasGossipEnded))
    const missing = goal.missing()
    const ms = Math.max(0, (missing === 0 ? goal.reachedAt() : Date.now()) - this.#lastActionAt)
    return {
      ms,
      lastActionMs: this.#lastActionAt - from,
      timeline: this.#timeline,
      missing,
      missingAt: goal.missingAt?.() ?? {},
      hasGossipEnded,
      usage: meter.usage(),
      saturatedMs: saturation.saturatedMs,
      falseFailures: this.#lists.takeFalseFailures(),
    }
  }

  #sampleLists(): void {
    const { wrongEntries, correctedAt } = this.#lists
    const ms = (wrongEntries === 0 ? correctedAt : Date.now()) - this.#startedAt
    addSample(this.#timeline, Math.max(ms, this.#timeline.at(-1)?.ms ?? 0), wrongEntries)
  }

  /** After a member has started or ended. */
  #recount(): void {
    this.#lists.observe(membersOf(this.packs))
    this.#sampleLists()
  }

  #rightLists(observers: readonly Pack[] = this.packs): Goal {
    this.#lists.observe(membersOf(observers))
    return {
      missing: () => this.#lists.wrongEntries,
      missingAt: () => this.#lists.countWrongEntries(),
      reachedAt: () => this.#lists.correctedAt,
    }
  }

  #remove(pack: Pack): void {
    this.packs = this.packs.filter((other) => other !== pack)
    this.#lists.split(pack.members, Date.now())
  }

  #newMember(kind: Kind): Member {
    const number = this.#lists.add(kind)
    // On a shared loopback, the second byte keeps the clusters of two benchmarks apart.
    const ip = `127.${100 + (process.pid % 100)}.${Math.floor(number / HOSTS_PER_SUBNET)}.${(number % HOSTS_PER_SUBNET) + 1}`
    const identity = this.#setup.identityOf(number)
    this.#numbersByName.set(identity.name, number)
    this.#members.push({ number, ip, kind, ...identity })
    return this.#members[number]
  }

  #numberOf(name: string): number {
    const number = this.#numbersByName.get(name)
    if (number === undefined) throw new Error(`${name} is not a member of this cluster`)
    return number
  }

  readonly #onLine: OnLine = (type, observerName, subject, at) => {
    const observer = this.#numberOf(observerName)
    if (type === 'event') this.#eventTimes.get(subject)?.set(observer, at)
    else if (type === 'left') this.#lists.recordLeave(observer, this.#numberOf(subject), at)
    else this.#lists.record(observer, this.#numberOf(subject), type === 'alive', at)
  }
}

function stateOf({ pending, missing }: Goal): string {
  const state = missing() > 0 ? `${missing()} list entries are wrong` : 'all members have the result'
  return pending?.() ?? state
}

/** The packs take turns, and a small one has its turns spread over the whole time. */
function inTurns(packs: readonly Pack[]): { pack: Pack; member: Member }[] {
  return packs
    .flatMap((pack) => pack.members.map((member, i) => ({ pack, member, turn: i / pack.members.length })))
    .sort((a, b) => a.turn - b.turn)
}

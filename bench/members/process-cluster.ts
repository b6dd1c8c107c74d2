/**
 * A cluster of real processes of one kind, and the times at which each reported a new member,
 * a failure or an event. All print these in the format of Serf's log, so that they are
 * measured in the same way.
 */
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { SerfAgentProcess } from '../../test/support/measured/serf-agent-process.ts'
import { SerfLibraryProcess } from '../../test/support/measured/serf-library-process.ts'
import { releasedLibrary } from '../../test/support/released.ts'
import { FolkmootProcess } from './folkmoot-process.ts'

/** One process of the cluster. */
export interface ClusterMember {
  readonly name: string
  readonly pid: number
  readonly ip: string
  readonly port: number
  /**
   * The output, with a line for each `EventMemberJoin: NAME`, `EventMemberFailed: NAME`,
   * `EventMemberUpdate: NAME` and `user-event: NAME`.
   */
  readonly output: Readable
  /** Joins the member at `ip:port`. */
  join(address: string): Promise<unknown>
  /** Resolves when the event has been accepted. It may have arrived elsewhere before. */
  userEvent(name: string): Promise<unknown>
  kill(): Promise<void>
}

/** A member whose tags can change, and that can ask all others. */
export interface AskingMember extends ClusterMember {
  setTags(version: string): Promise<unknown>
  /** Resolves with the milliseconds until all members have answered. */
  query(name: string): Promise<number>
}

/**
 * Starts the member with this number, always with the same name and address, and without a join.
 */
export type StartMember<Member = ClusterMember> = (number: number) => Promise<Member>

export type MemberKind = 'Folkmoot' | 'previous' | 'serf agent' | 'Serf library'

/**
 * Returns a function that starts members of a kind. On a shared loopback this process has
 * its own addresses.
 */
export function starterOf(kind: MemberKind): StartMember<AskingMember> {
  const ip = (number: number) => `127.88.${(process.pid % 250) + 1}.${number + 1}`
  if (kind === 'serf agent')
    return (number) => SerfAgentProcess.start(`m${number}`, 'prints its events', ip(number))
  if (kind === 'Serf library')
    return (number) => SerfLibraryProcess.start(`m${number}`, ip(number), 'prints its events')
  const library = kind === 'previous' ? new URL(releasedLibrary()) : undefined
  return async (number) => {
    const member = await FolkmootProcess.start(`m${number}`, { bind: `${ip(number)}:7946` }, library)
    await member.printEvents()
    return member
  }
}

interface Received {
  who: string
  kind: string
  name: string
  at: number
}

/** The milliseconds until each member knew of a formed cluster, an event or a death, in order. */
export type Times = number[]

const LINE = /(EventMemberJoin|EventMemberFailed|EventMemberUpdate|user-event): (\S+)/
/** The longest time for anything. */
const TIMEOUT = 150_000
/** An event that a member has not received by then was missed. */
const EVENT_TIMEOUT = 15_000
const CHECK_EVERY = 50
/** The number of processes that start at once. More would only wait for each other. */
const STARTS = 4
/** The pauses after an event, between the start of a member and its join, and after that join. */
const BETWEEN_EVENTS = 500
const AFTER_START = 2_000
const AFTER_RESTART = 2_000
const JOIN_TRIES = 3
const PROBE_INTERVAL = 1_000
const TICK = 200

function addressOf({ ip, port }: ClusterMember): string {
  return `${ip}:${port}`
}

export class ProcessCluster<Member extends ClusterMember = ClusterMember> {
  readonly #startMember: StartMember<Member>
  readonly members: Member[] = []
  #received: Received[] = []
  /** The effects of the last event or death end at this time. */
  #calmAt = 0

  constructor(startMember: StartMember<Member>) {
    this.#startMember = startMember
  }

  /**
   * Starts all members, and then joins all others to the first at once. Returns the times at which
   * each listed all others.
   */
  async form(count: number): Promise<Times> {
    const numbers = Array.from({ length: count }, (_, i) => i)
    for (let i = 0; i < count; i += STARTS)
      this.members.push(...(await Promise.all(numbers.slice(i, i + STARTS).map((n) => this.#start(n)))))
    this.#received = []
    const [first, ...others] = this.members
    const from = performance.now()
    // Some of these joins may fail, and the others still spread the member. Only the lists
    // of the members count.
    const joining = Promise.allSettled(others.map((member) => member.join(addressOf(first))))
    const times = () => this.members.map(({ name }) => this.#seesAt(name, count - 1))
    await this.#until(() => times().every(Number.isFinite), TIMEOUT)
    await joining
    return times()
      .map((at) => at - from)
      .sort((a, b) => a - b)
  }

  /** Sends an event. Returns the times from the call until each member received it. */
  async event(number: number): Promise<Times> {
    await this.#calm()
    await sleep(TICK * Math.random())
    const name = `e${number}`
    const from = performance.now()
    const asked = this.members[number % this.members.length].userEvent(name)
    const times = await this.#times('user-event', name, this.members.length, EVENT_TIMEOUT)
    await asked
    this.#calmAt = performance.now() + BETWEEN_EVENTS
    return times.map((at) => at - from)
  }

  /** Changes a member. Returns the times until each member listed the change. */
  async update(number: number, change: (member: Member) => Promise<unknown>): Promise<Times> {
    await this.#calm()
    await sleep(TICK * Math.random())
    const member = this.members[number % this.members.length]
    const from = performance.now()
    const changed = change(member)
    const times = await this.#times('EventMemberUpdate', member.name, this.members.length, EVENT_TIMEOUT)
    await changed
    this.#calmAt = performance.now() + BETWEEN_EVENTS
    return times.map((at) => at - from)
  }

  /** Kills a member. Returns the times until each of the others declared it failed. */
  async crash(victim: number): Promise<Times> {
    await this.#calm()
    await sleep(PROBE_INTERVAL * Math.random())
    const member = this.members[victim]
    const from = performance.now()
    await member.kill()
    const times = await this.#times('EventMemberFailed', member.name, this.members.length - 1, TIMEOUT)
    return times.map((at) => at - from)
  }

  /**
   * Starts a killed member again, and joins it after a pause. Returns the times from its join until
   * the others listed it. One that gossip has missed waits for a push/pull, and could not report
   * the next crash before.
   */
  async restart(victim: number): Promise<Times> {
    const member = await this.#start(victim)
    this.members[victim] = member
    await sleep(AFTER_START)
    const from = performance.now()
    await this.#rejoin(member, this.members[0])
    const times = await this.#times(
      'EventMemberJoin',
      member.name,
      this.members.length - 1,
      TIMEOUT,
      member.name,
    )
    this.#calmAt = performance.now() + AFTER_RESTART
    return times.map((at) => at - from)
  }

  /** Repeats a join, which can time out on a busy machine. */
  async #rejoin(member: ClusterMember, other: ClusterMember): Promise<void> {
    for (let tries = 1; ; tries++) {
      try {
        return void (await member.join(addressOf(other)))
      } catch (error) {
        if (tries === JOIN_TRIES) throw error
      }
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()))
  }

  async #calm(): Promise<void> {
    await sleep(Math.max(0, this.#calmAt - performance.now()))
    this.#received = []
  }

  async #start(number: number): Promise<Member> {
    const member = await this.#startMember(number)
    let rest = ''
    let restAt = 0
    member.output.setEncoding('utf8').on('data', (text: string) => {
      const now = performance.now()
      const lines = `${rest}${text}`.split('\n')
      // A line may come in two pieces. Its time is that of the first.
      for (const [i, line] of lines.slice(0, -1).entries())
        this.#record(member.name, line, i === 0 && rest !== '' ? restAt : now)
      if (lines.length > 1 || rest === '') restAt = now
      rest = lines.at(-1) ?? ''
    })
    return member
  }

  #record(who: string, line: string, at: number): void {
    const [, kind, name] = LINE.exec(line) ?? []
    if (kind !== undefined) this.#received.push({ who, kind, name, at })
  }

  /** The time at which a member had listed this number of others. */
  #seesAt(who: string, count: number): number {
    const seen = new Map<string, number>()
    for (const { who: observer, kind, name, at } of this.#received)
      if (observer === who && name !== who && kind === 'EventMemberJoin' && !seen.has(name))
        seen.set(name, at)
    return [...seen.values()][count - 1] ?? Number.POSITIVE_INFINITY
  }

  /**
   * The times at which each member first reported this, in order. Waits for `count` of
   * them until the timeout. The member `except` does not count.
   */
  async #times(kind: string, name: string, count: number, timeout: number, except = ''): Promise<Times> {
    const times = () => {
      const first = new Map<string, number>()
      for (const received of this.#received)
        if (received.kind === kind && received.name === name && !first.has(received.who))
          first.set(received.who, received.at)
      first.delete(except)
      return [...first.values()]
    }
    await this.#until(() => times().length >= count, timeout)
    return times()
  }

  async #until(isDone: () => boolean, timeout: number): Promise<void> {
    for (const endsAt = performance.now() + timeout; !isDone() && performance.now() < endsAt; )
      await sleep(CHECK_EVERY)
  }
}

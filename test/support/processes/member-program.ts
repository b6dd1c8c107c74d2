/**
 * A program that holds any number of members. `MemberHost` (member-host.ts) starts it, calls its
 * functions, and receives the events and logs of its members.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import type { Cluster, ClusterOptions, MemberPath, MemberStatus, Stats } from 'folkmoot'
import type { Finding } from '../../../src/agent/commands/doctor.ts'
import { hang, work } from './busy-thread.ts'
import { serveCalls, wallClock } from './child-process.ts'
import { MemberHistory } from './member-history.ts'
import { printEvents, SlowListener, stopReading } from './member-listeners.ts'
import { recordLatencies, sendTimedEvents } from './timed-events.ts'

export type KeyStep = 'install' | 'use' | 'remove'

export interface ListedMember {
  name: string
  address: string
  port: number
  incarnation: number
  status: MemberStatus
}

const MEMBER_EVENTS = ['member-join', 'member-leave', 'member-failed', 'member-update'] as const

/** An event that a listener of the member `by` has received. */
export interface HeardEvent {
  by: string
  type: (typeof MEMBER_EVENTS)[number] | 'user-event'
  /** The member that the event is about, or the name of a user event. */
  name: string
  /** The address of that member. */
  address: string
  /** The time by `wallClock()`. */
  at: number
}

/**
 * A log line of the member `by`. What must never happen is logged as an error, such as a crashed
 * actor or a lost name.
 */
export interface LogLine {
  by: string
  level: 'info' | 'warn' | 'error'
  text: string
}

export interface News {
  events: HeardEvent[]
  log: LogLine[]
}

/**
 * `all` sends each event and log line to the parent. `errors` sends only those, for members under a
 * load that the reports would add to.
 */
export type Reports = 'all' | 'errors'

const NEWS_EVERY = 100
/** The name of the events of `flood()`, which are only counted. */
const UNREPORTED = 'flood'
const BULK_PAYLOAD = 'x'.repeat(32)

/** The first argument names the build of Folkmoot to run. */
const library: { Cluster: typeof Cluster } = await import(process.argv[2])

interface Held {
  cluster: Cluster
  /** The numbers of user events that it has received, and that it has reported as lost. */
  counts: { received: number; lost: number }
  history?: MemberHistory
  readOn?: () => Promise<number>
  slow?: SlowListener
  latencies?: number[]
}

const members = new Map<string, Held>()
let news: News = { events: [], log: [] }

function held(name: string): Held {
  const found = members.get(name)
  if (found === undefined) throw new Error(`no member ${name} here`)
  return found
}

function member(name: string): Cluster {
  return held(name).cluster
}

function reportMemberEvents(cluster: Cluster, by: string): void {
  for (const type of MEMBER_EVENTS) {
    cluster.on(type, (event) => {
      for (const { name, address } of event.members)
        news.events.push({ by, type, name, address, at: wallClock() })
    })
  }
}

const functions = {
  /** Returns the address of the new member as `ip:port`. */
  async start(options: ClusterOptions & { nodeName: string }, reports: Reports = 'all'): Promise<string> {
    const by = options.nodeName
    const log = (level: LogLine['level']) => (text: string) => {
      if (reports === 'all' || level === 'error') news.log.push({ by, level, text })
    }
    const error = log('error')
    const logger = { debug: () => undefined, info: log('info'), warn: log('warn'), error }
    const cluster = await library.Cluster.create({ trustedNetwork: true, ...options, logger })
    cluster.on('fatal', (reason) => error(`given up: ${reason.message}`))
    cluster.on('restarted', ({ actor, error: reason }) => error(`${actor} crashed: ${inspect(reason)}`))
    cluster.on('conflict-lost', (event) => error(inspect(event)))
    if (reports === 'all') reportMemberEvents(cluster, by)
    const counts = { received: 0, lost: 0 }
    cluster.on('user-event', ({ name }) => {
      counts.received += 1
      if (reports === 'all' && name !== UNREPORTED)
        news.events.push({ by, type: 'user-event', name, address: '', at: wallClock() })
    })
    cluster.on('events-lost', ({ count }) => {
      counts.lost += count
    })
    cluster.on('query', (query) => void query.respond(by).catch(() => undefined))
    members.set(by, { cluster, counts })
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  async join(name: string, seeds: readonly string[]): Promise<void> {
    await member(name).join([...seeds])
  },

  members(name: string): ListedMember[] {
    const all = member(name).members()
    return all.map(({ name, address, port, incarnation, status }) => ({
      name,
      address,
      port,
      incarnation,
      status,
    }))
  },

  async userEvent(name: string, event: string, payload: string): Promise<void> {
    await member(name).userEvent(event, payload)
  },

  /** Sends this number of events, one after another. */
  async sendEvents(name: string, count: number): Promise<void> {
    const cluster = member(name)
    for (let sent = 0; sent < count; sent++) await cluster.userEvent('deploy', BULK_PAYLOAD)
  },

  /** Sends events at this rate, or as fast as the member accepts them. Returns their number. */
  async flood(name: string, perSecond: number, duration: number): Promise<number> {
    const cluster = member(name)
    const startedAt = performance.now()
    let sent = 0
    for (let elapsed = 0; elapsed < duration; elapsed = performance.now() - startedAt) {
      if (sent > (elapsed * perSecond) / 1_000) await sleep(1_000 / perSecond)
      else {
        await cluster.userEvent(UNREPORTED, BULK_PAYLOAD)
        sent += 1
      }
    }
    return sent
  },

  sendTimedEvents(name: string, perSecond: number | 'loop', durationMs: number): Promise<number> {
    return sendTimedEvents(member(name), perSecond, durationMs)
  },

  /** The latencies of timed events since the last call. The first call starts to record them. */
  takeLatencies(name: string): number[] {
    const one = held(name)
    one.latencies ??= recordLatencies(one.cluster)
    return one.latencies.splice(0)
  },

  eventCounts(name: string): Held['counts'] {
    return held(name).counts
  },

  memberCount(name: string): number {
    return member(name).memberCount
  },

  async setTags(name: string, tags: Record<string, string>): Promise<void> {
    await member(name).setTags(tags)
  },

  /** Returns the milliseconds until all members have responded. */
  async timeQuery(name: string, query: string): Promise<number> {
    const cluster = member(name)
    const from = performance.now()
    let responses = 0
    for await (const _ of cluster.query(query).responses()) {
      responses += 1
      if (responses === cluster.memberCount) return performance.now() - from
    }
    return Number.POSITIVE_INFINITY
  },

  /** Returns the number of responses. */
  async query(name: string, query: string): Promise<number> {
    return (await member(name).query(query).finished).answers.length
  },

  async changeKey(name: string, step: KeyStep, key: string): Promise<void> {
    await member(name).keys[step](key)
  },

  /** The number of members that have each key. */
  async keys(name: string): Promise<Record<string, number>> {
    return { ...(await member(name).keys.list()).keys }
  },

  stats(name: string): Promise<Stats> {
    return member(name).stats()
  },

  paths(name: string): Promise<MemberPath[]> {
    return member(name).paths()
  },

  /** The findings of `folkmoot doctor`. */
  async diagnose(name: string): Promise<Finding[]> {
    const { diagnose } = await import('../../../src/agent/commands/doctor.ts')
    return diagnose(member(name), Date.now)
  },

  /** Keeps the changes of other members from now on, for `historyOf`. */
  keepHistory(name: string, ignored: string): void {
    held(name).history = new MemberHistory(member(name), ignored)
  },

  async historyOf(name: string, other: string): Promise<string[]> {
    return (await members.get(name)?.history?.of(other)) ?? []
  },

  printEvents(name: string): void {
    printEvents(member(name))
  },

  /** Begins to read events, and stops after the first. */
  stopReading(name: string): void {
    held(name).readOn = stopReading(member(name))
  },

  /** Continues to read, and returns the number of dropped events. */
  droppedEvents(name: string): Promise<number> {
    const { readOn } = held(name)
    if (readOn === undefined) throw new Error(`${name} reads its events`)
    return readOn()
  },

  /** Sets the time that a listener takes for each member event. Returns its number of events so far. */
  listenSlowly(name: string, delayMs: number): number {
    const one = held(name)
    one.slow ??= new SlowListener(one.cluster)
    one.slow.delayMs = delayMs
    return one.slow.received
  },

  /** The status of each member, by the events of that listener. */
  statusesByEvents(name: string): Map<string, string> | undefined {
    return held(name).slow?.statuses
  },

  work,
  hang,

  async end(name: string, how: 'leave' | 'shutdown'): Promise<void> {
    const { cluster, history } = held(name)
    members.delete(name)
    history?.close()
    if (how === 'leave') await cluster.leave()
    await cluster.shutdown()
  },
}

export type MemberFunctions = typeof functions

function sendNews(): void {
  if (news.events.length + news.log.length === 0) return
  process.send?.(news)
  news = { events: [], log: [] }
}

setInterval(sendNews, NEWS_EVERY).unref()
// The parent gets all news before an answer, since it may end this process after it.
serveCalls(functions, sendNews)

/**
 * The state of the cluster from its events: the members with the time of their last change, and the
 * last events with the members that suspected others.
 */

import type { ClusterEvent, MemberEvent, QueryEvent, UserEvent } from '../cluster/event-types.ts'
import { isReady } from '../cluster/members/member.ts'
import type { HistoryEntry } from '../mail/history-entry.ts'
import type { Member } from '../mail/member.ts'
import { DRAIN_TAG } from '../options/reserved-tags.ts'
import { EventLog } from './event-log.ts'
import type {
  EventRecord,
  MemberChangeRecord,
  MemberRecord,
  MessageRecord,
  NoticeRecord,
  SnapshotRecord,
} from './records.ts'

const MAX_SNAPSHOT_EVENTS = 100
/** Two reports of one history entry differ by at most this many milliseconds. */
const TIME_TOLERANCE_MS = 100

const SUSPICIONS = ['suspect', 'confirmed', 'refuted'] as const

interface DatedEntry extends HistoryEntry {
  at: number
}

export class ClusterView {
  readonly log: EventLog
  readonly #self: string
  readonly #since: number
  readonly #members = new Map<string, MemberRecord>()
  /** The first member that suspected another one, since it was last alive. */
  readonly #accusers = new Map<string, string>()
  /** Suspected members that have not refuted yet. */
  readonly #suspects = new Set<string>()
  #lastEntry: DatedEntry | undefined

  constructor(self: string, epoch: string, since: number) {
    this.#self = self
    this.#since = since
    this.log = new EventLog(epoch)
  }

  /** Sorted by name. */
  members(): MemberRecord[] {
    return [...this.#members.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  member(name: string): MemberRecord | undefined {
    return this.#members.get(name)
  }

  snapshot(now: number): SnapshotRecord {
    const events = this.log.newest(MAX_SNAPSHOT_EVENTS)
    return { self: this.#self, now, since: this.#since, members: this.members(), events }
  }

  /** Applies an event of the cluster. `now` is the wall clock. */
  apply(event: ClusterEvent, now: number): void {
    switch (event.type) {
      case 'members':
      case 'lagged':
        return this.#replace(event.members)
      case 'member-join':
      case 'member-leave':
      case 'member-failed':
      case 'member-update':
      case 'member-reap':
        return this.#change(event, now)
      case 'user-event':
      case 'query':
        return this.log.add(messageOf(event, now))
      case 'handler-failed':
        return
      default:
        return this.log.add({ type: event.type, at: now, ...noticeOf(event) })
    }
  }

  /**
   * Applies the new entries in the history of all members, oldest first. They have the suspicions,
   * for which there are no events.
   */
  learn(history: readonly HistoryEntry[], now: number): void {
    const dated = history.map((entry) => ({ ...entry, at: Math.round(now - entry.ago) }))
    const known = dated.findLastIndex((entry) => isSame(entry, this.#lastEntry))
    // The first history is older than the first event.
    const isFirst = this.#lastEntry === undefined
    for (const entry of dated.slice(known + 1)) this.#learnOne(entry, isFirst)
    this.#lastEntry = dated.at(-1) ?? this.#lastEntry
  }

  #learnOne({ name, change, accuser, at }: DatedEntry, isFirst: boolean): void {
    // The history has `refuted` only for the serving member. Other members are alive
    // again after a suspicion.
    const isRefuted = change === 'alive' && this.#suspects.has(name)
    const type = isRefuted ? 'refuted' : SUSPICIONS.find((suspicion) => suspicion === change)
    const by = isRefuted ? (this.#accusers.get(name) ?? '') : accuser
    if (type !== undefined) this.log.add({ type, at, member: name, accuser: orNull(by) })
    if (change === 'suspect') {
      this.#accusers.set(name, accuser)
      this.#suspects.add(name)
    } else if (change !== 'confirmed') this.#suspects.delete(name)
    if (change === 'alive' || change === 'left') this.#accusers.delete(name)
    const member = this.#members.get(name)
    // Events have the time of a change. Changes without an event have it in the history.
    if (type === undefined && member !== undefined && (isFirst || member.changedAt === null))
      this.#members.set(name, {
        ...member,
        changedAt: at,
        isFirstSighting: change === 'alive' && member.changedAt === null,
      })
  }

  #replace(members: readonly Member[]): void {
    const before = new Map(this.#members)
    this.#members.clear()
    for (const member of members) {
      const { changedAt = null, isFirstSighting = false } = before.get(member.name) ?? {}
      this.#members.set(member.name, recordOf(member, changedAt, isFirstSighting))
    }
    this.log.interrupt()
  }

  #change({ type, members }: MemberEvent, now: number): void {
    const records = members.map((member) => recordOf(member, now, !this.#members.has(member.name)))
    const readiness = type === 'member-update' ? this.#readinessChange(records) : {}
    for (const record of records) {
      if (type === 'member-reap') this.#members.delete(record.name)
      else this.#members.set(record.name, record)
    }
    const accusers = records.map(({ name }) => orNull(this.#accusers.get(name) ?? ''))
    const event: EventRecord = { type, at: now, members: records, ...readiness }
    this.log.add(type === 'member-failed' ? { ...event, accusers } : event)
    if (type !== 'member-update') for (const { name } of records) this.#accusers.delete(name)
  }

  /** Compares updated members with their records from before the update. */
  #readinessChange(updated: readonly MemberRecord[]): Pick<MemberChangeRecord, 'became'> {
    const allBecame = (holds: (member: MemberRecord) => boolean) =>
      updated.every((member) => holds(member) && !holds(this.#members.get(member.name) ?? member))
    if (allBecame(isReady)) return { became: 'ready' }
    return allBecame(({ tags }) => tags[DRAIN_TAG] === 'true') ? { became: 'draining' } : {}
  }
}

function isSame(entry: DatedEntry, other: DatedEntry | undefined): boolean {
  return (
    other !== undefined &&
    entry.name === other.name &&
    entry.change === other.change &&
    entry.accuser === other.accuser &&
    entry.incarnation === other.incarnation &&
    entry.confirmations === other.confirmations &&
    Math.abs(entry.at - other.at) < TIME_TOLERANCE_MS
  )
}

function recordOf(member: Member, changedAt: number | null, isFirstSighting: boolean): MemberRecord {
  const { name, address, port, status, tags, incarnation, delegate, protocol } = member
  const versions = { serf: delegate, memberlist: protocol }
  return { name, address, port, status, tags, incarnation, versions, changedAt, isFirstSighting }
}

function messageOf(event: UserEvent | QueryEvent, now: number): MessageRecord {
  const { type, name, payload, lamportTime } = event
  const message = { type, at: now, name, ...textOrBytes(payload), lamportTime }
  return event.type === 'query' ? { ...message, source: event.source } : message
}

function textOrBytes(payload: Uint8Array): { payload: string } | { base64: string } {
  try {
    return { payload: new TextDecoder('utf-8', { fatal: true }).decode(payload) }
  } catch {
    return { base64: Buffer.from(payload).toString('base64') }
  }
}

type Notice = Extract<ClusterEvent, { type: NoticeRecord['type'] }>

function noticeOf(event: Notice): Pick<NoticeRecord, 'member' | 'detail'> {
  switch (event.type) {
    case 'name-conflict':
      return { member: event.name, detail: `also at ${event.other.ip}:${event.other.port}` }
    case 'conflict-lost':
    case 'conflict-unresolved':
      return { member: event.name, detail: `also at ${event.address}:${event.port}` }
    case 'member-restart':
      return { member: event.name, detail: `incarnation ${event.incarnation}` }
    case 'member-refused':
      return { member: event.name, detail: event.reason }
    case 'join-refused':
      return { member: null, detail: event.detail }
    case 'connection':
      return { member: null, detail: event.connection }
    case 'disk-error':
      return { member: null, detail: event.message }
    case 'restarted':
      return { member: null, detail: event.actor }
    case 'messages-lost':
      return { member: event.source, detail: '' }
    case 'events-lost':
      return { member: event.source, detail: String(event.count) }
    case 'host-stall':
    case 'host-recovered':
      return { member: null, detail: `${Math.round(event.stalledFor)} ms` }
    default:
      return event satisfies never
  }
}

function orNull(text: string): string | null {
  return text === '' ? null : text
}

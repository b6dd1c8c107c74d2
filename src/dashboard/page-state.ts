/**
 * All that the page shows. One process computes it, and sends it over one stream: first the whole, and
 * then what has changed. It is private to the page, so any release can change it.
 */
import type { LoadFigure } from './load-figures.ts'
import type {
  EventRecord,
  HistoryRecord,
  JobRecord,
  KindRecord,
  LinkRecord,
  MemberRecord,
  PathRecord,
  PresenceRecord,
} from './records.ts'

/** The most urgent first. */
export const CONDITIONS = [
  'failed',
  'suspect',
  'half-open',
  'stalled',
  'leaving',
  'draining',
  'starting',
  'alive',
  'left',
] as const

/**
 * The status of a member, with the reason why it is not ready, and with what only the serving
 * member detects: a suspicion, or probes that come back on detours.
 */
export type Condition = (typeof CONDITIONS)[number]

export interface PageMember extends MemberRecord {
  readonly condition: Condition
}

export interface NumberedEvent {
  readonly seq: number
  readonly event: EventRecord
}

export interface NamedHistoryRecord extends HistoryRecord {
  readonly name: string
}

/** After a restart, a member refutes what its earlier process has announced. Nobody has suspected it. */
export function isSelfRefutation({ name, change, accuser }: NamedHistoryRecord): boolean {
  return change === 'refuted' && accuser === name
}

/** The process that serves the page. */
export interface Origin {
  /** It differs for each process. */
  readonly id: string
  readonly name: string
  /** Null unless several processes can share the name. */
  readonly pid: number | null
  /** When it began to record events. */
  readonly since: number
  readonly hasToken: boolean
}

/** Each of these is sent whole when it has changed. */
export interface PageParts {
  readonly origin: Origin
  /** The members that this process has seen removed. Of any other name that is not listed, it has no news. */
  readonly removed: readonly string[]
  /** Whether there were events before those of the state. */
  readonly hasOlderEvents: boolean
  readonly history: readonly NamedHistoryRecord[]
  /** Null while the member's threads do not respond. */
  readonly paths: readonly PathRecord[] | null
  readonly links: readonly LinkRecord[]
  readonly load: readonly LoadFigure[]
  readonly jobs: readonly JobRecord[]
  readonly presences: readonly PresenceRecord[]
  readonly kinds: readonly KindRecord[]
}

/** What has not changed is the same object as in the state before. */
export interface PageState {
  readonly parts: PageParts
  readonly members: ReadonlyMap<string, PageMember>
  /** Oldest first. */
  readonly events: readonly NumberedEvent[]
}

export interface PageUpdate<Parts = Partial<PageParts>> {
  /** The wall clock of the serving process. */
  readonly now: number
  readonly parts: Parts
  readonly members: readonly PageMember[]
  readonly unlisted: readonly string[]
  readonly events: readonly NumberedEvent[]
  /** How many of the newest events the state has. */
  readonly eventCount: number
}

/** The first message of a stream. */
export type PageStart = PageUpdate<PageParts>

export function startOf({ parts, members, events }: PageState, now: number): PageStart {
  return { now, parts, members: [...members.values()], unlisted: [], events, eventCount: events.length }
}

export function stateOf(start: PageStart): PageState {
  return applyUpdate({ parts: start.parts, members: new Map(), events: [] }, start)
}

/** Undefined if nothing has changed. */
export function updateBetween(before: PageState, after: PageState, now: number): PageUpdate | undefined {
  const parts = Object.entries(after.parts).filter(([name, part]) => part !== Reflect.get(before.parts, name))
  const members = [...after.members.values()].filter((member) => member !== before.members.get(member.name))
  const unlisted = [...before.members.keys()].filter((name) => !after.members.has(name))
  const lastSeq = before.events.at(-1)?.seq ?? 0
  const events = after.events.filter(({ seq }) => seq > lastSeq)
  const eventCount = after.events.length
  const changes = parts.length + members.length + unlisted.length + events.length
  if (changes === 0 && eventCount === before.events.length) return undefined
  return { now, parts: Object.fromEntries(parts), members, unlisted, events, eventCount }
}

export function applyUpdate(before: PageState, update: PageUpdate): PageState {
  const events = [...before.events, ...update.events]
  const hasSameEvents = update.events.length === 0 && update.eventCount === events.length
  return {
    parts: { ...before.parts, ...update.parts },
    members: updatedMembers(before.members, update),
    events: hasSameEvents ? before.events : events.slice(events.length - update.eventCount),
  }
}

function updatedMembers(before: PageState['members'], update: PageUpdate): PageState['members'] {
  if (update.members.length + update.unlisted.length === 0) return before
  const members = new Map(before)
  for (const name of update.unlisted) members.delete(name)
  for (const member of update.members) members.set(member.name, member)
  return members
}

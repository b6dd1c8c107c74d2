/** What the page knows of the cluster. Components read it, and re-render when it changes. */
import { batch, computed, effect, signal, untracked } from '@preact/signals'
import { eventText } from '../page/event-text.ts'
import { type Layout, MapLayout } from '../page/map-layout.ts'
import { PageMemberTable, type Row } from '../page/member-table.ts'
import { ShortNames } from '../page/short-names.ts'
import type { DetailsRecord, EventRecord, PathRecord, SnapshotRecord } from '../records.ts'
import { clockOffset, tick } from './clock.ts'
import { feed, isFeedDown, type Listener } from './feed.ts'
import { condition, filter, isReversed, selected, sortedBy } from './navigation.ts'
import { Poll } from './poll.ts'

/** The polling interval for round trips. It grows per member, since each makes the response longer. */
const PATHS_INTERVAL_MS = { all: 4_000, member: 5 }
/** Events that the page keeps. */
const MAX_EVENTS = 200
/** For screen readers, more concurrent failures than this are counted instead of named. */
const MAX_ANNOUNCED = 3

export interface ShownEvent {
  readonly key: number
  readonly event: EventRecord
}

export const table = new PageMemberTable()
/** A change counter for the table, which is not a signal itself. */
const revision = signal(0)
/** The names of all members. They change less often than the table. */
export const names = signal<readonly string[]>([])
export const shortNames = computed(() => new ShortNames(names.value))
/** The member that serves the page. */
export const self = signal('')
/** The newest first. */
export const events = signal<readonly ShownEvent[]>([])
export const layout = signal<Layout>({ rings: [], points: new Map() })
/** For screen readers. */
export const announcement = signal('')
/** Whether another process has taken over the page, until the user dismisses that. */
export const hasBegunAnew = signal(false)

export const paths = new Poll<{ paths: readonly PathRecord[] }>(
  '/v1/coordinates',
  ({ paths }) => PATHS_INTERVAL_MS.all + paths.length * PATHS_INTERVAL_MS.member,
)
/** Each selection gets a poll of its own, so that no data appears under another member's name. */
export const details = signal<{ name: string; poll: Poll<DetailsRecord> } | undefined>(undefined)

export const counts = computed(() => {
  revision.value
  return table.counts()
})

export const rows = computed(() => {
  revision.value
  return table.select({
    filter: filter.value,
    condition: condition.value,
    sortedBy: sortedBy.value,
    isReversed: isReversed.value,
  })
})

export function rowOf(name: string): Row | undefined {
  revision.value
  return table.row(name)
}

// Changes

const mapLayout = new MapLayout()
let lastKey = 0
/** Events queued for the next frame, so that a burst is rendered once. */
let waiting: EventRecord[] = []

export const listener: Listener = {
  snapshot(snapshot: SnapshotRecord) {
    waiting = []
    batch(() => {
      clockOffset.value = snapshot.now - Date.now()
      if (feed.value !== undefined && feed.value.since !== snapshot.since) hasBegunAnew.value = true
      self.value = snapshot.self
      table.replace(snapshot)
      updateNames()
      events.value = snapshot.events.map(shown).reverse()
      revision.value += 1
      tick()
      details.value?.poll.refresh()
    })
  },
  event(event: EventRecord) {
    waiting.push(event)
    if (waiting.length > 1) return
    // A page in the background has no frames, but its title counts failures.
    if (document.hidden) setTimeout(applyWaiting)
    else requestAnimationFrame(applyWaiting)
  },
}

function applyWaiting(): void {
  const fresh = waiting
  waiting = []
  if (fresh.length === 0) return
  batch(() => {
    for (const event of fresh) table.apply(event)
    updateNames()
    const newest = fresh.slice(-MAX_EVENTS).map(shown).reverse()
    events.value = [...newest, ...events.value].slice(0, MAX_EVENTS)
    revision.value += 1
    tick()
    announce(fresh)
  })
  if (fresh.some((event) => isAbout(event, selected.value))) details.value?.poll.refresh()
}

function updateNames(): void {
  const isCurrent =
    names.value.length === table.size && names.value.every((name) => table.row(name) !== undefined)
  if (!isCurrent) names.value = Array.from(table.all(), ({ member }) => member.name)
}

function shown(event: EventRecord): ShownEvent {
  lastKey += 1
  return { key: lastKey, event }
}

function announce(fresh: readonly EventRecord[]): void {
  const failures = fresh.filter(({ type }) => type === 'member-failed')
  if (failures.length === 0) return
  const text = failures.map(eventText).join('. ')
  announcement.value = failures.length > MAX_ANNOUNCED ? `${counts.value.failed} members failed` : text
}

function isAbout(event: EventRecord, name: string | undefined): boolean {
  if ('members' in event) return event.members.some((member) => member.name === name)
  return 'member' in event && event.member === name
}

effect(() => {
  const [records, snapshot] = [paths.value?.paths, feed.value]
  if (records === undefined || snapshot === undefined) return
  untracked(() => {
    table.locate(records)
    layout.value = mapLayout.layOut(records, snapshot.self)
    revision.value += 1
  })
})

effect(() => {
  const name = selected.value
  if (name === undefined) return undefined
  const poll = new Poll<DetailsRecord>(`/v1/members/${encodeURIComponent(name)}`)
  details.value = { name, poll }
  return () => {
    poll.stop()
    details.value = undefined
  }
})

effect(() => {
  const { failed } = counts.value
  const marks = [...(isFeedDown.value ? ['not live'] : []), ...(failed > 0 ? [`${failed} failed`] : [])]
  const name = self.value === '' ? 'Folkmoot' : `${self.value} · Folkmoot`
  document.title = marks.length === 0 ? name : `(${marks.join(', ')}) ${name}`
})

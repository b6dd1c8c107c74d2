/** The state of the page. Components read it, and re-render when it changes. */
import { batch, computed, effect, signal } from '@preact/signals'
import { eventText } from '../page/event-text.ts'
import { type Layout, MapLayout } from '../page/map-layout.ts'
import { CONDITIONS, type Column, type Condition, PageMemberTable } from '../page/member-table.ts'
import { ShortNames } from '../page/short-names.ts'
import type { EventRecord, PathRecord, SnapshotRecord } from '../records.ts'
import { type Details, detailsOf, type Listener } from './feed.ts'

/** Events that the page keeps. */
const MAX_EVENTS = 200
/** For screen readers, more concurrent failures than this are counted instead of named. */
const MAX_ANNOUNCED = 3

export interface ShownEvent {
  readonly key: number
  readonly event: EventRecord
}

// State of the cluster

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
/** The time of the serving member, in whole seconds. */
export const now = signal(Date.now())
/** For screen readers. */
export const announcement = signal('')
export const details = signal<Details | 'gone' | undefined>(undefined)

// State of the view

export type View = 'members' | 'map' | 'events'

export const view = signal<View>('members')
export const filter = signal('')
export const condition = signal<Condition | undefined>(undefined)
export const sortedBy = signal<Column>('condition')
export const isReversed = signal(false)
/** The member whose history is open. */
export const selected = signal<string | undefined>(undefined)

export const isNarrow = mediaSignal('(max-width: 820px)')
export const isDark = mediaSignal('(prefers-color-scheme: dark)')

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

// Changes

const mapLayout = new MapLayout()
let clockOffset = 0
let lastKey = 0
/** Events queued for the next frame, so that a burst is rendered once. */
let waiting: EventRecord[] = []

export const listener: Listener = {
  snapshot(snapshot: SnapshotRecord) {
    waiting = []
    clockOffset = snapshot.now - Date.now()
    batch(() => {
      self.value = snapshot.self
      table.replace(snapshot)
      updateNames()
      events.value = snapshot.events.map(shown).reverse()
      revision.value += 1
      tick()
    })
    void loadDetails()
  },
  event(event: EventRecord) {
    waiting.push(event)
    if (waiting.length > 1) return
    // A page in the background has no frames, but its title counts failures.
    if (document.hidden) setTimeout(applyWaiting)
    else requestAnimationFrame(applyWaiting)
  },
  paths(paths: readonly PathRecord[]) {
    batch(() => {
      table.locate(paths)
      layout.value = mapLayout.layOut(paths, self.value)
      revision.value += 1
    })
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
  if (fresh.some((event) => isAbout(event, selected.value))) void loadDetails()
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

async function loadDetails(): Promise<void> {
  const name = selected.value
  if (name === undefined) return
  const loaded = await detailsOf(name).catch(() => details.value)
  if (selected.value === name) details.value = loaded ?? 'gone'
}

export function sortBy(column: Column): void {
  batch(() => {
    isReversed.value = sortedBy.value === column && !isReversed.value
    sortedBy.value = column
  })
}

function tick(): void {
  now.value = Date.now() + clockOffset
}

setInterval(tick, 1_000)
// The counters of links change without an event.
setInterval(() => document.hidden || void loadDetails(), 3_000)

function mediaSignal(query: string) {
  const media = matchMedia(query)
  const matches = signal(media.matches)
  media.addEventListener('change', () => {
    matches.value = media.matches
  })
  return matches
}

// The URL holds the current view, so that it survives reloads and can be shared

function readAddress(): void {
  const fields = new URLSearchParams(location.hash.slice(1))
  batch(() => {
    filter.value = fields.get('filter') ?? ''
    condition.value = CONDITIONS.find((one) => one === fields.get('status'))
    selected.value = fields.get('member') ?? undefined
  })
}

readAddress()
addEventListener('popstate', readAddress)

effect(() => {
  const fields = new URLSearchParams()
  if (filter.value !== '') fields.set('filter', filter.value)
  if (condition.value !== undefined) fields.set('status', condition.value)
  if (selected.value !== undefined) fields.set('member', selected.value)
  const hash = fields.size === 0 ? '' : `#${fields}`
  if (hash === location.hash) return
  const isOpening = selected.value !== undefined && !location.hash.includes('member=')
  // The browser's back button closes the history of a member.
  history[isOpening ? 'pushState' : 'replaceState'](null, '', hash || location.pathname + location.search)
})

effect(() => {
  if (selected.value === undefined) details.value = undefined
  else void loadDetails()
})

effect(() => {
  const { failed } = counts.value
  const name = self.value === '' ? 'Folkmoot' : `${self.value} · Folkmoot`
  document.title = failed === 0 ? name : `(${failed} failed) ${name}`
})

/** The feed, and the pieces of its state. Components read these, and re-render when they change. */
import { computed, effect, type ReadonlySignal, signal } from '@preact/signals'
import { eventText } from '../page/event-text.ts'
import { PageFeed } from '../page/feed.ts'
import { MapLayout } from '../page/map-layout.ts'
import { PageMemberTable } from '../page/member-table.ts'
import { ShortNames } from '../page/short-names.ts'
import type { PageParts } from '../page-state.ts'
import { clock } from './clock.ts'
import { condition, filter, isReversed, sortedBy } from './navigation.ts'
import { readStream } from './request.ts'

/** For screen readers, more concurrent failures than this are counted instead of named. */
const MAX_ANNOUNCED = 3

export const feed = new PageFeed(readStream, clock)
export const isFeedDown = computed(
  () => feed.barrier.value === undefined && ['old', 'failed'].includes(feed.status.value),
)
/** The time of the serving member. */
export const now = computed(() => clock.value + feed.clockOffset.value)

function part<Name extends keyof PageParts>(name: Name): ReadonlySignal<PageParts[Name] | undefined> {
  return computed(() => feed.state.value?.parts[name])
}

export const origin = part('origin')
export const removed = part('removed')
export const hasOlderEvents = part('hasOlderEvents')
export const history = part('history')
export const paths = part('paths')
export const links = part('links')
export const load = part('load')
export const jobs = part('jobs')
export const presences = part('presences')
export const kinds = part('kinds')
/** In the order of their recording. */
export const events = computed(() => feed.state.value?.events)
const members = computed(() => feed.state.value?.members)

/** The member that serves the page. */
export const self = computed(() => origin.value?.name ?? '')
export const table = computed(() => new PageMemberTable(members.value?.values() ?? [], paths.value ?? []))
export const counts = computed(() => table.value.counts())
export const rows = computed(() =>
  table.value.select({
    filter: filter.value,
    condition: condition.value,
    sortedBy: sortedBy.value,
    isReversed: isReversed.value,
  }),
)

let lastNames: readonly string[] = []
/** The names of all members. They change less often than the table. */
export const names = computed(() => {
  const all = members.value
  if (lastNames.length !== all?.size || lastNames.some((name) => !all.has(name)))
    lastNames = [...(all?.keys() ?? [])]
  return lastNames
})
export const shortNames = computed(() => new ShortNames(names.value))

const mapLayout = new MapLayout()
export const layout = computed(() => mapLayout.layOut(paths.value ?? [], self.value))

/** For screen readers. */
export const announcement = signal('')
let announced: { readonly id: string | undefined; readonly seq: number } | undefined

effect(() => {
  const [id, all] = [origin.value?.id, events.value ?? []]
  const before = announced
  announced = { id, seq: all.at(-1)?.seq ?? 0 }
  const fresh = before === undefined || before.id !== id ? [] : all.filter(({ seq }) => seq > before.seq)
  const failures = fresh.map(({ event }) => event).filter(({ type }) => type === 'member-failed')
  if (id === undefined) announcement.value = ''
  else if (failures.length > MAX_ANNOUNCED) announcement.value = `${counts.peek().failed} members failed`
  else if (failures.length > 0) announcement.value = failures.map(eventText).join('. ')
})

effect(() => {
  const { failed } = counts.value
  const marks = [...(isFeedDown.value ? ['not live'] : []), ...(failed > 0 ? [`${failed} failed`] : [])]
  const name = self.value === '' ? 'Folkmoot' : `${self.value} · Folkmoot`
  // The counts of a hidden tab would be outdated.
  const note = feed.isPaused.value ? 'paused' : marks.join(', ')
  document.title = note === '' ? name : `(${note}) ${name}`
})

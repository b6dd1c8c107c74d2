/** What the user has chosen to see. The URL holds it, so that it survives reloads and can be shared. */
import { batch, effect, signal } from '@preact/signals'
import { type Column, SORTED_COLUMNS } from '../page/member-table.ts'
import { CONDITIONS, type Condition } from '../page-state.ts'

export type View = 'members' | 'map' | 'events'

const DEFAULT_COLUMN = 'condition'

export const view = signal<View>('members')
export const filter = signal('')
export const condition = signal<Condition | undefined>(undefined)
export const sortedBy = signal<Column>(DEFAULT_COLUMN)
export const isReversed = signal(false)
/** The member whose details are open. */
export const selected = signal<string | undefined>(undefined)

/** Where the focus and the window return to when the details close. */
let origin: { readonly element: HTMLElement; readonly scrollY: number } | undefined

export function sortBy(column: Column): void {
  batch(() => {
    isReversed.value = sortedBy.value === column && !isReversed.value
    sortedBy.value = column
  })
}

export function openDetails(name: string, opener: HTMLElement): void {
  origin = { element: opener, scrollY }
  selected.value = name
}

export function closeDetails(): void {
  selected.value = undefined
}

/** `focused` gets the focus if this closes the details. */
export function showView(name: View, focused: HTMLElement): void {
  origin = { element: focused, scrollY: 0 }
  batch(() => {
    view.value = name
    closeDetails()
  })
  scrollTo(0, 0)
}

/** Moves to one of the tables, which a small window has below the members. */
export function showPiece(id: string): void {
  const piece = document.getElementById(id)
  if (piece === null) return
  showView('members', piece)
  requestAnimationFrame(() => {
    piece.focus({ preventScroll: true })
    piece.scrollIntoView({ block: 'start' })
  })
}

/** Call it when the details have left the page. Their opener may have left it too. */
export function returnFocus(): void {
  const fallbacks = document.querySelectorAll<HTMLElement>('.row[tabindex="0"], nav [aria-pressed="true"]')
  const candidates = [origin?.element, ...fallbacks, document.querySelector('input')]
  scrollTo(0, origin?.scrollY ?? 0)
  origin = undefined
  for (const candidate of candidates) {
    candidate?.focus()
    if (document.activeElement === candidate) return
  }
}

/** The state of the entry that the details add to the browser's history, so that its back button closes them. */
const DETAILS_ENTRY = 'details'
/** Whether the page has asked the browser to leave that entry, which takes a moment. */
let isGoingBack = false

function fieldsOfAddress(): URLSearchParams {
  return new URLSearchParams(location.hash.slice(1))
}

function readAddress(): void {
  const fields = fieldsOfAddress()
  batch(() => {
    filter.value = fields.get('filter') ?? ''
    condition.value = CONDITIONS.find((one) => one === fields.get('status'))
    sortedBy.value = SORTED_COLUMNS.find((one) => one === fields.get('sort')) ?? DEFAULT_COLUMN
    isReversed.value = fields.get('order') === 'reversed'
    selected.value = fields.get('member') ?? undefined
  })
}

function writeAddress(): void {
  const fields = new URLSearchParams()
  if (filter.value !== '') fields.set('filter', filter.value)
  if (condition.value !== undefined) fields.set('status', condition.value)
  if (sortedBy.value !== DEFAULT_COLUMN) fields.set('sort', sortedBy.value)
  if (isReversed.value) fields.set('order', 'reversed')
  if (selected.value !== undefined) fields.set('member', selected.value)
  const hash = fields.size === 0 ? '' : `#${fields}`
  if (isGoingBack || hash === location.hash) return
  const url = hash || location.pathname + location.search
  if (fields.has('member') && !fieldsOfAddress().has('member')) history.pushState(DETAILS_ENTRY, '', url)
  else if (!fields.has('member') && history.state === DETAILS_ENTRY) {
    isGoingBack = true
    history.back()
  } else history.replaceState(history.state, '', url)
}

history.scrollRestoration = 'manual'
readAddress()
effect(writeAddress)
addEventListener('popstate', () => {
  if (!isGoingBack) return readAddress()
  isGoingBack = false
  // The filter may have changed while the details were open.
  writeAddress()
})

/** Says that a piece of the page is loading, old or failed. For a current one it shows nothing. */
import type { ComponentChildren } from 'preact'
import { durationText } from '../page/durations.ts'
import type { Reading } from '../page/reading.ts'
import { feed } from './feed.ts'

interface Props {
  of: Reading<unknown>
  /** What the reading holds, in lower case. */
  subject: string
}

export function Freshness({ of: reading, subject }: Props) {
  const state = reading.state.value
  if (state === 'current') return null
  if (state === 'loading') return <p class="freshness">Loading {subject}…</p>
  const reason = reasonOf(reading)
  // The top of the page has the reason of the feed.
  const isExplained = state === 'old' && feed.state.value !== 'current' && reason === reasonOf(feed)
  return (
    <p class="freshness" data-state={state}>
      {state === 'old'
        ? `Last known ${subject}, ${durationText(reading.ageMs)} old.`
        : `Cannot load ${subject}.`}
      {!isExplained && ` ${reason}.`}
    </p>
  )
}

export function reasonOf({ failure }: Reading<unknown>): string {
  return failure?.message ?? 'Waiting for the server'
}

interface OptionalPieceProps extends Props {
  label: string
  class: string
  isEmpty: boolean
  children: ComponentChildren
}

/** A piece that many processes lack. An empty one appears only if its request fails while the feed works. */
export function OptionalPiece({
  of: reading,
  subject,
  label,
  isEmpty,
  children,
  ...rest
}: OptionalPieceProps) {
  if (isEmpty && (reading.failure === undefined || feed.state.value !== 'current')) return null
  return (
    <section class={rest.class} aria-label={label} data-state={reading.state.value}>
      <Freshness of={reading} subject={subject} />
      {!isEmpty && children}
    </section>
  )
}

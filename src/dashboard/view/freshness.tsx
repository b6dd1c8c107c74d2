/** Says that a piece of the page is loading, old or failed. While the feed is current, it shows nothing. */
import type { ComponentChildren } from 'preact'
import { durationText } from '../page/durations.ts'
import { feed } from './store.ts'

interface Props {
  /** What the piece shows, in lower case. */
  subject: string
}

/** The top of the page has the reason. */
export function Freshness({ subject }: Props) {
  const status = feed.status.value
  if (status === 'current') return null
  if (status === 'loading') return <p class="freshness">Loading {subject}…</p>
  return (
    <p class="freshness" data-state={status}>
      {status === 'old'
        ? `Last known ${subject}, ${durationText(feed.ageMs)} old.`
        : `Cannot load ${subject}.`}
    </p>
  )
}

interface PieceProps extends Props {
  id: string
  label: string
  class: string
  children: ComponentChildren
}

/** A piece about the serving process. The list of troubles at the top of the page leads to it. */
export function Piece({ id, subject, label, children, ...rest }: PieceProps) {
  return (
    <section id={id} class={rest.class} aria-label={label} data-state={feed.status.value} tabIndex={-1}>
      <Freshness subject={subject} />
      {children}
    </section>
  )
}

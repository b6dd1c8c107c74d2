/** The last events of the cluster, the newest first. */
import { eventParts, toneOf } from '../page/event-text.ts'
import type { EventRecord } from '../records.ts'
import { Freshness } from './freshness.tsx'
import { events, feed, hasOlderEvents, origin } from './store.ts'
import { MemberLink, Moment, Name } from './texts.tsx'

const MAX_QUOTE_CHARS = 200

export function EventList() {
  const since = origin.value?.since
  // Suspicions are recorded late if no page was open.
  const newestFirst = events.value?.toSorted((a, b) => b.event.at - a.event.at || b.seq - a.seq)
  return (
    <section class="card events" aria-labelledby="events-title" data-state={feed.status.value}>
      <h2 id="events-title">Events</h2>
      <Freshness subject="events" />
      <ol class="log">
        {newestFirst?.map(({ seq, event }) => (
          <li key={`${origin.value?.id} ${seq}`} data-tone={toneOf(event)}>
            <Moment at={event.at} />
            <EventText event={event} />
          </li>
        ))}
        {hasOlderEvents.value && <li class="faint">Older events are not shown.</li>}
        {since !== undefined && (
          <li class="faint">
            <Moment at={since} />
            <p>This view began</p>
          </li>
        )}
      </ol>
    </section>
  )
}

function EventText({ event }: { event: EventRecord }) {
  return (
    <p>
      {eventParts(event).map(({ kind, text }, i) => {
        if (kind === 'words') return text
        if (kind === 'quote')
          return (
            <q key={i}>
              <Name text={text} limit={MAX_QUOTE_CHARS} />
            </q>
          )
        return <MemberLink key={i} name={text} />
      })}
    </p>
  )
}

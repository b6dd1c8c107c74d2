/** The last events of the cluster, the newest first. */
import { eventParts, toneOf } from '../page/event-text.ts'
import type { EventRecord } from '../records.ts'
import { events, selected } from './store.ts'
import { MemberName, Moment, Name } from './texts.tsx'

const MAX_QUOTE_CHARS = 200

export function EventList() {
  return (
    <section class="card events" aria-labelledby="events-title">
      <h2 id="events-title">Events</h2>
      {events.value.length === 0 && <p class="faint empty">Nothing has happened yet.</p>}
      <ol class="log">
        {events.value.map(({ key, event }) => (
          <li key={key} data-tone={toneOf(event)}>
            <Moment at={event.at} />
            <EventText event={event} />
          </li>
        ))}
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
        return (
          <button
            key={i}
            type="button"
            class="link"
            onClick={() => {
              selected.value = text
            }}
          >
            <MemberName name={text} />
          </button>
        )
      })}
    </p>
  )
}

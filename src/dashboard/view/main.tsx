/** The dashboard's page. */
import { render } from 'preact'
import { EventList } from './event-list.tsx'
import { feedState, follow, lostAt } from './feed.ts'
import { Load } from './load.tsx'
import { Login } from './login.tsx'
import { MemberDetails } from './member-details.tsx'
import { MemberList } from './member-list.tsx'
import { MemberMap } from './member-map.tsx'
import { announcement, filter, listener, now, selected, self, type View, view } from './store.ts'
import { Moment, Name } from './texts.tsx'

const VIEWS: readonly [View, string][] = [
  ['members', 'Members'],
  ['map', 'Map'],
  ['events', 'Events'],
]

function Page() {
  const state = feedState.value
  if (state === 'token') return <Login />
  if (state === 'closed') return <Closed />
  return (
    <>
      <Header />
      <Load />
      <main data-view={selected.value === undefined ? view.value : 'details'}>
        <MemberList />
        <MemberMap />
        {selected.value === undefined ? <EventList /> : <MemberDetails />}
      </main>
      <nav aria-label="Views">
        {VIEWS.map(([name, label]) => (
          <button
            type="button"
            key={name}
            aria-pressed={view.value === name && selected.value === undefined}
            onClick={() => {
              view.value = name
              selected.value = undefined
            }}
          >
            {label}
          </button>
        ))}
      </nav>
      <p class="unseen" aria-live="polite">
        {announcement}
      </p>
    </>
  )
}

function Header() {
  return (
    <header>
      <h1>
        <Logo />
        Folkmoot
      </h1>
      {self.value !== '' && (
        <p>
          as <Name text={self.value} /> sees it
        </p>
      )}
      <p class="connection" role="status" data-state={feedState.value}>
        <Connection />
      </p>
    </header>
  )
}

function Connection() {
  if (feedState.value === 'open') return <>live</>
  if (feedState.value === 'connecting') return <>connecting…</>
  return (
    <>
      no connection since <Moment at={lostAt.value} />, trying again…
    </>
  )
}

function Logo() {
  return (
    <svg viewBox="0 0 32 32" width="22" height="22" aria-hidden="true">
      <circle cx="16" cy="16" r="4" />
      {[0, 60, 120, 180, 240, 300].map((angle) => (
        <circle key={angle} cx="16" cy="4.5" r="2.6" transform={`rotate(${angle} 16 16)`} />
      ))}
    </svg>
  )
}

function Closed() {
  return (
    <div class="card alone">
      <h1>This page is closed</h1>
      <p>
        Without a token it opens on the agent's own machine only. To look from elsewhere, or through a proxy,
        set <code>http_token</code> in the configuration of the agent.
      </p>
    </div>
  )
}

addEventListener('keydown', (event) => {
  const isTyping = event.target instanceof HTMLInputElement
  if (event.key === 'Escape') {
    if (selected.value !== undefined) selected.value = undefined
    else if (isTyping) filter.value = ''
  } else if (event.key === '/' && !isTyping && !event.ctrlKey && !event.metaKey) {
    event.preventDefault()
    view.value = 'members'
    document.querySelector<HTMLInputElement>('input[type=search]')?.focus()
  }
})

now.value = Date.now()
render(<Page />, document.body)
follow(listener)

/** The dashboard's page. */
import { render } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { EventList } from './event-list.tsx'
import { Header } from './header.tsx'
import { Login } from './login.tsx'
import { MemberDetails } from './member-details.tsx'
import { MemberList } from './member-list.tsx'
import { MemberMap } from './member-map.tsx'
import { closeDetails, filter, returnFocus, selected, showView, type View, view } from './navigation.ts'
import { ProcessCard } from './process-card.tsx'
import { announcement, feed } from './store.ts'

const VIEWS: readonly [View, string][] = [
  ['members', 'Members'],
  ['map', 'Map'],
  ['events', 'Events'],
]

function Page() {
  if (feed.barrier.value === 'token') return <Login />
  if (feed.barrier.value === 'closed') return <Closed />
  return <Dashboard />
}

function Dashboard() {
  const opened = selected.value
  const wasOpen = useRef(false)
  useLayoutEffect(() => {
    if (wasOpen.current && opened === undefined) returnFocus()
    wasOpen.current = opened !== undefined
  }, [opened])
  return (
    <div class="page" data-view={opened === undefined ? view.value : 'details'}>
      <Header />
      <main>
        <MemberList />
        <MemberMap />
        <EventList />
        {opened !== undefined && <MemberDetails key={opened} name={opened} />}
      </main>
      <ProcessCard />
      <nav aria-label="Views">
        {VIEWS.map(([name, label]) => (
          <button
            type="button"
            key={name}
            aria-pressed={view.value === name && opened === undefined}
            onClick={({ currentTarget }) => showView(name, currentTarget)}
          >
            {label}
          </button>
        ))}
      </nav>
      <p class="unseen" aria-live="polite">
        {announcement}
      </p>
    </div>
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
    // The browser would empty the search field by itself, and leave the filter as it is.
    event.preventDefault()
    if (isTyping && filter.value !== '') filter.value = ''
    else closeDetails()
  } else if (event.key === '/' && !isTyping && !event.ctrlKey && !event.metaKey) {
    event.preventDefault()
    focusFilter()
  }
})

function focusFilter(): void {
  const input = document.querySelector<HTMLInputElement>('input[type=search]')
  if (input === null) return
  input.focus()
  if (document.activeElement === input) return
  // A small window shows another view.
  showView('members', input)
  requestAnimationFrame(() => input.focus())
}

render(<Page />, document.body)
// A browser opens only six HTTP/1.1 connections to a server, for all its tabs together.
document.addEventListener('visibilitychange', () => feed.setPaused(document.hidden))
feed.setPaused(document.hidden)
feed.follow()

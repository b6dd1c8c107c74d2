/** The top of the page: whose view it is, and whether that is live. */
import { useSignal } from '@preact/signals'
import { failureOf } from '../page/failure.ts'
import type { ReadingState } from '../page/reading.ts'
import { canSignOut, feed, isFeedDown, signOut } from './feed.ts'
import { reasonOf } from './freshness.tsx'
import { hasBegunAnew, self } from './store.ts'
import { Ago, Name } from './texts.tsx'

const CONNECTIONS: Readonly<Record<ReadingState, string>> = {
  loading: 'connecting…',
  current: 'live',
  old: 'not live',
  failed: 'not live',
}

export function Header() {
  const signOutFailure = useSignal<string | undefined>(undefined)
  const onSignOut = () =>
    signOut().catch((error) => {
      signOutFailure.value = failureOf(error).message
    })
  return (
    <>
      <header>
        <h1>
          <Logo />
          <span>Folkmoot</span>
        </h1>
        {self.value !== '' && (
          <p class="viewer">
            as <Name text={self.value} /> sees it
          </p>
        )}
        <p class="connection" role="status" data-state={feed.state.value}>
          {CONNECTIONS[feed.state.value]}
        </p>
        {canSignOut.value && (
          <button type="button" onClick={onSignOut}>
            Sign out
          </button>
        )}
      </header>
      {isFeedDown.value && (
        <p class="card banner problem" role="alert">
          {reasonOf(feed)}. Trying again…
        </p>
      )}
      {signOutFailure.value !== undefined && (
        <p class="card banner problem" role="alert">
          You are still signed in. {signOutFailure.value}.
        </p>
      )}
      {hasBegunAnew.value && <NewView />}
    </>
  )
}

function NewView() {
  return (
    <p class="card banner">
      <span>
        This view began anew <Ago at={feed.value?.since ?? null} />: the serving process has restarted, or
        another one responds. Earlier events are not known.
      </span>
      <button
        type="button"
        class="link"
        onClick={() => {
          hasBegunAnew.value = false
        }}
      >
        Dismiss
      </button>
    </p>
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

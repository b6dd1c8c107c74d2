/** The top of the page: whose view it is, and whether that is live. */
import { useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { failureOf } from '../page/failure.ts'
import type { FeedStatus } from '../page/feed.ts'
import { signOut } from './session.ts'
import { feed, isFeedDown, origin } from './store.ts'
import { Ago, ProcessName } from './texts.tsx'
import { Troubles } from './troubles.tsx'

const CONNECTIONS: Readonly<Record<FeedStatus, string>> = {
  loading: 'connecting…',
  current: 'live',
  old: 'not live',
  failed: 'not live',
}

export function Header() {
  const signOutFailure = useSignal<string | undefined>(undefined)
  const status = feed.status.value
  useEffect(() => {
    // Its reason is outdated when the page is live again.
    if (status === 'current') signOutFailure.value = undefined
  }, [status, signOutFailure])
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
        {origin.value !== undefined && (
          <p class="viewer">
            as <ProcessName /> sees it
          </p>
        )}
        <Troubles />
        <p class="connection" role="status" data-state={status}>
          {CONNECTIONS[status]}
        </p>
        {origin.value?.hasToken && (
          <button type="button" onClick={onSignOut}>
            Sign out
          </button>
        )}
      </header>
      {isFeedDown.value && (
        <p class="card banner problem" role="alert">
          {feed.failure.value?.message ?? 'Waiting for the server'}. Trying again…
        </p>
      )}
      {signOutFailure.value !== undefined && (
        <p class="card banner problem" role="alert">
          You are still signed in. {signOutFailure.value}.
        </p>
      )}
      {feed.switchedAt.value !== undefined && <NewView at={feed.switchedAt.value} />}
    </>
  )
}

function NewView({ at }: { at: number }) {
  return (
    <p class="card banner">
      <span>
        This view began anew <Ago at={at} />: the serving process has restarted, or another one responds. It
        has only the events that this process has seen.
      </span>
      <button
        type="button"
        class="link"
        onClick={() => {
          feed.switchedAt.value = undefined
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

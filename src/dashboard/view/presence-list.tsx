/** The presences of the serving process. It shows nothing if there are none. */
import { useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { PresenceRecord } from '../records.ts'
import { feedState, loadPresences } from './feed.ts'
import { selected } from './store.ts'
import { MemberName, Name } from './texts.tsx'

const POLL_INTERVAL_MS = 2_000
const MAX_SHOWN = { presences: 200, members: 10, nameChars: 64 } as const

export function PresenceList() {
  const presences = useSignal<readonly PresenceRecord[]>([])
  const isOpen = feedState.value === 'open'
  useEffect(() => {
    let isPolling = isOpen
    const poll = async (): Promise<void> => {
      if (!isPolling) return
      if (!document.hidden)
        presences.value = (await loadPresences().catch(() => undefined)) ?? presences.value
      setTimeout(poll, POLL_INTERVAL_MS)
    }
    void poll()
    return () => {
      isPolling = false
    }
  }, [isOpen])
  const all = presences.value
  if (all.length === 0) return null
  const troubledFirst = [...all].sort(
    (a, b) => Math.sign(b.unreachable.length) - Math.sign(a.unreachable.length),
  )
  return (
    <section class="presences" aria-label="Presence">
      <table>
        <thead>
          <tr>
            <th scope="col">Presence</th>
            <th scope="col">Entries</th>
            <th scope="col">Unreachable members</th>
          </tr>
        </thead>
        <tbody>
          {troubledFirst.slice(0, MAX_SHOWN.presences).map(({ name, entries, unreachable }) => (
            <tr key={name}>
              <th scope="row">
                <Name text={name} limit={MAX_SHOWN.nameChars} />
              </th>
              <td>{entries.toLocaleString()}</td>
              <td>
                <Unreachable names={unreachable} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {all.length > MAX_SHOWN.presences && <p class="empty">and {all.length - MAX_SHOWN.presences} more</p>}
    </section>
  )
}

function Unreachable({ names }: { names: readonly string[] }) {
  if (names.length === 0) return <span class="faint">none</span>
  return (
    <>
      {names.slice(0, MAX_SHOWN.members).map((name) => (
        <button
          key={name}
          type="button"
          class="link"
          onClick={() => {
            selected.value = name
          }}
        >
          <MemberName name={name} />
        </button>
      ))}
      {names.length > MAX_SHOWN.members && `and ${names.length - MAX_SHOWN.members} more`}
    </>
  )
}

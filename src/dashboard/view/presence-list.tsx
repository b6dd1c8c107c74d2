/** The presences of the serving process. It shows nothing if there are none. */
import { adviceText } from '../page/advice.ts'
import { Piece } from './freshness.tsx'
import { presences } from './store.ts'
import { MemberLink, Name } from './texts.tsx'

const MAX_SHOWN = { presences: 200, members: 10 } as const

export function PresenceList() {
  const all = presences.value ?? []
  if (all.length === 0) return null
  const troubledFirst = [...all].sort(
    (a, b) => Math.sign(b.unreachable.length) - Math.sign(a.unreachable.length),
  )
  return (
    <Piece id="presences" subject="presences" label="Presence" class="counts">
      <table data-label="Presence">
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
                <Name text={name} />
              </th>
              <td data-label="Entries">{entries.toLocaleString()}</td>
              <td data-label="Unreachable">
                <Unreachable names={unreachable} />
              </td>
            </tr>
          ))}
        </tbody>
        {troubledFirst[0].unreachable.length > 0 && (
          <tfoot>
            <tr>
              <td class="problem" colSpan={3}>
                Unreachable members: {adviceText('Unreachable members')}
              </td>
            </tr>
          </tfoot>
        )}
      </table>
      {all.length > MAX_SHOWN.presences && <p class="empty">and {all.length - MAX_SHOWN.presences} more</p>}
    </Piece>
  )
}

function Unreachable({ names }: { names: readonly string[] }) {
  if (names.length === 0) return <span class="faint">none</span>
  return (
    <>
      {names.slice(0, MAX_SHOWN.members).map((name) => (
        <MemberLink key={name} name={name} />
      ))}
      {names.length > MAX_SHOWN.members && `and ${names.length - MAX_SHOWN.members} more`}
    </>
  )
}

/** The tables of the serving process. They scroll together, so those in trouble come first. */
import { JobList } from './job-list.tsx'
import { Load } from './load.tsx'
import { ObjectList } from './object-list.tsx'
import { PresenceList } from './presence-list.tsx'
import { troubles } from './troubles.tsx'

const PIECES = [
  ['jobs', JobList],
  ['objects', ObjectList],
  ['presences', PresenceList],
  ['load', Load],
] as const

export function ProcessCard() {
  const rankOf = (piece: string) => Number(!troubles.value.some(([id]) => id === piece))
  return (
    <div class="card process">
      {PIECES.toSorted(([a], [b]) => rankOf(a) - rankOf(b)).map(([id, Component]) => (
        <Component key={id} />
      ))}
    </div>
  )
}

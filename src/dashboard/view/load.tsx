/** A row with the load of the serving process over the last seconds. */
import { Piece } from './freshness.tsx'
import { load } from './store.ts'

export function Load() {
  const figures = load.value ?? []
  if (figures.length === 0) return null
  return (
    <Piece id="load" subject="load" label="Messaging" class="load">
      <dl>
        {figures.map(({ label, value, note, isAlarming }) => (
          <div key={label} data-alarming={isAlarming}>
            <dt>{label}</dt>
            <dd>
              <strong>{value}</strong> <span class="faint">{note}</span>
            </dd>
          </div>
        ))}
      </dl>
    </Piece>
  )
}

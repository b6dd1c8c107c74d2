/** A row with the load of the serving process over the last seconds. */
import { adviceText } from '../page/advice.ts'
import { Piece } from './freshness.tsx'
import { load } from './store.ts'

export function Load() {
  const figures = load.value ?? []
  if (figures.length === 0) return null
  return (
    <Piece id="load" subject="load" label="Messaging" class="load">
      <dl>
        {figures.map(({ label, value, note, trouble }) => (
          <div key={label} data-alarming={trouble !== null}>
            <dt>{label}</dt>
            <dd>
              <strong>{value}</strong> <span class="faint">{note}</span>
            </dd>
          </div>
        ))}
      </dl>
      {figures
        .flatMap(({ trouble }) => trouble ?? [])
        .map((trouble) => (
          <p key={trouble} class="problem">
            {trouble}. {adviceText(trouble)}
          </p>
        ))}
    </Piece>
  )
}

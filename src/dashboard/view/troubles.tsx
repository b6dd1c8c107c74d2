/** Names the tables that report trouble, since these can be out of sight. It shows nothing if there are none. */
import { computed } from '@preact/signals'
import { showPiece } from './navigation.ts'
import { jobs, kinds, load, presences } from './store.ts'

function countText<Item>(
  items: readonly Item[] | undefined,
  isInTrouble: (item: Item) => boolean,
  noun: string,
): string {
  const count = items?.filter(isInTrouble).length ?? 0
  return count === 0 ? '' : `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** The ID of each piece in trouble, and its text. */
export const troubles = computed(() =>
  [
    ['jobs', countText(jobs.value, ({ findings }) => findings.length > 0, 'job topic')],
    ['objects', countText(kinds.value, ({ trouble }) => trouble !== null, 'object kind')],
    ['presences', countText(presences.value, ({ unreachable }) => unreachable.length > 0, 'presence')],
    ['load', load.value?.some(({ trouble }) => trouble !== null) ? 'overload' : ''],
  ].filter(([, text]) => text !== ''),
)

export function Troubles() {
  if (troubles.value.length === 0) return null
  return (
    <p class="troubles">
      Check
      {troubles.value.map(([id, text]) => (
        <button type="button" key={id} onClick={() => showPiece(id)}>
          {text}
        </button>
      ))}
    </p>
  )
}

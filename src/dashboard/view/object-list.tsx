/** The kinds of objects of the serving process, with their counts. It shows nothing if there are none. */
import type { KindRecord } from '../records.ts'
import { OptionalPiece } from './freshness.tsx'
import { Poll } from './poll.ts'
import { Name } from './texts.tsx'

const MAX_SHOWN = { kinds: 200, nameChars: 64 } as const

const COUNTS = [
  ['holders', 'Holders'],
  ['open', 'Open'],
  ['kept', 'Kept'],
  ['waiting', 'Waiting'],
  ['hung', 'Hung'],
  ['unsaved', 'Unsaved'],
] as const
type Count = (typeof COUNTS)[number][0]

const objects = new Poll<{ kinds: readonly KindRecord[] }>('/v1/objects')

export function ObjectList() {
  const all = objects.value?.kinds ?? []
  return (
    <OptionalPiece of={objects} subject="objects" label="Objects" class="counts" isEmpty={all.length === 0}>
      <table data-label="Objects">
        <thead>
          <tr>
            <th scope="col">Objects</th>
            {COUNTS.map(([count, label]) => (
              <th key={count} scope="col">
                {label}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {all.slice(0, MAX_SHOWN.kinds).map((kind) => (
            <tr key={kind.name}>
              <th scope="row">
                <Name text={kind.name} limit={MAX_SHOWN.nameChars} />
              </th>
              {COUNTS.map(([count, label]) => (
                <td key={count} data-label={label} data-alarming={isAlarming(kind, count)}>
                  {kind.isHolder || count === 'holders' ? kind[count].toLocaleString() : '–'}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {all.length > MAX_SHOWN.kinds && <p class="empty">and {all.length - MAX_SHOWN.kinds} more</p>}
    </OptionalPiece>
  )
}

function isAlarming(kind: KindRecord, count: Count): boolean {
  if (count === 'holders') return kind.holders === 0
  return (count === 'hung' || count === 'unsaved') && kind[count] > 0
}

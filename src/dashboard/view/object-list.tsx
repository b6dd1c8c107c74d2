/** The kinds of objects of the serving process, with their counts. It shows nothing if there are none. */
import type { KindRecord } from '../records.ts'
import { Piece } from './freshness.tsx'
import { kinds } from './store.ts'
import { Name, ProcessName } from './texts.tsx'

const MAX_SHOWN = { kinds: 200, reasonChars: 400 } as const

const COUNTS = [
  ['holders', 'Holders'],
  ['open', 'Open'],
  ['kept', 'Kept'],
  ['waiting', 'Waiting'],
  ['hung', 'Hung'],
  ['unsaved', 'Unsaved'],
  ['failedWrites', 'Failed write attempts'],
  ['overdueAlarms', 'Overdue alarms'],
] as const
type Count = (typeof COUNTS)[number][0]

const ALARMING_COUNTS: readonly Count[] = ['hung', 'unsaved', 'failedWrites', 'overdueAlarms']

export function ObjectList() {
  const all = kinds.value ?? []
  if (all.length === 0) return null
  const troubledFirst = all.toSorted((a, b) => Number(b.trouble !== null) - Number(a.trouble !== null))
  return (
    <Piece id="objects" subject="objects" label="Objects" class="counts">
      <table>
        <caption>
          Objects in <ProcessName /> only. Each other holder has its own counts.
        </caption>
        <thead>
          <tr>
            <th scope="col">Kind</th>
            {COUNTS.map(([count, label]) => (
              <th key={count} scope="col">
                {label}
              </th>
            ))}
          </tr>
        </thead>
        {troubledFirst.slice(0, MAX_SHOWN.kinds).map((kind) => (
          <KindRows key={kind.name} kind={kind} />
        ))}
      </table>
      {all.length > MAX_SHOWN.kinds && <p class="empty">and {all.length - MAX_SHOWN.kinds} more</p>}
    </Piece>
  )
}

function KindRows({ kind }: { kind: KindRecord }) {
  return (
    <tbody>
      <tr>
        <th scope="row">
          <Name text={kind.name} />
        </th>
        {COUNTS.map(([count, label]) => (
          <td key={count} data-label={label} data-alarming={isAlarming(kind, count)}>
            {countText(kind, count)}
          </td>
        ))}
      </tr>
      {kind.trouble !== null && (
        <tr>
          <td class="problem" colSpan={COUNTS.length + 1}>
            <Name text={kind.trouble} limit={MAX_SHOWN.reasonChars} />
          </td>
        </tr>
      )}
    </tbody>
  )
}

function countText(kind: KindRecord, count: Count): string {
  if (count === 'holders' && isStarting(kind)) return 'not known yet'
  return kind.isHolder || count === 'holders' || kind[count] > 0 ? kind[count].toLocaleString() : '–'
}

/** Once the holders are known, their absence is a trouble. */
function isStarting({ holders, trouble }: KindRecord): boolean {
  return holders === 0 && trouble === null
}

function isAlarming(kind: KindRecord, count: Count): boolean {
  return count === 'holders'
    ? kind.holders === 0 && !isStarting(kind)
    : ALARMING_COUNTS.includes(count) && kind[count] > 0
}

// biome-ignore-all lint/a11y/useSemanticElements: rows of a <table> cannot be placed by hand, and lose their roles when they are
// biome-ignore-all lint/a11y/useFocusableInteractive: the keyboard goes from row to row
/**
 * The members as a virtualized table: only the visible rows are rendered, so 5,000 cost no more
 * than 50.
 */
import { useSignal } from '@preact/signals'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { rttText } from '../page/durations.ts'
import { CONDITIONS, type Column, type Row } from '../page/member-table.ts'
import { NameCell, namesWidth } from './name-cell.tsx'
import { PresenceList } from './presence-list.tsx'
import {
  condition,
  counts,
  filter,
  isNarrow,
  isReversed,
  rows,
  selected,
  sortBy,
  sortedBy,
  table,
} from './store.ts'
import { Ago, addressText, Name, StatusIcon } from './texts.tsx'

const ROW_HEIGHT = { wide: 36, narrow: 60 }
/** Rows above and below those in sight, so that scrolling shows no gaps. */
const OVERSCAN_ROWS = 8

const COLUMNS: readonly [Column | undefined, string][] = [
  ['name', 'Member'],
  ['condition', 'Status'],
  ['rtt', 'Round trip'],
  ['change', 'Last change'],
  [undefined, 'Tags'],
  [undefined, 'Address'],
]

export function MemberList() {
  return (
    <section class="card members" aria-labelledby="members-title">
      <h2 id="members-title" class="unseen">
        Members
      </h2>
      <div class="tools">
        <input
          type="search"
          aria-label="Filter members"
          placeholder="Filter by name, address, tag …"
          autocomplete="off"
          spellcheck={false}
          value={filter}
          onInput={({ currentTarget }) => {
            filter.value = currentTarget.value
          }}
        />
        <Conditions />
      </div>
      <Table />
      <PresenceList />
    </section>
  )
}

/** How many members are in each condition. Each count shows these alone. */
function Conditions() {
  return (
    <fieldset class="conditions">
      <legend class="unseen">Show only</legend>
      {CONDITIONS.filter((one) => counts.value[one] > 0 || condition.value === one || one === 'alive').map(
        (one) => (
          <button
            type="button"
            key={one}
            aria-pressed={condition.value === one}
            onClick={() => {
              condition.value = condition.value === one ? undefined : one
            }}
          >
            <StatusIcon condition={one} /> {counts.value[one].toLocaleString('en')} {one}
          </button>
        ),
      )}
    </fieldset>
  )
}

function Table() {
  const body = useRef<HTMLDivElement>(null)
  const scrolled = useSignal(0)
  const height = useSignal(800)
  /**
   * The focused row. It stays rendered when it is scrolled out of view, or the keyboard focus would
   * be lost.
   */
  const active = useSignal<string | undefined>(undefined)
  const isMoved = useRef(false)
  const all = rows.value
  const rowHeight = isNarrow.value ? ROW_HEIGHT.narrow : ROW_HEIGHT.wide
  const activeIndex = Math.max(
    all.findIndex(({ member }) => member.name === active.value),
    0,
  )

  useLayoutEffect(() => {
    const element = body.current
    if (element === null) return
    const observer = new ResizeObserver(() => {
      height.value = element.clientHeight
    })
    observer.observe(element)
    return () => observer.disconnect()
  }, [height])

  useLayoutEffect(() => {
    if (!isMoved.current) return
    isMoved.current = false
    body.current?.querySelector<HTMLElement>('[tabindex="0"]')?.focus({ preventScroll: true })
  })

  const moveTo = (index: number) => {
    const target = Math.min(Math.max(index, 0), all.length - 1)
    const element = body.current
    if (element === null || target < 0) return
    const [top, bottom] = [target * rowHeight, (target + 1) * rowHeight]
    if (top < element.scrollTop) element.scrollTop = top
    else if (bottom > element.scrollTop + height.value) element.scrollTop = bottom - height.value
    scrolled.value = element.scrollTop
    active.value = all[target].member.name
    isMoved.current = true
  }

  const press = (event: KeyboardEvent) => {
    const page = Math.max(Math.floor(height.value / rowHeight) - 1, 1)
    const targets: Record<string, number> = {
      ArrowDown: activeIndex + 1,
      ArrowUp: activeIndex - 1,
      PageDown: activeIndex + page,
      PageUp: activeIndex - page,
      Home: 0,
      End: all.length - 1,
    }
    if (event.key in targets) moveTo(targets[event.key])
    else if (event.key === 'Enter' || event.key === ' ') selected.value = all[activeIndex]?.member.name
    else return
    event.preventDefault()
  }

  const first = Math.max(Math.floor(scrolled.value / rowHeight) - OVERSCAN_ROWS, 0)
  const last = Math.min(Math.ceil((scrolled.value + height.value) / rowHeight) + OVERSCAN_ROWS, all.length)
  const shown = Array.from({ length: Math.max(last - first, 0) }, (_, i) => first + i)
  if (all.length > 0 && activeIndex < first) shown.unshift(activeIndex)
  else if (activeIndex >= last && activeIndex < all.length) shown.push(activeIndex)

  return (
    <div
      class="table"
      role="grid"
      aria-label="Members"
      aria-rowcount={all.length + 1}
      aria-colcount={COLUMNS.length}
      style={{ '--names-width': `${namesWidth.value}px` }}
    >
      <div role="rowgroup">
        <div class="row head" role="row" aria-rowindex={1}>
          {COLUMNS.map(([column, label]) => (
            <ColumnHeader key={label} column={column} label={label} />
          ))}
        </div>
      </div>
      <div
        ref={body}
        class="body"
        role="rowgroup"
        onKeyDown={press}
        onScroll={({ currentTarget }) => {
          scrolled.value = currentTarget.scrollTop
        }}
      >
        <div role="presentation" style={{ height: `${all.length * rowHeight}px` }}>
          {shown.map((index) => (
            <MemberRow
              key={all[index].member.name}
              row={all[index]}
              index={index}
              top={index * rowHeight}
              isActive={index === activeIndex}
              open={() => {
                active.value = all[index].member.name
                selected.value = all[index].member.name
              }}
            />
          ))}
        </div>
        {all.length === 0 && table.size > 0 && <p class="empty">No member matches.</p>}
      </div>
    </div>
  )
}

function ColumnHeader({ column, label }: { column: Column | undefined; label: string }) {
  if (column === undefined) return <div role="columnheader">{label}</div>
  const order = isReversed.value ? 'descending' : 'ascending'
  return (
    <div role="columnheader" aria-sort={sortedBy.value === column ? order : 'none'}>
      <button type="button" onClick={() => sortBy(column)}>
        {label}
      </button>
    </div>
  )
}

interface MemberRowProps {
  row: Row
  index: number
  top: number
  isActive: boolean
  open: () => void
}

function MemberRow({ row, index, top, isActive, open }: MemberRowProps) {
  const { member, path } = row
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the table takes the keys of all its rows
    <div
      class="row"
      role="row"
      aria-rowindex={index + 2}
      aria-selected={selected.value === member.name}
      tabIndex={isActive ? 0 : -1}
      data-condition={row.condition}
      style={{ top: `${top}px` }}
      onClick={open}
    >
      <NameCell row={row} />
      <div role="gridcell" class="condition" data-condition={row.condition}>
        <StatusIcon condition={row.condition} /> <span>{row.condition}</span>
      </div>
      <div role="gridcell" class="rtt">
        {path?.rtt == null ? <span class="faint">–</span> : rttText(path.rtt)}
      </div>
      <div role="gridcell" class="change">
        <Ago at={member.changedAt} />
      </div>
      <div role="gridcell" class="tags">
        {Object.entries(member.tags).map(([tag, value]) => (
          <span key={tag}>
            <Name text={tag} />=<Name text={value} />
          </span>
        ))}
      </div>
      <div role="gridcell" class="address" title={addressText(member)}>
        {addressText(member)}
      </div>
    </div>
  )
}

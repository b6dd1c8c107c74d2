// biome-ignore-all lint/a11y/useSemanticElements: the cell belongs to a grid that is not a <table>
// biome-ignore-all lint/a11y/useFocusableInteractive: the keyboard goes from row to row
/** The name of a member in the table, shortened to the width of its column. */
import { computed, useSignal } from '@preact/signals'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { Row } from '../page/member-table.ts'
import { names, self } from './store.ts'
import { MemberName } from './texts.tsx'

const SELF_SUFFIX = ' (here)'
/** In a narrower column, a long name has priority over the suffix. */
const MIN_SUFFIX_COLUMN_EM = 13
const RULER_FONT_PX = 14
/** The font of `.row .member` in the style sheet. Widths are in em, since the user decides its size. */
const FONT = `500 ${RULER_FONT_PX}px system-ui, sans-serif`

const ruler = document.createElement('canvas').getContext('2d')
if (ruler !== null) ruler.font = FONT

function widthOf(text: string): number {
  // In the table, all digits have the same width. A canvas has no such setting.
  return Math.ceil(ruler?.measureText(text.replace(/\d/g, '0')).width ?? 0) / RULER_FONT_PX
}

/** The width of the column is measured with this many of the longest names. */
const MAX_MEASURED_NAMES = 50

/** The width in which names need no shortening. */
export const namesWidthEm = computed(() => {
  const longest = names.value.toSorted((a, b) => b.length - a.length).slice(0, MAX_MEASURED_NAMES)
  return Math.max(widthOf(self.value + SELF_SUFFIX), ...longest.map(widthOf))
})

export function NameCell({ row: { member, condition } }: { row: Row }) {
  const cell = useRef<HTMLDivElement>(null)
  const width = useSignal(Number.POSITIVE_INFINITY)
  useLayoutEffect(() => {
    if (cell.current === null) return
    const observer = new ResizeObserver(([{ contentRect, target }]) => {
      width.value = contentRect.width / Number.parseFloat(getComputedStyle(target).fontSize)
    })
    observer.observe(cell.current)
    return () => observer.disconnect()
  }, [width])
  const hasSuffix =
    member.name === self.value &&
    width.value >= Math.min(widthOf(member.name + SELF_SUFFIX), MIN_SUFFIX_COLUMN_EM)
  const fits = (text: string) => widthOf(hasSuffix ? text + SELF_SUFFIX : text) <= width.value
  return (
    <div ref={cell} role="gridcell" class="member" data-condition={condition}>
      <MemberName name={member.name} fits={fits} />
      {hasSuffix && <span class="faint">{SELF_SUFFIX}</span>}
    </div>
  )
}

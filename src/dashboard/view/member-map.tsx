/**
 * The members around the one that serves the page, by round trip. It is drawn on a canvas, which
 * takes thousands of members in one frame. Everything on it is also in the table: there it can be
 * read by keyboard and by screen readers.
 */
import { computed, effect, useSignal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { printable } from '../../util/printable.ts'
import { rttText } from '../page/durations.ts'
import { edgePoint, type Point } from '../page/map-layout.ts'
import type { Row } from '../page/member-table.ts'
import { CONDITIONS } from '../page-state.ts'
import { Freshness } from './freshness.tsx'
import { drawMap, type Spot } from './map-drawing.ts'
import { openDetails, selected } from './navigation.ts'
import { counts, feed, layout, paths, rows, self, shortNames, table } from './store.ts'
import { Name, StatusIcon } from './texts.tsx'

const HIT_RADIUS_PX = 18
/** Changes of this time are drawn together, in milliseconds. */
const REDRAW_DELAY_MS = 100

export function MemberMap() {
  const canvas = useRef<HTMLCanvasElement>(null)
  const pointed = useSignal<Spot | undefined>(undefined)
  const spots = useRef<readonly Spot[]>([])

  useEffect(() => {
    const element = canvas.current
    if (element === null) return
    let waiting = 0
    const draw = () => {
      waiting = 0
      spots.current = drawMap(element, {
        spots: spotsOf(rows.peek()),
        rings: layout.peek().rings,
        selected: selected.peek(),
        self: self.peek(),
        shortNames: shortNames.peek(),
      })
    }
    const redraw = () => {
      if (waiting === 0) waiting = setTimeout(() => requestAnimationFrame(draw), REDRAW_DELAY_MS)
    }
    const observer = new ResizeObserver(redraw)
    observer.observe(element)
    const theme = matchMedia('(prefers-color-scheme: dark)')
    theme.addEventListener('change', redraw)
    const stop = effect(() => {
      rows.value
      layout.value
      selected.value
      feed.status.value
      redraw()
    })
    return () => {
      stop()
      theme.removeEventListener('change', redraw)
      observer.disconnect()
      clearTimeout(waiting)
    }
  }, [])

  const nearest = ({ offsetX, offsetY }: MouseEvent): Spot | undefined => {
    let found: Spot | undefined
    let min = HIT_RADIUS_PX
    for (const spot of spots.current) {
      const distance = Math.hypot(spot.x - offsetX, spot.y - offsetY)
      if (distance < min) [found, min] = [spot, distance]
    }
    return found
  }

  return (
    <section class="card map" aria-labelledby="map-title" data-state={feed.status.value}>
      <h2 id="map-title">Round trips from here</h2>
      <Freshness subject="map" />
      {paths.value === null && <p class="freshness">The member does not report round trips at the moment.</p>}
      <div class="plot">
        <canvas
          ref={canvas}
          role="img"
          tabIndex={-1}
          aria-label={summary}
          onMouseMove={(event) => {
            pointed.value = nearest(event)
          }}
          onMouseLeave={() => {
            pointed.value = undefined
          }}
          onClick={(event) => {
            const spot = nearest(event)
            if (spot !== undefined) openDetails(spot.row.member.name, event.currentTarget)
          }}
        />
        {pointed.value !== undefined && <Tip spot={pointed.value} />}
      </div>
      <Legend />
    </section>
  )
}

function Tip({ spot: { row, x, y } }: { spot: Spot }) {
  return (
    <p class="tip" style={{ left: `${x}px`, top: `${y}px` }} aria-hidden="true">
      <Name text={row.member.name} />
      <br />
      {row.condition}
      {row.path?.rtt != null && `, ${rttText(row.path.rtt)}`}
    </p>
  )
}

function Legend() {
  const present = CONDITIONS.filter((condition) => counts.value[condition] > 0)
  return (
    <ul class="legend" aria-hidden="true">
      {present.map((condition) => (
        <li key={condition}>
          <StatusIcon condition={condition} /> {condition}
        </li>
      ))}
    </ul>
  )
}

/** Members that the filter hides stay on the map, but faint. */
function spotsOf(chosen: readonly Row[]): { row: Row; point: Point; isChosen: boolean }[] {
  const names =
    chosen.length === table.peek().size ? undefined : new Set(chosen.map(({ member }) => member.name))
  const { points } = layout.peek()
  return Array.from(table.peek().all(), (row) => {
    const { name } = row.member
    return { row, point: points.get(name) ?? edgePoint(name), isChosen: names?.has(name) ?? true }
  })
}

/** The map in words. */
const summary = computed(() => {
  let [near, far]: (Row | undefined)[] = []
  for (const row of table.value.all()) {
    const rtt = row.path?.rtt ?? undefined
    if (rtt === undefined) continue
    if (rtt < (near?.path?.rtt ?? Number.POSITIVE_INFINITY)) near = row
    if (rtt > (far?.path?.rtt ?? 0)) far = row
  }
  if (near === undefined || far === undefined) return 'Map of round trips. None is known yet.'
  const text = ({ member, path }: Row) => `${printable(member.name)} with ${rttText(path?.rtt ?? 0)}`
  return `Map of round trips. The nearest member is ${text(near)}, the farthest ${text(far)}. All are in the table.`
})

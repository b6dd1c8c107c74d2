/** Draws the map on its canvas. */

import { EDGE_RADIUS, type Point, type Ring } from '../page/map-layout.ts'
import type { Row } from '../page/member-table.ts'
import { type Box, boxAround, overlaps, placeRingLabel } from '../page/ring-labels.ts'
import type { ShortNames } from '../page/short-names.ts'
import { CONDITIONS, type Condition } from '../page-state.ts'

interface Drawing {
  readonly spots: readonly { row: Row; point: Point; isChosen: boolean }[]
  readonly rings: readonly Ring[]
  readonly selected: string | undefined
  readonly self: string
  readonly shortNames: ShortNames
}

/** A member's position on the canvas, in pixels. */
export interface Spot {
  readonly row: Row
  readonly x: number
  readonly y: number
}

/** With more members than this, only those in trouble are labelled. */
const MAX_LABELS = 40
const MAX_TROUBLED_LABELS = 16
const MAX_LABEL_CHARS = 24
/** More detours than this would cover the map. Their members keep their icon. */
const MAX_DETOURS = 30
const FONT = '12px system-ui, sans-serif'
const LABEL_HEIGHT_PX = 14
const MARGIN_PX = 4

export function drawMap(
  canvas: HTMLCanvasElement,
  { spots, rings, selected, self, shortNames }: Drawing,
): readonly Spot[] {
  const context = canvas.getContext('2d')
  const { clientWidth: width, clientHeight: height } = canvas
  if (context === null || Math.min(width, height) <= 2 * MARGIN_PX) return []
  const density = devicePixelRatio
  canvas.width = Math.round(width * density)
  canvas.height = Math.round(height * density)
  context.scale(density, density)
  context.font = FONT
  const colors = colorsOf(canvas)
  const [middle, radius] = [{ x: width / 2, y: height / 2 }, Math.min(width, height) / 2 - MARGIN_PX]
  const isComplete = spots.every(({ row }) => row.path?.rtt != null || row.member.name === self)
  const circles = isComplete ? rings : [...rings, { radius: EDGE_RADIUS, rtt: undefined }]
  drawRings(context, circles, middle, radius, colors)

  // The most urgent last, so that nothing covers them.
  const drawn = CONDITIONS.toReversed().flatMap((condition) =>
    spots.filter(({ row }) => row.condition === condition),
  )
  const size = spots.length > 1_000 ? 1.5 : spots.length > 200 ? 3 : 4.5
  const hasDetours = drawn.filter(({ row }) => row.condition === 'half-open').length <= MAX_DETOURS
  const visible = drawn.map(({ row, point }) => ({
    row,
    x: middle.x + point.x * radius,
    y: middle.y + point.y * radius,
  }))
  const icons = visible.map((spot) => boxAround(spot, 2 * size + 4, 2 * size + 4))
  const taken = drawRingNames(context, circles, middle, radius, icons, colors)
  for (const [i, { row, isChosen }] of drawn.entries()) {
    const spot = visible[i]
    // Many members lie on each other, and the colour shows how many.
    const strength = row.condition === 'alive' && spots.length > 500 ? 0.5 : 1
    context.globalAlpha = isChosen ? strength : strength * 0.15
    if (row.condition === 'half-open' && hasDetours) drawDetour(context, middle, spot, colors['half-open'])
    drawIcon(context, row.condition, spot, size, colors)
  }
  context.globalAlpha = 1
  const marked = visible.find(({ row }) => row.member.name === selected)
  if (marked !== undefined) drawDot(context, marked, size, colors.text)
  drawNames(
    context,
    visible.filter((_, i) => drawn[i].isChosen).toReversed(),
    { selected, self, shortNames, width, taken, icons },
    colors,
  )
  return visible
}

type Colors = Readonly<Record<Condition | 'text' | 'faint' | 'line' | 'card', string>>

function colorsOf(canvas: HTMLCanvasElement): Colors {
  const style = getComputedStyle(canvas)
  const color = (name: string) => style.getPropertyValue(`--${name}`)
  return {
    failed: color('failed'),
    suspect: color('suspect'),
    'half-open': color('half-open'),
    stalled: color('stalled'),
    leaving: color('leaving'),
    draining: color('draining'),
    starting: color('starting'),
    alive: color('alive'),
    left: color('left'),
    text: color('text'),
    faint: color('faint'),
    line: color('line'),
    card: color('card'),
  }
}

/** Members stand on the circle without a round trip if none is known of them. */
type Circle = Pick<Ring, 'radius'> & { readonly rtt: number | undefined }

function drawRings(
  context: CanvasRenderingContext2D,
  circles: readonly Circle[],
  { x, y }: Point,
  radius: number,
  colors: Colors,
): void {
  context.lineWidth = 1
  context.strokeStyle = colors.line
  for (const circle of circles) {
    context.setLineDash(circle.rtt === undefined ? [2, 6] : [])
    context.beginPath()
    context.arc(x, y, circle.radius * radius, 0, 2 * Math.PI)
    context.stroke()
  }
  context.setLineDash([])
}

/** They avoid the icons of the members. On a full map they lie below them. */
function drawRingNames(
  context: CanvasRenderingContext2D,
  circles: readonly Circle[],
  middle: Point,
  radius: number,
  icons: readonly Box[],
  colors: Colors,
): Box[] {
  context.textAlign = 'left'
  context.textBaseline = 'middle'
  context.lineWidth = 4
  context.strokeStyle = colors.card
  context.fillStyle = colors.faint
  const labels: Box[] = []
  for (const circle of circles) {
    const text = circle.rtt === undefined ? 'not measured' : `${circle.rtt} ms`
    const size = { width: context.measureText(text).width, height: LABEL_HEIGHT_PX }
    const box = placeRingLabel(middle, circle.radius * radius, size, [...icons, ...labels])
    context.strokeText(text, box.left, box.top + LABEL_HEIGHT_PX / 2)
    context.fillText(text, box.left, box.top + LABEL_HEIGHT_PX / 2)
    labels.push(box)
  }
  return labels
}

/** Draws the path to a member that responds only indirectly. */
function drawDetour(context: CanvasRenderingContext2D, from: Point, to: Point, color: string): void {
  context.strokeStyle = color
  context.lineWidth = 1.5
  context.setLineDash([4, 4])
  context.beginPath()
  context.moveTo(from.x, from.y)
  context.lineTo(to.x, to.y)
  context.stroke()
  context.setLineDash([])
}

/** The same shapes as in the table. */
function drawIcon(
  context: CanvasRenderingContext2D,
  condition: Condition,
  { x, y }: Point,
  size: number,
  colors: Colors,
): void {
  context.fillStyle = colors[condition]
  context.strokeStyle = colors[condition]
  context.beginPath()
  if (condition === 'failed') {
    const arm = Math.max(size, 4)
    context.lineWidth = 2.5
    context.moveTo(x - arm, y - arm)
    context.lineTo(x + arm, y + arm)
    context.moveTo(x + arm, y - arm)
    context.lineTo(x - arm, y + arm)
    context.stroke()
  } else if (condition === 'suspect') {
    const arm = Math.max(size, 4) + 1
    context.moveTo(x, y - arm)
    context.lineTo(x + arm, y + arm * 0.8)
    context.lineTo(x - arm, y + arm * 0.8)
    context.fill()
  } else if (condition === 'half-open') {
    const arm = Math.max(size, 4)
    context.arc(x, y, arm, Math.PI / 2, (3 * Math.PI) / 2)
    context.fill()
    context.beginPath()
    context.lineWidth = 1.5
    context.arc(x, y, arm, 0, 2 * Math.PI)
    context.stroke()
  } else if (condition === 'starting' || condition === 'draining') {
    const arm = condition === 'starting' ? -size : size
    context.lineWidth = 2
    context.moveTo(x, y - arm)
    context.lineTo(x, y + arm)
    context.moveTo(x - arm, y)
    context.lineTo(x, y + arm)
    context.lineTo(x + arm, y)
    context.stroke()
  } else if (condition === 'stalled') {
    for (const left of [x - 4, x + 1]) context.fillRect(left, y - 4, 3, 8)
  } else if (condition === 'alive' && size < 3) {
    // Thousands of circles take a tenth of a second. At this size they look like squares.
    context.fillRect(x - size, y - size, 2 * size, 2 * size)
  } else {
    context.arc(x, y, size, 0, 2 * Math.PI)
    if (condition === 'alive') return context.fill()
    context.lineWidth = 1.5
    context.stroke()
  }
}

function drawDot(context: CanvasRenderingContext2D, { x, y }: Point, size: number, color: string): void {
  context.strokeStyle = color
  context.lineWidth = 2
  context.beginPath()
  context.arc(x, y, size + 6, 0, 2 * Math.PI)
  context.stroke()
}

/**
 * Writes names where they cover no other text. Only an important name may cover an icon. The most
 * urgent members come first in `spots`.
 */
function drawNames(
  context: CanvasRenderingContext2D,
  spots: readonly Spot[],
  {
    selected,
    self,
    shortNames,
    width,
    taken,
    icons,
  }: Omit<Drawing, 'spots' | 'rings'> & { width: number; taken: Box[]; icons: readonly Box[] },
  colors: Colors,
): void {
  const isCrowded = spots.length > MAX_LABELS
  const troubled = spots.filter(({ row }) => ['failed', 'suspect', 'half-open'].includes(row.condition))
  const named = isCrowded ? troubled.slice(0, MAX_TROUBLED_LABELS) : spots
  const special = spots.filter(({ row }) => row.member.name === selected || row.member.name === self)
  context.textAlign = 'left'
  context.lineWidth = 3
  context.strokeStyle = colors.card
  context.fillStyle = colors.text
  for (const spot of new Set([...special, ...named])) {
    const { row, x, y } = spot
    const room = Math.max(x, width - x) - 9
    const fits = (label: string) => label.length <= MAX_LABEL_CHARS && context.measureText(label).width < room
    const text = shortNames.shorten(row.member.name, fits)
    const extent = context.measureText(text).width
    const places = [x + 9, x - 9 - extent]
      .map((left) => boxAround({ x: left + extent / 2, y }, extent, LABEL_HEIGHT_PX))
      .filter((box) => box.left >= 0 && box.right < width && !taken.some((other) => overlaps(box, other)))
    const isImportant = special.includes(spot) || troubled.includes(spot)
    const free = places.find((box) => !icons.some((icon) => overlaps(box, icon)))
    const box = free ?? (isImportant ? places.at(0) : undefined)
    if (box === undefined) continue
    taken.push(box)
    context.strokeText(text, box.left, y)
    context.fillText(text, box.left, y)
  }
}

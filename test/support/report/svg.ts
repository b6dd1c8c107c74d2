/**
 * Plots as SVG: lines with their spread, on linear or logarithmic axes. They contain no scripts and
 * no fonts, and their colours are visible on light and dark pages.
 */
import type { Axis, Plot, Point, Spread } from './report.ts'
import { formatNumber } from './statistics.ts'

const WIDTH = 720
const HEIGHT = 400
const LEFT = 78
const RIGHT = 20
const TOP = 62
const BOTTOM = 52
const COLOURS = ['#0072b2', '#d55e00', '#009e73', '#cc79a7', '#8a6d00', '#56b4e9']
const MAX_TICKS = 6
/** With more measured values than this, the horizontal axis has round numbers instead. */
const MAX_MEASURED_TICKS = 12
const LETTER_WIDTH = 7

interface Scale {
  position(value: number): number
  ticks: number[]
}

/** The plot as a whole SVG document. */
export function svg(plot: Plot): string {
  const points = plot.series.flatMap((series) => series.points)
  const xs = points.map((point) => point.x)
  const x = plot.hasSteps ? scale(xs, plot.x, LEFT, WIDTH - RIGHT) : horizontalScale(xs, plot.x)
  const y = scale(
    points.flatMap((point) => [lowOf(point), highOf(point)]),
    plot.y,
    HEIGHT - BOTTOM,
    TOP,
  )
  const head = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" width="${WIDTH}" height="${HEIGHT}" font-family="system-ui, sans-serif" font-size="12" role="img"><title>${escaped(plot.title)}</title><rect width="100%" height="100%" fill="#fff"/>`
  const title = text(LEFT, 22, plot.title, 'font-size="15" font-weight="600"')
  const draw = plot.hasSteps ? stairs : line
  const drawn = plot.series.map((series, i) => draw(series.points, x, y, COLOURS[i % COLOURS.length]))
  const marks = (plot.marks ?? []).map((one) => mark(round(x.position(one.x)), one.label))
  return [head, title, legend(plot), grid(x, y, plot), ...drawn, ...marks, '</svg>', ''].join('\n')
}

function lowOf({ y }: Point): number {
  return typeof y === 'number' ? y : y.low
}

function highOf({ y }: Point): number {
  return typeof y === 'number' ? y : y.high
}

function middleOf({ y }: Point): number {
  return typeof y === 'number' ? y : y.median
}

function scale(values: number[], axis: Axis, from: number, to: number): Scale {
  const known = values.filter((value) => Number.isFinite(value) && (axis.scale === 'linear' || value > 0))
  const most = Math.max(...known, axis.scale === 'log' ? 1e-9 : 0)
  const { ticks, measure } = {
    linear: () => ({ ticks: steps(most), measure: (value: number) => value }),
    log: () => ({ ticks: decades(Math.min(...known, most), most), measure: Math.log10 }),
    'log-from-zero': () => ({ ticks: [0, ...decades(1, most)], measure: Math.log1p }),
  }[axis.scale]()
  const [first, last] = [measure(ticks[0]), measure(ticks[ticks.length - 1])]
  const position = (value: number) =>
    from + ((measure(Math.max(value, ticks[0])) - first) / (last - first || 1)) * (to - from)
  return { position, ticks }
}

/** Its ticks are the measured values, such as the sizes of clusters, as far as their labels have room. */
function horizontalScale(values: number[], axis: Axis): Scale {
  const { position, ticks: roundTicks } = scale(values, axis, LEFT, WIDTH - RIGHT)
  const measured = [...new Set(values)].filter(Number.isFinite).sort((a, b) => a - b)
  if (measured.length > MAX_MEASURED_TICKS) return { position, ticks: roundTicks }
  const ticks: number[] = []
  let freeFrom = 0
  for (const value of measured) {
    const halfWidth = ((formatNumber(value).length + 0.5) * LETTER_WIDTH) / 2
    if (position(value) - halfWidth < freeFrom) continue
    ticks.push(value)
    freeFrom = position(value) + halfWidth
  }
  return { position, ticks }
}

/** Ticks from zero to the highest value, in steps of 1, 2 or 5 times a power of ten. */
function steps(most: number): number[] {
  const rough = (most || 1) / MAX_TICKS
  const power = 10 ** Math.floor(Math.log10(rough))
  const step = [1, 2, 5, 10].map((times) => times * power).find((size) => size >= rough) ?? rough
  return Array.from({ length: Math.ceil(most / step) + 1 }, (_, i) => i * step)
}

function decades(least: number, most: number): number[] {
  const first = Math.floor(Math.log10(least))
  const last = Math.max(first + 1, Math.ceil(Math.log10(most)))
  return Array.from({ length: last - first + 1 }, (_, i) => 10 ** (first + i))
}

function grid(x: Scale, y: Scale, plot: Plot): string {
  const bottom = HEIGHT - BOTTOM
  const rows = y.ticks.map((tick) => {
    const at = round(y.position(tick))
    return `<path d="M${LEFT} ${at}H${WIDTH - RIGHT}" stroke="#ddd"/>${text(LEFT - 8, at + 4, formatNumber(tick), 'text-anchor="end" fill="#444"')}`
  })
  const columns = x.ticks.map((tick) => {
    const at = round(x.position(tick))
    return `<path d="M${at} ${TOP}V${bottom}" stroke="#eee"/>${text(at, bottom + 18, formatNumber(tick), 'text-anchor="middle" fill="#444"')}`
  })
  const middle = (TOP + bottom) / 2
  return [
    ...rows,
    ...columns,
    `<path d="M${LEFT} ${TOP}V${bottom}H${WIDTH - RIGHT}" stroke="#444" fill="none"/>`,
    text((LEFT + WIDTH - RIGHT) / 2, HEIGHT - 12, plot.x.label, 'text-anchor="middle"'),
    text(18, middle, plot.y.label, `text-anchor="middle" transform="rotate(-90 18 ${middle})"`),
  ].join('\n')
}

function legend({ series }: Plot): string {
  let at = LEFT
  return series
    .map(({ name, points }, i) => {
      // An empty series keeps its colour, so that the others have the same ones in every plot.
      if (points.length === 0) return ''
      const mark = `<rect x="${at}" y="36" width="12" height="12" fill="${COLOURS[i % COLOURS.length]}"/>`
      const label = text(at + 17, 46, name, '')
      at += 36 + name.length * LETTER_WIDTH
      return mark + label
    })
    .join('\n')
}

function line(points: Point[], x: Scale, y: Scale, colour: string): string {
  const finite = points.filter((point) => Number.isFinite(middleOf(point)))
  const path = finite.map(
    (point, i) => `${i === 0 ? 'M' : 'L'}${round(x.position(point.x))} ${round(y.position(middleOf(point)))}`,
  )
  const marks = finite.map((point) => {
    const [at, middle] = [round(x.position(point.x)), round(y.position(middleOf(point)))]
    return `${whisker(point.y, at, y, colour)}<circle cx="${at}" cy="${middle}" r="3.5" fill="${colour}"><title>${formatNumber(point.x)}: ${formatNumber(middleOf(point))}</title></circle>`
  })
  return `<path d="${path.join('')}" fill="none" stroke="${colour}" stroke-width="2"/>\n${marks.join('\n')}`
}

function stairs(points: Point[], x: Scale, y: Scale, colour: string): string {
  const path = points.map((point, i) => {
    const [at, height] = [round(x.position(point.x)), round(y.position(middleOf(point)))]
    return i === 0 ? `M${at} ${height}` : `H${at}V${height}`
  })
  return `<path d="${path.join('')}" fill="none" stroke="${colour}" stroke-width="2" opacity="0.8"/>`
}

/** Its label runs along the line, so that close marks have room. */
function mark(at: number, label: string): string {
  const [left, top] = [at + 14, TOP + 2]
  const attributes = `text-anchor="end" transform="rotate(-90 ${left} ${top})" stroke="#fff" stroke-width="3" paint-order="stroke"`
  return `<path d="M${at} ${TOP}V${HEIGHT - BOTTOM}" stroke="#444" stroke-dasharray="3 3"/>${text(left, top, label, attributes)}`
}

function whisker(value: number | Spread, at: number, y: Scale, colour: string): string {
  if (typeof value === 'number' || value.low === value.high) return ''
  return `<path d="M${at} ${round(y.position(value.low))}V${round(y.position(value.high))}" stroke="${colour}" stroke-width="1.5" opacity="0.6"/>`
}

function text(x: number, y: number, what: string, attributes: string): string {
  return `<text x="${x}" y="${y}" ${attributes}>${escaped(what)}</text>`
}

export function escaped(what: string): string {
  return what
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
}

function round(value: number): number {
  return Math.round(value * 10) / 10
}

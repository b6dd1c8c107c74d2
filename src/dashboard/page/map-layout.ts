/**
 * Places members on a disk around the serving member. The distance from the centre is the estimated
 * round trip, on a logarithmic scale. The direction comes from the network coordinates: members
 * that are near each other stand in the same direction.
 */
import { difference, magnitude, scaled } from '../../util/coordinate.ts'
import type { PathRecord } from '../records.ts'

/** The disk has a radius of 1. */
export interface Point {
  readonly x: number
  readonly y: number
}

/** A circle for one round trip. */
export interface Ring {
  readonly radius: number
  readonly rtt: number
}

export interface Layout {
  readonly rings: readonly Ring[]
  readonly points: ReadonlyMap<string, Point>
}

/** Round trips are shown between these two. */
const [NEAREST, FARTHEST] = [0.2, 0.84]
/** Members without a coordinate stand here. */
export const EDGE_RADIUS = 0.95
/** More rings than this are drawn for each power of ten only. */
const MAX_RINGS = 5
/**
 * The part of a direction that comes from the order of all members: it spreads them over the disk.
 */
const SPREAD_WEIGHT = 0.7
/**
 * How much of a new direction is applied per layout. Coordinates change constantly, so members turn
 * slowly.
 */
const SMOOTHING_WEIGHT = 0.2
/** Each layout continues from the previous result. */
const POWER_ITERATIONS = 12

type Vector = readonly number[]

export class MapLayout {
  /** The two directions in which the members differ most. */
  #axes: [Vector, Vector] | undefined
  readonly #angles = new Map<string, number>()

  /** `self` is the serving member, which stands in the centre. */
  layOut(paths: readonly PathRecord[], self: string): Layout {
    const own = paths.find(({ name }) => name === self)?.coordinate?.vector
    const others = paths.filter(({ name }) => name !== self)
    const known = others.flatMap(({ name, rtt, coordinate }) =>
      own === undefined || rtt === null || coordinate?.vector.length !== own.length
        ? []
        : [{ name, rtt, direction: unit(difference(coordinate.vector, own)) }],
    )
    this.#turnTo(known)
    const { rings, radiusOf } = scaleOf(known.map(({ rtt }) => rtt))
    const points = new Map<string, Point>([[self, { x: 0, y: 0 }]])
    for (const { name, rtt } of known) points.set(name, pointAt(radiusOf(rtt), this.#angles.get(name) ?? 0))
    for (const { name } of others) {
      if (points.has(name)) continue
      // A member that was already placed keeps its direction.
      const angle = this.#angles.get(name)
      points.set(name, angle === undefined ? edgePoint(name) : pointAt(EDGE_RADIUS, angle))
    }
    for (const name of this.#angles.keys()) if (!points.has(name)) this.#angles.delete(name)
    return { rings, points }
  }

  /** Turns each member towards its direction. A new member starts there. */
  #turnTo(members: readonly { name: string; direction: Vector }[]): void {
    if (members.length === 0) return
    const [right, up] = this.#turnAxes(members.map(({ direction }) => direction))
    const sorted = members
      .map(({ name, direction }) => ({ name, angle: Math.atan2(dot(direction, up), dot(direction, right)) }))
      .sort((a, b) => a.angle - b.angle || (a.name < b.name ? -1 : 1))
    sorted.forEach(({ name, angle }, i) => {
      const even = 2 * Math.PI * ((i + 0.5) / sorted.length) - Math.PI
      const wanted = SPREAD_WEIGHT * even + (1 - SPREAD_WEIGHT) * angle
      const before = this.#angles.get(name) ?? wanted
      const turn = Math.atan2(Math.sin(wanted - before), Math.cos(wanted - before))
      this.#angles.set(name, before + SMOOTHING_WEIGHT * turn)
    })
  }

  /**
   * Principal components of the directions. They are found by power iteration from the last ones,
   * so that the map does not turn over.
   */
  #turnAxes(directions: readonly Vector[]): [Vector, Vector] {
    const dimensions = directions[0].length
    let [first, second] = this.#axes ?? []
    if (first?.length !== dimensions || second === undefined)
      [first, second] = [slanted(0, dimensions), slanted(1, dimensions)]
    const products = covariance(directions)
    const stretched = (vector: Vector) => products.map((row) => dot(row, vector))
    for (let round = 0; round < POWER_ITERATIONS; round++) {
      first = unit(stretched(first), first)
      const next = stretched(second)
      second = unit(difference(next, scaled(first, dot(next, first))), second)
    }
    this.#axes = [first, second]
    return this.#axes
  }
}

/** 1, 2, 5, 10, 20 and so on, from 0.01 ms to 50 s. */
const RING_STEPS_MS = [-2, -1, 0, 1, 2, 3, 4].flatMap((power) =>
  [1, 2, 5].map((digit) => Number(`${digit}e${power}`)),
)

/** A logarithmic scale of at least one power of ten. */
function scaleOf(rtts: readonly number[]): { rings: Ring[]; radiusOf: (rtt: number) => number } {
  if (rtts.length === 0) return { rings: [], radiusOf: () => EDGE_RADIUS }
  const max = rtts.reduce((one, other) => Math.max(one, other))
  const min = rtts.reduce((one, other) => Math.min(one, other), max / 10)
  const first = Math.max(
    RING_STEPS_MS.findLastIndex((step) => step <= min),
    0,
  )
  const last = RING_STEPS_MS.findIndex((step, i) => i > first && step >= max)
  const steps = RING_STEPS_MS.slice(first, last < 0 ? undefined : last + 1)
  const [low, high] = [Math.log(steps[0]), Math.log(steps[steps.length - 1])]
  const radiusOf = (rtt: number) => {
    const share = (Math.log(Math.max(rtt, RING_STEPS_MS[0])) - low) / (high - low)
    return NEAREST + (FARTHEST - NEAREST) * Math.min(Math.max(share, 0), 1)
  }
  const shown =
    steps.length > MAX_RINGS ? steps.filter((step) => RING_STEPS_MS.indexOf(step) % 3 === 0) : steps
  return { rings: shown.map((rtt) => ({ rtt, radius: radiusOf(rtt) })), radiusOf }
}

function covariance(vectors: readonly Vector[]): number[][] {
  const products = vectors[0].map(() => vectors[0].map(() => 0))
  // Plain loops: this is most of the work of a layout.
  for (const vector of vectors) {
    for (let i = 0; i < products.length; i++) {
      const row = products[i]
      for (let j = 0; j < row.length; j++) row[j] += vector[i] * vector[j]
    }
  }
  return products
}

function dot(a: Vector, b: Vector): number {
  let total = 0
  for (let i = 0; i < a.length; i++) total += a[i] * b[i]
  return total
}

/** The vector at length 1. A vector without a length becomes `other`. */
function unit(vector: Vector, other: Vector = vector): Vector {
  const length = magnitude(vector)
  return length > 1e-12 ? scaled(vector, 1 / length) : other
}

/**
 * A vector to begin with. It has a part in each dimension, since the iteration never finds
 * one that is missing.
 */
function slanted(phase: number, dimensions: number): Vector {
  return Array.from({ length: dimensions }, (_, i) => Math.cos(2.4 * i + phase))
}

function pointAt(radius: number, angle: number): Point {
  return { x: radius * Math.cos(angle), y: radius * Math.sin(angle) }
}

/** Where a member without a coordinate stands: always in the same direction. */
export function edgePoint(name: string): Point {
  let hash = 0
  for (let i = 0; i < name.length; i++) hash = (Math.imul(hash, 31) + name.charCodeAt(i)) | 0
  // Names that differ in their last character alone stand apart: the golden angle.
  return pointAt(EDGE_RADIUS, (hash * 2.399963) % (2 * Math.PI))
}

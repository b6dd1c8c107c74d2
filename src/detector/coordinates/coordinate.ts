/**
 * The mathematics of network coordinates (Dabek et al., "Vivaldi", 2004, with the heights of its
 * section 5.4). A coordinate is a point in seconds: the distance of two points estimates the round
 * trip between their members.
 *
 * No function changes its arguments. The operations are in the order of `coordinate.go` in Serf,
 * since the results must be the same to the last bit.
 */

/** The position of a member. All numbers but `error` are seconds. */
export interface Coordinate {
  readonly vector: readonly number[]
  /** How uncertain the position is: from 0, certain, to 1.5, unknown. */
  readonly error: number
  /**
   * The mean difference between measured and estimated round trips, which no position can explain.
   */
  readonly adjustment: number
  /** The time that each packet of this member takes in addition, such as on its access link. */
  readonly height: number
}

/** The constants of Serf. */
export const VIVALDI = {
  dimensions: 8,
  /** The largest error, and that of a new coordinate. */
  maxError: 1.5,
  /** How fast the error follows the measurements. */
  errorGain: 0.25,
  /** How far a measurement moves the position. */
  positionGain: 0.25,
  /** Number of measurements in the mean of the adjustment. 0 for no adjustment. */
  adjustmentWindow: 20,
  minHeight: 1e-5,
  /** The median of so many round trips of a peer counts. */
  latencyFilter: 3,
  /**
   * Pulls all positions to the origin, so that the cluster does not drift away. A larger
   * number pulls less.
   */
  gravity: 150,
  /** The longest round trip that is accepted, in nanoseconds. */
  longestRoundTrip: 10_000_000_000,
}

export type VivaldiRules = typeof VIVALDI

const EPSILON = 1e-6
const NS_PER_SECOND = 1_000_000_000

/** The two coordinates have different numbers of dimensions. */
export class DimensionMismatch extends Error {
  constructor() {
    super('the dimensions of the coordinates are not compatible')
  }
}

/** The first coordinate of every member. Throws RangeError for less than one dimension. */
export function originOf(rules: VivaldiRules): Coordinate {
  if (!(rules.dimensions >= 1)) throw new RangeError('the dimensionality of coordinates must be 1 or more')
  return {
    vector: new Array<number>(rules.dimensions).fill(0),
    error: rules.maxError,
    adjustment: 0,
    height: rules.minHeight,
  }
}

/** Whether all its numbers are finite. */
export function isValid({ vector, error, adjustment, height }: Coordinate): boolean {
  return [...vector, error, adjustment, height].every(Number.isFinite)
}

export function areCompatible(one: Coordinate, other: Coordinate): boolean {
  return one.vector.length === other.vector.length
}

/**
 * Converts whole nanoseconds to seconds in two parts, as Go does. A single division would
 * round differently.
 */
export function secondsOf(nanoseconds: number): number {
  return Math.trunc(nanoseconds / NS_PER_SECOND) + (nanoseconds % NS_PER_SECOND) / NS_PER_SECOND
}

/** The distance without adjustments, in seconds. Throws Incompatible. */
export function rawDistance(one: Coordinate, other: Coordinate): number {
  if (!areCompatible(one, other)) throw new DimensionMismatch()
  let squares = 0
  for (let axis = 0; axis < one.vector.length; axis++) {
    const component = one.vector[axis] - other.vector[axis]
    squares += component * component
  }
  return Math.sqrt(squares) + one.height + other.height
}

/**
 * The estimated round trip in whole nanoseconds. The adjustments are left out if they would make it
 * negative. Throws Incompatible.
 */
export function distance(one: Coordinate, other: Coordinate): number {
  const raw = rawDistance(one, other)
  const adjusted = raw + one.adjustment + other.adjustment
  return Math.trunc((adjusted > 0 ? adjusted : raw) * NS_PER_SECOND)
}

/**
 * Moves a coordinate away from `from` by `force` seconds, or towards it if `force` is negative.
 * Throws Incompatible.
 */
export function applyForce(
  coordinate: Coordinate,
  from: Coordinate,
  force: number,
  minHeight: number,
  random: () => number,
): Coordinate {
  if (!areCompatible(coordinate, from)) throw new DimensionMismatch()
  const { unit, length } = unitVectorAt(coordinate.vector, from.vector, random)
  const height =
    length > EPSILON
      ? Math.max(minHeight, ((coordinate.height + from.height) * force) / length + coordinate.height)
      : coordinate.height
  return { ...coordinate, vector: sum(coordinate.vector, scaled(unit, force)), height }
}

/**
 * The direction from `b` to `a` as a vector of length 1, and their distance. For two equal points
 * the direction is random and the distance 0. `random` gives uniform numbers in [0, 1).
 */
export function unitVectorAt(
  a: readonly number[],
  b: readonly number[],
  random: () => number,
): { unit: number[]; length: number } {
  const between = difference(a, b)
  const length = magnitude(between)
  if (length > EPSILON) return { unit: scaled(between, 1 / length), length }
  const chosen = a.map(() => random() - 0.5)
  const chosenLength = magnitude(chosen)
  if (chosenLength > EPSILON) return { unit: scaled(chosen, 1 / chosenLength), length: 0 }
  return { unit: a.map((_, axis) => (axis === 0 ? 1 : 0)), length: 0 }
}

export function sum(a: readonly number[], b: readonly number[]): number[] {
  return a.map((component, axis) => component + b[axis])
}

export function difference(a: readonly number[], b: readonly number[]): number[] {
  return a.map((component, axis) => component - b[axis])
}

export function scaled(vector: readonly number[], factor: number): number[] {
  return vector.map((component) => component * factor)
}

export function magnitude(vector: readonly number[]): number {
  let squares = 0
  for (const component of vector) squares += component * component
  return Math.sqrt(squares)
}

/**
 * The math of network coordinates (Dabek et al., "Vivaldi", 2004, with the heights of section 5.4).
 * A coordinate is a point measured in seconds, and the distance between two points estimates the
 * round-trip time between their members.
 *
 * No function mutates its arguments. Operations follow the order of Serf's `coordinate.go`, so that
 * the results are bit-identical.
 */

/** The position of a member. All fields except `error` are in seconds. */
export interface Coordinate {
  readonly vector: readonly number[]
  /** The uncertainty of the position, from 0 (certain) to 1.5 (unknown). */
  readonly error: number
  /** The mean difference between measured and estimated round trips that no position explains. */
  readonly adjustment: number
  /** The latency added to every packet of this member, for example by its access link. */
  readonly height: number
}

/** Serf's constants. */
export const VIVALDI = {
  dimensions: 8,
  /** The maximum error, and the initial error of a new coordinate. */
  maxError: 1.5,
  /** How fast the error follows the measurements. */
  errorGain: 0.25,
  /** How far a measurement moves the position. */
  positionGain: 0.25,
  /** The number of samples averaged for the adjustment; 0 disables it. */
  adjustmentWindow: 20,
  minHeight: 1e-5,
  /** The number of recent round trips per peer whose median is used. */
  latencyFilter: 3,
  /** Pulls all positions towards the origin to prevent drift. A larger value pulls less. */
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

/** The initial coordinate of every member. Throws RangeError for fewer than one dimension. */
export function originOf(rules: VivaldiRules): Coordinate {
  if (!(rules.dimensions >= 1)) throw new RangeError('the dimensionality of coordinates must be 1 or more')
  return {
    vector: new Array<number>(rules.dimensions).fill(0),
    error: rules.maxError,
    adjustment: 0,
    height: rules.minHeight,
  }
}

/** Whether all components are finite. */
export function isValid({ vector, error, adjustment, height }: Coordinate): boolean {
  return [...vector, error, adjustment, height].every(Number.isFinite)
}

export function areCompatible(one: Coordinate, other: Coordinate): boolean {
  return one.vector.length === other.vector.length
}

/**
 * Converts integer nanoseconds to seconds in two parts, like Go. A single division would round
 * differently.
 */
export function secondsOf(nanoseconds: number): number {
  return Math.trunc(nanoseconds / NS_PER_SECOND) + (nanoseconds % NS_PER_SECOND) / NS_PER_SECOND
}

/** The distance without adjustments, in seconds. Throws DimensionMismatch. */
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
 * The estimated round trip in integer nanoseconds. Adjustments are omitted if they would make it
 * negative. Throws DimensionMismatch.
 */
export function distance(one: Coordinate, other: Coordinate): number {
  const raw = rawDistance(one, other)
  const adjusted = raw + one.adjustment + other.adjustment
  return Math.trunc((adjusted > 0 ? adjusted : raw) * NS_PER_SECOND)
}

/**
 * Moves a coordinate away from `from` by `force` seconds, or towards it if `force` is negative.
 * Throws DimensionMismatch.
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
 * The unit vector from `b` to `a`, and their distance. For equal points the direction is random and
 * the distance is 0. `random` returns uniform numbers in [0, 1).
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

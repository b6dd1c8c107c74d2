/**
 * This node's coordinate, like Serf's `coordinate.Client`. Each measured round trip nudges it
 * towards the position that best explains all measurements.
 *
 *     round trip --> median of the peer's last three --> position and error
 *                --> adjustment --> gravity
 */

import {
  applyForce,
  areCompatible,
  type Coordinate,
  distance,
  isValid,
  originOf,
  rawDistance,
  secondsOf,
  VIVALDI,
  type VivaldiRules,
} from '../../util/coordinate.ts'
import { isInRange } from '../../wire/messages/coordinate.ts'

/** The lower bound of round trips and errors, to avoid dividing by zero. */
const EPSILON = 1e-6

/** Why an observation or a coordinate was rejected. A rejection changes nothing. */
export type Refusal = 'dimensions' | 'invalid' | 'round-trip'

export class Vivaldi {
  readonly #rules: VivaldiRules
  readonly #random: () => number
  readonly #origin: Coordinate
  #own: Coordinate
  /** The recent round trips of each peer in seconds, oldest first. */
  readonly #latencies = new Map<string, number[]>()
  readonly #adjustments: number[]
  #nextAdjustment = 0
  #resets = 0

  /**
   * `random` returns uniform numbers in [0, 1), and is called only if two members have the same
   * position. Throws RangeError for fewer than one dimension.
   */
  constructor(random: () => number, rules: VivaldiRules = VIVALDI) {
    this.#random = random
    this.#rules = rules
    this.#origin = originOf(rules)
    this.#own = this.#origin
    this.#adjustments = new Array<number>(rules.adjustmentWindow).fill(0)
  }

  /** Each observation replaces this object. */
  get own(): Coordinate {
    return this.#own
  }

  /** How often the coordinate became invalid and was reset to the origin. */
  get resets(): number {
    return this.#resets
  }

  /** Number of peers with round trips. */
  get filters(): number {
    return this.#latencies.size
  }

  set(coordinate: Coordinate): Refusal | undefined {
    const refusal = this.#refusal(coordinate)
    if (refusal === undefined) this.#own = coordinate
    return refusal
  }

  /** Records a round trip in integer nanoseconds to `peer`, whose coordinate is `other`. */
  observe(peer: string, other: Coordinate, roundTrip: number): Refusal | undefined {
    const refusal = this.#refusal(other)
    if (refusal !== undefined) return refusal
    if (!(roundTrip >= 0 && roundTrip <= this.#rules.longestRoundTrip)) return 'round-trip'
    const seconds = this.latencyFilter(peer, secondsOf(roundTrip))
    this.#updateVivaldi(other, seconds)
    this.#updateAdjustment(other, seconds)
    this.#updateGravity()
    // A peer at almost the same position can make the height diverge. The samples are dropped too,
    // because a non-finite one would corrupt all later adjustments.
    if (!isInRange(this.#own)) {
      this.#resets += 1
      this.#own = this.#origin
      this.#adjustments.fill(0)
    }
    return undefined
  }

  /**
   * The estimated round trip to a member at this coordinate, in integer nanoseconds. Throws
   * DimensionMismatch.
   */
  distanceTo(other: Coordinate): number {
    return distance(this.#own, other)
  }

  /**
   * Adds a round trip in seconds and returns the recent median. Of two samples, that is the longer.
   */
  latencyFilter(peer: string, seconds: number): number {
    const latencies = this.#latencies.get(peer)
    if (latencies === undefined) {
      // An array literal has no spare capacity. In a large cluster few peers are measured twice.
      this.#latencies.set(peer, [seconds])
      return seconds
    }
    latencies.push(seconds)
    if (latencies.length > this.#rules.latencyFilter) latencies.shift()
    return latencies.toSorted((a, b) => a - b)[Math.floor(latencies.length / 2)]
  }

  /** Removes a former member's samples. A new member with its name may be somewhere else. */
  forget(peer: string): void {
    this.#latencies.delete(peer)
  }

  #refusal(coordinate: Coordinate): Refusal | undefined {
    if (!areCompatible(this.#own, coordinate)) return 'dimensions'
    return isValid(coordinate) ? undefined : 'invalid'
  }

  #updateVivaldi(other: Coordinate, roundTrip: number): void {
    const { errorGain, positionGain, maxError, minHeight } = this.#rules
    const own = this.#own
    const estimate = secondsOf(distance(own, other))
    const measured = Math.max(roundTrip, EPSILON)
    const relativeError = Math.abs(estimate - measured) / measured
    const weight = own.error / Math.max(own.error + other.error, EPSILON)
    const error = errorGain * weight * relativeError + own.error * (1 - errorGain * weight)
    const force = positionGain * weight * (measured - estimate)
    this.#own = applyForce(
      { ...own, error: Math.min(error, maxError) },
      other,
      force,
      minHeight,
      this.#random,
    )
  }

  #updateAdjustment(other: Coordinate, roundTrip: number): void {
    const samples = this.#adjustments
    if (samples.length === 0) return
    samples[this.#nextAdjustment] = roundTrip - rawDistance(this.#own, other)
    this.#nextAdjustment = (this.#nextAdjustment + 1) % samples.length
    let total = 0
    for (const sample of samples) total += sample
    this.#own = { ...this.#own, adjustment: total / (2 * samples.length) }
  }

  #updateGravity(): void {
    const pull = secondsOf(distance(this.#origin, this.#own)) / this.#rules.gravity
    this.#own = applyForce(this.#own, this.#origin, -(pull * pull), this.#rules.minHeight, this.#random)
  }
}

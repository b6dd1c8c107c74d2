/**
 * The coordinates of this node and its peers. Every ack carries its sender's coordinate, and two
 * coordinates estimate the round trip between their members without sending a packet.
 *
 *     timely, direct ack of a probe
 *      '--> payload --> invalid: rejected and counted
 *                  '--> vivaldi.ts updates this node's coordinate; the peer's is stored
 *
 * There is one coordinate per row of the member table. It is removed with the member.
 */

import { type Coordinate, distance, VIVALDI } from '../../util/coordinate.ts'
import type { Counters } from '../../util/counters.ts'
import type { Random } from '../../util/random.ts'
import { NS_PER_MS } from '../../util/time.ts'
import { readCoordinate, writeCoordinate } from '../../wire/messages/coordinate.ts'
import { Vivaldi } from './vivaldi.ts'

/** The peer that a coordinate came from. */
export interface CoordinateSource {
  row: number
  instance: number
  /** One character per byte. */
  name: string
}

interface PeerCoordinate {
  name: string
  instance: number
  coordinate: Coordinate
}

export class PeerCoordinates {
  readonly #counters: Counters
  readonly #vivaldi: Vivaldi
  readonly #entries = new Map<number, PeerCoordinate>()
  readonly #rows = new Map<string, number>()
  #payload: Uint8Array

  constructor(random: Random, counters: Counters) {
    this.#counters = counters
    this.#vivaldi = new Vivaldi(() => random.next())
    this.#payload = writeCoordinate(this.#vivaldi.own)
  }

  /** This node's coordinate, encoded for acks. */
  get payload(): Uint8Array {
    return this.#payload
  }

  get own(): Coordinate {
    return this.#vivaldi.own
  }

  /** How often this node's coordinate was reset to the origin. */
  get resets(): number {
    return this.#vivaldi.resets
  }

  /** Number of peers with a coordinate. */
  get size(): number {
    return this.#entries.size
  }

  /**
   * Records the round trip of an acknowledged probe. The payload is empty if the peer has no
   * coordinate.
   */
  observe(peer: CoordinateSource, payload: Uint8Array, roundTrip: number): void {
    if (payload.length === 0) return
    const read = readCoordinate(payload, VIVALDI.dimensions)
    if (typeof read === 'string') return this.#reject(read)
    const before = this.#vivaldi.own
    const nanoseconds = Math.round(roundTrip * NS_PER_MS)
    if (nanoseconds === 0) this.#counters.add('serf.coordinate.zero-rtt')
    const refusal = this.#vivaldi.observe(peer.name, read, nanoseconds)
    if (refusal !== undefined) return this.#reject(refusal)
    this.#counters.observe('serf.coordinate.adjustment-ms', this.#vivaldi.distanceTo(before) / NS_PER_MS)
    this.#entries.set(peer.row, { name: peer.name, instance: peer.instance, coordinate: read })
    this.#rows.set(peer.name, peer.row)
    this.#payload = writeCoordinate(this.#vivaldi.own)
  }

  /** Drops the coordinate of a row unless it belongs to this instance. */
  keepOnly(row: number, instance: number | undefined): void {
    const entry = this.#entries.get(row)
    if (entry === undefined || entry.instance === instance) return
    this.#entries.delete(row)
    // The member may have moved to another row.
    if (this.#rows.get(entry.name) === row) {
      this.#rows.delete(entry.name)
      this.#vivaldi.forget(entry.name)
    }
  }

  /** `name` has one character per byte. Undefined until the peer has sent its coordinate. */
  of(name: string): Coordinate | undefined {
    const row = this.#rows.get(name)
    return row === undefined ? undefined : this.#entries.get(row)?.coordinate
  }

  /** Also counts unreadable payloads, which Serf only logs. */
  #reject(reason: string): void {
    this.#counters.add('serf.coordinate.rejected')
    this.#counters.add(`drop.coordinate-${reason}`)
  }
}

/** The estimated round trip in milliseconds; undefined if either coordinate is unknown. */
export function roundTripBetween(
  one: Coordinate | undefined,
  other: Coordinate | undefined,
): number | undefined {
  return one === undefined || other === undefined ? undefined : distance(one, other) / NS_PER_MS
}

/**
 * The network coordinate in the payload of an ack: a version byte and a record. Invalid numbers are
 * rejected before any computation.
 */
import { Malformed, Reader } from '../msgpack/reader.ts'
import { Writer } from '../msgpack/writer.ts'
import { COORDINATE, indexesOf, keysOf, recordReader } from './fields.ts'

const VERSION = 1

/**
 * The largest accepted value: 11 days. Serf accepts any finite number, and one near the maximum
 * makes the next distance infinite.
 */
const MAX_SECONDS = 1e6

/** Why a payload was rejected. */
export type CoordinateRefusal = 'version' | 'malformed' | 'dimensions' | 'range'

export interface WireCoordinate {
  vector: readonly number[]
  error: number
  adjustment: number
  height: number
}

const FIELDS = recordReader(COORDINATE)
const COORDINATE_FIELD = indexesOf(COORDINATE)
const { Adjustment, Error: ErrorKey, Height, Vec } = keysOf(COORDINATE)
const WRONG_DIMENSIONS = new Malformed('a coordinate of another dimension')
const READER = new Reader()
const WRITER = new Writer()

/** The payload with a coordinate: 130 bytes for eight dimensions. */
export function writeCoordinate({ vector, error, adjustment, height }: WireCoordinate): Uint8Array {
  const writer = WRITER.reset()
  writer.byte(VERSION)
  writer.map(4)
  writer.key(Adjustment)
  writer.float(adjustment)
  writer.key(ErrorKey)
  writer.float(error)
  writer.key(Height)
  writer.float(height)
  writer.key(Vec)
  writer.array(vector.length)
  for (const component of vector) writer.float(component)
  return writer.copy()
}

/** The coordinate in a payload, or why it was rejected. The payload must not be empty. */
export function readCoordinate(payload: Uint8Array, dimensions: number): WireCoordinate | CoordinateRefusal {
  if (payload[0] !== VERSION) return 'version'
  const coordinate = { vector: new Array<number>(0), error: 0, adjustment: 0, height: 0 }
  try {
    const reader = READER.reset(payload, 1, payload.length)
    FIELDS.begin(reader)
    for (let field = FIELDS.next(reader); field >= 0; field = FIELDS.next(reader)) {
      if (field === COORDINATE_FIELD.Adjustment) coordinate.adjustment = reader.float()
      else if (field === COORDINATE_FIELD.Error) coordinate.error = reader.float()
      else if (field === COORDINATE_FIELD.Height) coordinate.height = reader.float()
      else coordinate.vector = readVector(reader, dimensions)
    }
  } catch (error) {
    if (error === WRONG_DIMENSIONS) return 'dimensions'
    if (error instanceof Malformed) return 'malformed'
    throw error
  }
  if (coordinate.vector.length !== dimensions) return 'dimensions'
  return isInRange(coordinate) ? coordinate : 'range'
}

function readVector(reader: Reader, dimensions: number): number[] {
  const count = reader.array()
  if (count !== dimensions) throw WRONG_DIMENSIONS
  // Allocated at its final length, since one is kept for each peer.
  const vector = new Array<number>(count)
  for (let axis = 0; axis < count; axis++) vector[axis] = reader.float()
  return vector
}

/**
 * Whether all numbers are usable. NaN fails every comparison. A negative error or height would
 * reverse the forces of Vivaldi.
 */
export function isInRange({ vector, error, adjustment, height }: WireCoordinate): boolean {
  const isNear = (value: number) => Math.abs(value) <= MAX_SECONDS
  return (
    vector.every(isNear) && isNear(error) && isNear(adjustment) && isNear(height) && error >= 0 && height >= 0
  )
}

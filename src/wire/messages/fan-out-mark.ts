/**
 * The first part of a packet that its sender sends to every member. It is a nack without a sequence
 * number, since memberlist logs every unknown type and ignores such a nack.
 */
import { isEqualRange } from '../../util/bytes.ts'
import { MESSAGE } from '../message-types.ts'
import { Writer } from '../msgpack/writer.ts'

export const FAN_OUT_MARK = writeMark()

function writeMark(): Uint8Array {
  const writer = new Writer(16)
  writer.byte(MESSAGE.nack)
  writer.map(1)
  writer.text('FanOut')
  writer.bool(true)
  return writer.copy()
}

/** Whether the body of a nack is that of the mark. */
export function isFanOutMark(bytes: Uint8Array, start: number, end: number): boolean {
  return isEqualRange(bytes, start, end, FAN_OUT_MARK, 1, FAN_OUT_MARK.length)
}

/**
 * Flags a packet that is sent to every member. The flag is a nack without a sequence number,
 * because memberlist logs every unknown type but ignores such a nack.
 */
import { isEqualRange } from '../../util/bytes.ts'
import { MESSAGE } from '../message-types.ts'
import { Writer } from '../msgpack/writer.ts'

export const FAN_OUT_FLAG = writeFlag()

function writeFlag(): Uint8Array {
  const writer = new Writer(16)
  writer.byte(MESSAGE.nack)
  writer.map(1)
  writer.text('FanOut')
  writer.bool(true)
  return writer.copy()
}

/** Whether the body of a nack is that of the flag. */
export function isFanOutFlag(bytes: Uint8Array, start: number, end: number): boolean {
  return isEqualRange(bytes, start, end, FAN_OUT_FLAG, 1, FAN_OUT_FLAG.length)
}

/** Arrays in PostgreSQL's binary format. In the text format, `pg` would escape each quotation mark of a state. */

const TYPE_IDS = { bytea: 17, text: 25, json: 114 } as const
const FIELD_BYTES = 4
const NULL_LENGTH = -1

/** `pg` sends a Buffer as a binary parameter. Undefined items become NULL. */
export function binaryArray(
  type: keyof typeof TYPE_IDS,
  items: readonly (string | Uint8Array | undefined)[],
): Buffer {
  // The dimensions, whether there may be nulls, the type, the length, and the first index.
  const header = [1, 1, TYPE_IDS[type], items.length, 1]
  let size = (header.length + items.length) * FIELD_BYTES
  for (const item of items) if (item !== undefined) size += Buffer.byteLength(item)
  const array = Buffer.allocUnsafe(size)
  let offset = 0
  for (const field of header) offset = array.writeInt32BE(field, offset)
  for (const item of items) {
    const start = offset + FIELD_BYTES
    if (typeof item === 'object') array.set(item, start)
    const length = typeof item === 'string' ? array.write(item, start) : item?.length
    array.writeInt32BE(length ?? NULL_LENGTH, offset)
    offset = start + (length ?? 0)
  }
  return array
}

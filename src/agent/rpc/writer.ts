/**
 * Writes msgpack like Serf 0.9.4's RPC, which differs from its other messages: strings above 31
 * bytes use str8 before str16, bytes are bin, and fields are sorted by name. msgpackr would write
 * integral doubles as integers, and numbers above 2^32 as doubles.
 */
import { Writer } from '../../wire/msgpack/writer.ts'

const UTF8 = new TextEncoder()

/** Writes the tag for a length of 8, 16 or 32 bits, and the length. */
function writeLength(writer: Writer, tags: readonly [number, number, number], length: number): void {
  const size = length < 0x100 ? 1 : length < 0x10000 ? 2 : 4
  writer.byte(tags[size >> 1])
  for (let shift = 8 * (size - 1); shift >= 0; shift -= 8) writer.byte((length >>> shift) & 0xff)
}

export class RpcWriter extends Writer {
  override text(text: string): void {
    const bytes = UTF8.encode(text)
    if (bytes.length < 32) this.byte(0xa0 | bytes.length)
    else writeLength(this, [0xd9, 0xda, 0xdb], bytes.length)
    this.append(bytes)
  }

  /** A byte string; null if it is missing. */
  bin(bytes: Uint8Array | null): void {
    if (bytes === null) {
      this.nil()
      return
    }
    writeLength(this, [0xc4, 0xc5, 0xc6], bytes.length)
    this.append(bytes)
  }

  /** The key of a field. Its value comes next. */
  field(name: string): this {
    this.text(name)
    return this
  }

  /** A list of strings; null if it is missing. */
  texts(texts: readonly string[] | null): void {
    if (texts === null) {
      this.nil()
      return
    }
    this.array(texts.length)
    for (const text of texts) this.text(text)
  }

  /** A map of strings; null if it is missing. */
  tags(tags: Readonly<Record<string, string>> | null): void {
    if (tags === null) {
      this.nil()
      return
    }
    const entries = Object.entries(tags)
    this.map(entries.length)
    for (const [name, value] of entries) this.field(name).text(value)
  }
}

/**
 * Encodes a broadcast once for the whole cluster. The sender forwards the output of Socket.IO's
 * parser, and the other servers write it to their clients as it is.
 */

export interface Encoder {
  encode(packet: object): unknown[]
}

/** The `parser` option of Socket.IO. */
export interface Parser {
  readonly Decoder: new () => {
    on(event: 'decoded', listener: (packet: { data?: unknown }) => void): unknown
    add(part: unknown): void
  }
}

/** A packet with its encoding. */
export class EncodedPacket {
  /** The type of event packets in the Socket.IO protocol. */
  readonly type = 2
  readonly parts: unknown[]
  readonly #data: () => unknown

  constructor(parts: unknown[], data: () => unknown) {
    this.parts = parts
    this.#data = data
  }

  /** A packet of another server. It is decoded only for acknowledgements and `onAnyOutgoing()`. */
  static fromParts(parts: unknown[], parser: Parser): EncodedPacket {
    let data: unknown
    return new EncodedPacket(parts, () => {
      if (data !== undefined) return data
      const decoder = new parser.Decoder()
      decoder.on('decoded', (packet) => {
        data = packet.data
      })
      for (const part of parts) decoder.add(part)
      return data
    })
  }

  get data(): unknown {
    return this.#data()
  }
}

export function reusingEncoder(encoder: Encoder): Encoder {
  return { encode: (packet) => (packet instanceof EncodedPacket ? packet.parts : encoder.encode(packet)) }
}

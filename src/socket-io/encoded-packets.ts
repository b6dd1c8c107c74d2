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
    add(text: string): void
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

  /** A packet of another server. It is decoded only for listeners of `onAnyOutgoing()`. */
  static fromText(text: string, parser: Parser): EncodedPacket {
    let data: unknown
    return new EncodedPacket([text], () => {
      if (data !== undefined) return data
      const decoder = new parser.Decoder()
      decoder.on('decoded', (packet) => {
        data = packet.data
      })
      decoder.add(text)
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

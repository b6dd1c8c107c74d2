/**
 * Carries the packets and streams of a member. By default these are UDP and TCP; an application can
 * write its own. Packets may be lost, doubled and reordered. Streams keep the order of bytes, and
 * report when they break. All methods except `bind`, `listen` and `close` return at once, and do
 * not throw for errors of the network. Events may come at any time after `bind` or `listen` was
 * called.
 *
 *     detector  -- packets() -->  one socket for packets;  -- streams() -->  dials for TCP pings
 *     gossip    -- streams() -->  one listener, and dials for push/pulls
 *
 * With `threads: 'per-actor'` the two run in different threads, each with its own copy of the
 * transport's module.
 */

/** Makes the sockets of one member, and new ones for each try to bind. */
export interface Transport {
  /** The IP address of this transport. It is the default of the option `bind`, with port 7946. */
  readonly address?: string
  packets(events: PacketEvents): Packets
  streams(events: StreamEvents): Streams
}

/** Events of packets. */
export interface PacketEvents {
  /** A packet has come from an IP address. The transport must not use the bytes again. */
  packet(bytes: Uint8Array, ip: string, port: number): void
  /** A packet could not be sent. `seqNo` is the number that `send` got. */
  unsent(seqNo: number, error: Error): void
}

/** A socket for packets. */
export interface Packets {
  /**
   * Receives packets at an IP address from now on. Rejects with a `code` of the operating system,
   * such as EADDRINUSE. Called once.
   */
  bind(ip: string, port: number): Promise<void>
  /**
   * Sends a packet to an IP address. The bytes belong to the transport from now on. If it fails and
   * `seqNo` is not 0, `unsent` must be called.
   */
  send(packet: Uint8Array, ip: string, port: number, seqNo: number): void
  /**
   * Resolves when everything is closed and no event follows. Also called if `bind` has
   * failed or was not called.
   */
  close(): Promise<void>
}

/** Events of streams. Each stream has a number. */
export interface StreamEvents {
  /**
   * A peer has opened a stream from an IP address. The transport numbers these streams 1, 2, 3...
   */
  accepted(stream: number, ip: string, port: number): void
  /** A stream of `dial` is open and can be written to. */
  connected(stream: number): void
  /** Bytes have come. The transport must not use them again. */
  data(stream: number, bytes: Uint8Array): void
  /**
   * The peer has ended its side, and `error` is empty. Or the stream could not be opened, or has
   * broken, and `error` is the reason. Called once at most. A reason with the word ECONNREFUSED
   * means that nobody listens at the port. It is a sign that the process there has ended.
   */
  closed(stream: number, error: string): void
}

/**
 * The streams of one actor. It gives negative numbers to those that it dials. Unknown
 * numbers are ignored.
 */
export interface Streams {
  /**
   * Listens at an IP address and returns the port, which the transport chooses if it is 0. Rejects
   * if that fails. Called once at most.
   */
  listen(ip: string, port: number): Promise<number>
  /** Dials an IP address. `connected` or `closed` follows. */
  dial(stream: number, ip: string, port: number): void
  /** The bytes belong to the transport from now on. */
  write(stream: number, bytes: Uint8Array): void
  /** Ends this side after the bytes that were written. Bytes of the peer still come. */
  end(stream: number): void
  /** Drops the stream and its bytes at once. No event of it follows. */
  destroy(stream: number): void
  /**
   * Drops all streams and closes the listener. Resolves when everything is closed and no
   * event follows.
   */
  close(): Promise<void>
}

/**
 * Carries a member's packets and streams. The default is UDP and TCP, and an application can supply
 * a custom transport. Packets may be lost, duplicated and reordered. Streams keep the order of
 * bytes, and report when they break. All methods except `bind`, `listen` and `close` return
 * immediately, and do not throw on network errors. Events may be emitted at any time after `bind`
 * or `listen` was called.
 *
 *     detector  -- packets() -->  one socket for packets;  -- streams() -->  dials for TCP pings
 *     gossip    -- streams() -->  one listener, and dials for push/pulls
 *
 * With `threads: 'per-actor'` the two run in different threads, each with its own copy of the
 * transport's module.
 */

/**
 * Creates the sockets of one member, and new ones for each bind attempt.
 *
 * The default transport is exported as `sockets`, so you can wrap it. Errors that a transport throws are
 * counted as `transport.fault`. Acks pass through it, so a slow transport gets the member suspected. Fast
 * failure detection requires a refused stream to close with `ECONNREFUSED` in its reason. Without that,
 * and with any transport module, detecting a crash takes several seconds.
 */
export interface Transport {
  /** The IP address of this transport. It is the default of the option `bind`, with port 7946. */
  readonly address?: string
  packets(events: PacketEvents): Packets
  streams(events: StreamEvents): Streams
}

/** Events of packets. */
export interface PacketEvents {
  /** A packet has arrived from an IP address. The transport must not reuse the bytes. */
  packet(bytes: Uint8Array, ip: string, port: number): void
  /** A packet could not be sent. `seqNo` is the number that was passed to `send`. */
  unsent(seqNo: number, error: Error): void
}

/** A socket for packets. */
export interface Packets {
  /**
   * Starts receiving packets at an IP address. Rejects with a system error `code`, such as
   * EADDRINUSE. Called once.
   */
  bind(ip: string, port: number): Promise<void>
  /**
   * Sends a packet to an IP address, and takes ownership of the bytes. If it fails and `seqNo` is
   * not 0, `unsent` must be called.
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
  /** Bytes have arrived. The transport must not reuse them. */
  data(stream: number, bytes: Uint8Array): void
  /**
   * The peer has closed its side, and `error` is empty; or the stream failed to open or broke, and
   * `error` is the reason. Called at most once. A reason that contains ECONNREFUSED means that
   * nothing listens at the port, which is evidence that the process there has exited.
   */
  closed(stream: number, error: string): void
}

/**
 * The streams of one actor, which uses negative numbers for those that it dials. Unknown numbers
 * are ignored.
 */
export interface Streams {
  /**
   * Listens at an IP address and returns the port, which the transport chooses if it is 0. Rejects
   * on failure. Called at most once.
   */
  listen(ip: string, port: number): Promise<number>
  /** Dials an IP address. `connected` or `closed` follows. */
  dial(stream: number, ip: string, port: number): void
  /** The transport takes ownership of the bytes. */
  write(stream: number, bytes: Uint8Array): void
  /** Half-closes the stream after the written bytes. The peer's bytes still arrive. */
  end(stream: number): void
  /** Discards the stream and its bytes immediately. It emits no further events. */
  destroy(stream: number): void
  /**
   * Drops all streams and closes the listener. Resolves when everything is closed and no
   * event follows.
   */
  close(): Promise<void>
}

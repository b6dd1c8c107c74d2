/** The detector's I/O: sockets and ports in a worker thread, a virtual network in the simulator. */

import type { Mailbox } from '../mail/actor.ts'
import type { SendReply } from '../mail/commands.ts'
import type { ToGossip } from '../mail/mail.ts'
import type { Log } from '../util/log-limiter.ts'
import type { MemberSlab } from '../util/member-slab.ts'
import type { Random } from '../util/random.ts'

export interface DetectorEnvironment {
  random: Random
  /** Fills a buffer with unpredictable bytes, for nonces. */
  fillRandom(bytes: Uint8Array): void
  gossip: Mailbox<ToGossip>
  /**
   * Sends a packet to an IP address. If the operating system rejects it, an `unsent` mail follows,
   * unless `seqNo` is 0.
   */
  send(packet: Uint8Array, ip: string, port: number, seqNo: number): void
  /**
   * Connects over TCP and writes `request`. Each `ping-stream-data` mail has the whole response so
   * far, up to 64 KiB. `ping-stream-failed` follows if the connection breaks or closes.
   */
  dialPing(seqNo: number, ip: string, port: number, request: Uint8Array): void
  /** Closes the connection of `dialPing`. No mail follows. Unknown numbers are ignored. */
  closePing(seqNo: number): void
  /** The application's main thread. */
  mainThread: {
    /** A counter that a timer on the main thread increments. */
    heartbeats(): number
    /** Reports that the main thread has stalled or recovered, after `stalledFor` milliseconds. */
    changed(state: 'stalled' | 'recovered', stalledFor: number): void
  }
  /** Replies to a command of the facade. */
  reply: SendReply
  log: Log

  // Simulator

  /** Names and addresses of members, shared by all simulated nodes. */
  records?: MemberSlab | undefined
}

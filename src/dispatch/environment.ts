/** Dispatch's I/O: ports and files in a worker thread, a virtual disk in the simulator. */

import type { Mailbox } from '../mail/actor.ts'
import type { QueryProgress, SendReply } from '../mail/commands.ts'
import type { EventDelivery, FileOperation, MirrorUpdate, ToGossip } from '../mail/mail.ts'
import type { MemberRecords } from '../mail/packed-members.ts'
import type { Log } from '../util/log-limiter.ts'
import type { Random } from '../util/random.ts'

export interface DispatchEnvironment {
  random: Random
  gossip: Mailbox<ToGossip>
  /**
   * Sends events or mirror updates to a facade. Index 0 is the local one, others belong to attached
   * processes.
   */
  deliver(mail: EventDelivery | MirrorUpdate, processIndex: number): void
  /** Sends the responses to an application's query, or its end, to the facade. */
  query(mail: QueryProgress): void
  /**
   * Starts a file operation. A `file` mail follows with the result. Operations on one path run in
   * order.
   */
  file(operation: FileOperation): void
  /** Replies to a command of the facade. */
  reply: SendReply
  log: Log

  // Simulator

  /** The records of members, shared by all simulated nodes. */
  members?: MemberRecords | undefined
}

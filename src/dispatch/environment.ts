/**
 * The way of dispatch to the outside: ports and files in a worker thread, a virtual disk
 * in the simulator.
 */

import type { Mailbox } from '../actors/actor.ts'
import type { QueryProgress, SendReply } from '../actors/commands.ts'
import type { EventDelivery, FileOperation, MirrorUpdate, ToGossip } from '../actors/mail.ts'
import type { MemberRecords } from '../actors/packed-members.ts'
import type { Log } from '../util/log-limiter.ts'
import type { Random } from '../util/random.ts'

export interface DispatchEnvironment {
  random: Random
  gossip: Mailbox<ToGossip>
  /**
   * Sends events or changes of the mirror to a facade: 0 is that of this process, others are of
   * processes that share the member.
   */
  deliver(mail: EventDelivery | MirrorUpdate, facade: number): void
  /** Sends answers to a query of the application, or its end, to the facade. */
  query(mail: QueryProgress): void
  /**
   * Starts an operation on a file. `file` follows as mail with its outcome. Operations on one path
   * are carried out in order.
   */
  file(operation: FileOperation): void
  /** Answers a command of the facade. */
  reply: SendReply
  log: Log

  // Simulator

  /** The records of members, shared by all simulated nodes. */
  members?: MemberRecords | undefined
}

/**
 * Counts the commands that wait for an actor's reply toward the memory budget. Only a program that
 * does not await its calls has many. When there is no room, its calls reject with EventQueueFull.
 */

import { EventQueueFull } from '../errors/errors.ts'
import type { Account } from '../links/memory-budget.ts'
import { type Command, type CommandType, payloadBytes } from '../mail/commands.ts'

/** The promises and closures of a call, which take more memory than most payloads. */
const CALL_BYTES = 4_096
/** Each method may always use this much, so that a flood of other calls or of messages does not fail it. */
const SPARED_BYTES_PER_METHOD = 4 * 2 ** 20
/** These complete a call or a query that was accepted before. */
const NEVER_REFUSED: ReadonlySet<CommandType> = new Set(['set-tags', 'cancel-join', 'respond'])

interface Usage {
  calls: number
  bytes: number
}

export class PendingCommands {
  readonly #account: () => Account
  readonly #byMethod = new Map<string, Usage>()

  constructor(account: () => Account) {
    this.#account = account
  }

  isFullFor(method: string): boolean {
    return (this.#byMethod.get(method)?.bytes ?? 0) >= SPARED_BYTES_PER_METHOD && this.#account().isFull
  }

  errorFor(method: string): EventQueueFull {
    const { calls, bytes } = this.#usageOf(method)
    return new EventQueueFull(calls, bytes, method)
  }

  /** Returns the function that removes the command again. Throws EventQueueFull. */
  add(method: string, command: Command): () => void {
    if (this.isFullFor(method) && !NEVER_REFUSED.has(command.type)) throw this.errorFor(method)
    const account = this.#account()
    const usage = this.#usageOf(method)
    const bytes = CALL_BYTES + payloadBytes(command)
    this.#byMethod.set(method, usage)
    usage.calls += 1
    usage.bytes += bytes
    account.bytes += bytes
    return () => {
      usage.calls -= 1
      usage.bytes -= bytes
      account.bytes -= bytes
      if (usage.calls === 0) this.#byMethod.delete(method)
    }
  }

  #usageOf(method: string): Usage {
    return this.#byMethod.get(method) ?? { calls: 0, bytes: 0 }
  }
}

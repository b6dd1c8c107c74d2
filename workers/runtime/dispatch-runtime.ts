/** Runs dispatch with its files. */

import { Dispatch } from '../../src/dispatch/dispatch.ts'
import type { Mailbox } from '../../src/mail/actor.ts'
import type { DispatchCommand } from '../../src/mail/commands.ts'
import type { ToDispatch, ToGossip } from '../../src/mail/mail.ts'
import type { Settings } from '../../src/options/options.ts'
import { sleep } from '../../src/system/timers.ts'
import { ActorRuntime, newRandom, type ThreadContext } from './actor-runtime.ts'
import { DiskFiles } from './disk-files.ts'

/** How long dispatch may flush its files at shutdown. The thread then exits regardless. */
const FLUSH_TIMEOUT_MS = 800

export class DispatchRuntime extends ActorRuntime<ToDispatch, DispatchCommand> {
  readonly #files: DiskFiles

  constructor(settings: Settings, gossip: Mailbox<ToGossip>, context: ThreadContext) {
    super(
      context,
      (reply) =>
        new Dispatch(settings, {
          random: newRandom(),
          gossip,
          deliver: context.sendToFacade,
          query: context.sendToFacade,
          file: (operation) => this.#files.run(operation),
          reply,
          log: context.log,
        }),
    )
    this.#files = new DiskFiles((operationId, outcome) =>
      this.receive({ type: 'file', operationId, outcome }),
    )
  }

  /** Writes and closes the files. */
  async close(): Promise<void> {
    // An actor that has crashed writes nothing more.
    const synced = this.isStopped ? Promise.resolve() : this.command({ type: 'sync' })
    const written = synced.then(() => this.#files.close())
    await Promise.race([written, sleep(FLUSH_TIMEOUT_MS, { ref: false })])
    this.stop()
  }
}

/** The calls of `userEvent()`, which wait for gossip to accept their events. */

import type { GossipCommand } from '../../mail/commands.ts'
import type { ActorClient } from '../actor-client.ts'
import type { MainThread } from '../environment.ts'

/**
 * With `threads: 'none'`, replies are microtasks. One call in this many resolves in a later event
 * loop iteration, so that a loop that awaits each call does not starve timers and sockets.
 */
const CALLS_PER_TURN = 128
/** Gossip ends a flush after a second. This is for a thread that does not respond. */
const FLUSH_TIMEOUT_MS = 1_500

export class EventCalls {
  readonly #client: Pick<ActorClient, 'ask' | 'actors' | 'death'>
  readonly #mainThread: Pick<MainThread, 'defer' | 'sleep'>
  #sent = 0

  constructor(
    client: Pick<ActorClient, 'ask' | 'actors' | 'death'>,
    mainThread: Pick<MainThread, 'defer' | 'sleep'>,
  ) {
    this.#client = client
    this.#mainThread = mainThread
  }

  async send(command: GossipCommand & { type: 'user-event' }): Promise<{ lamportTime: number }> {
    this.#sent += 1
    const endsTurn = this.#sent % CALLS_PER_TURN === 0
    const accepted = await this.#client.ask('userEvent', command)
    if (endsTurn) await new Promise<void>((resolve) => this.#mainThread.defer(resolve))
    return accepted
  }

  get needsFlush(): boolean {
    return this.#sent > 0 && this.#client.death === undefined
  }

  /** Resolves when the accepted events were sent, or the time for that is up. Never rejects. */
  async flush(): Promise<void> {
    const timeout = new AbortController()
    await Promise.race([
      this.#client.actors?.ask({ type: 'flush-events' }),
      this.#mainThread.sleep(FLUSH_TIMEOUT_MS, timeout.signal),
    ]).catch(() => undefined)
    timeout.abort()
  }
}

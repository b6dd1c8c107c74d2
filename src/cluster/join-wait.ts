/** `waitForJoin()`. Concurrent calls share one command to gossip. */
import type { JoinOutcome } from '../actors/commands.ts'
import { assertKnownOptions, throwIfAborted } from '../options/checks.ts'
import { type ActorClient, untilAborted } from './actor-client.ts'
import type { WaitOptions } from './members/wait-for.ts'
import type { SeedFunctions } from './seed-functions.ts'

/** Resolves when another member is alive. */
type WaitForPeer = (signal: AbortSignal) => Promise<unknown>

export class JoinWait {
  readonly #actorClient: ActorClient
  readonly #seedFunctions: SeedFunctions
  readonly #waitForPeer: WaitForPeer
  #pending: Promise<JoinOutcome> | undefined

  constructor(actorClient: ActorClient, seedFunctions: SeedFunctions, waitForPeer: WaitForPeer) {
    this.#actorClient = actorClient
    this.#seedFunctions = seedFunctions
    this.#waitForPeer = waitForPeer
  }

  async wait(options: WaitOptions): Promise<JoinOutcome> {
    assertKnownOptions('waitForJoin', options, ['signal'])
    const { signal } = options
    throwIfAborted('waitForJoin', signal)
    this.#actorClient.assertNotLeft('waitForJoin')
    this.#pending ??= this.#outcome().finally(() => {
      this.#pending = undefined
    })
    return signal === undefined ? this.#pending : untilAborted(this.#pending, signal, () => undefined)
  }

  async #outcome(): Promise<JoinOutcome> {
    const done = new AbortController()
    // A slow seed function must not delay a member that has found its cluster in another way.
    await Promise.race([this.#seedFunctions.firstCall, this.#waitForPeer(done.signal).catch(() => undefined)])
    done.abort()
    const outcome = await this.#actorClient.ask('waitForJoin', { type: 'wait-for-join' })
    this.#actorClient.assertNotLeft('waitForJoin')
    return outcome
  }
}

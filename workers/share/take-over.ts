/** Starts the member of a share in this process: a new one, or that of an earlier host process. */

import type { ActorEvents } from '../../src/cluster/environment.ts'
import type { Self } from '../../src/mail/mail.ts'
import type { Settings } from '../../src/options/options.ts'
import type { ShareSettings } from '../../src/options/share.ts'
import { deferred } from '../../src/util/deferred.ts'
import type { CrashedMember } from '../main-thread/continuation.ts'
import { startActors } from '../main-thread/start.ts'
import type { Supervisor } from '../main-thread/supervisor.ts'
import type { Replica } from './mail.ts'
import type { ReceivedEvents } from './received-events.ts'

export type SharedMemberSettings = Settings & { share: ShareSettings }

/** What this process knows of the member that an earlier host process ran. */
export interface Inheritance {
  readonly self: Self
  readonly replica: Replica
  /** The member list as packed records. Empty if this process was never attached. */
  readonly knownMembers: Uint8Array
  /** Live members to join, for a process without a member list. */
  readonly seeds: readonly string[]
  readonly userEvents: ReceivedEvents | undefined
}

/** Rejects like `startActors`. */
export function runMember(
  settings: SharedMemberSettings,
  events: ActorEvents,
  inherited: Inheritance | undefined,
): Promise<Supervisor> {
  if (inherited === undefined) return startActors(settings, events)
  const rejoin = { ...settings.rejoin, seeds: [...new Set([...settings.rejoin.seeds, ...inherited.seeds])] }
  const previous = { memory: inherited.replica.memory, before: () => stateOf(settings, inherited) }
  return startActors({ ...settings, rejoin }, events, undefined, previous)
}

/** The member's thread, started while the host process still has the port. */
export class PreparedThread {
  /** Resolves with whether the thread has started. */
  readonly started: Promise<boolean>
  readonly #actors: Promise<Supervisor>
  readonly #decision = deferred<Inheritance | undefined>()

  constructor(settings: SharedMemberSettings, events: ActorEvents, memory: Uint8Array) {
    const { promise, resolve: settle } = deferred<boolean>()
    this.started = promise
    this.#actors = startActors(settings, events, undefined, {
      memory,
      before: async (actors) => {
        // The first reply shows that the thread runs.
        await actors.ask({ type: 'metrics', of: 'dispatch' })
        settle(true)
        const inherited = await this.#decision.promise
        if (inherited === undefined) throw new Error('another process takes over')
        return stateOf(settings, inherited)
      },
    })
    this.#actors.catch(() => settle(false))
  }

  run(inherited: Inheritance): Promise<Supervisor> {
    this.#decision.resolve(inherited)
    return this.#actors
  }

  /** Resolves when the thread has exited. */
  async cancel(): Promise<void> {
    this.#decision.resolve(undefined)
    await this.#actors.catch(() => undefined)
  }
}

function stateOf({ share }: SharedMemberSettings, inherited: Inheritance): CrashedMember {
  const { self, replica, knownMembers, userEvents } = inherited
  return {
    ...{ self, knownMembers, seeds: [] },
    memory: userEvents?.rewound(replica.memory) ?? replica.memory,
    shared: { tags: share.tags, overrides: replica.overrides, expected: replica.processes - 1 },
    ...(userEvents && { userEvents }),
  }
}

/** Instruments the actor runtimes of the calling thread, so that a test can crash them. */
import type { ActorName } from '../../../src/errors/errors.ts'
import { ActorRuntime } from '../../../workers/runtime/actor-runtime.ts'

/**
 * `throw`: the actor gets malformed mail, and throws. `exit`: its thread exits. `memory`: its thread
 * allocates until it has no memory left.
 */
export type Fault = 'throw' | 'exit' | 'memory'

export interface PlantedFault {
  readonly actor: ActorName
  readonly fault: Fault
}

export interface Runtime {
  receive(mail: object): void
}

/** Mail without the fields that it must have. */
export const MALFORMED = {
  detector: { type: 'peers' },
  gossip: { type: 'messages' },
  dispatch: { type: 'events' },
} satisfies Record<ActorName, object>

const ACTORS: Record<string, ActorName> = {
  DetectorRuntime: 'detector',
  GossipRuntime: 'gossip',
  DispatchRuntime: 'dispatch',
}

/** A non-zero number for a command of an actor, which fits into shared memory. */
export function commandKey(actor: ActorName, type: string): number {
  return [...`${actor} ${type}`].reduce((hash, letter) => Math.imul(hash, 31) + letter.charCodeAt(0), 0) | 1
}

/**
 * Calls `onMail` before a runtime receives mail. If `armed` holds the key of a command, it is
 * cleared, and the actor throws while it runs that command.
 */
export function instrumentRuntimes(
  armed: Int32Array,
  onMail: (actor: ActorName, runtime: Runtime, mail: object) => void,
): void {
  const { receive, command } = ActorRuntime.prototype
  ActorRuntime.prototype.receive = function (mail) {
    onMail(ACTORS[this.constructor.name], this, mail)
    receive.call(this, mail)
  }
  ActorRuntime.prototype.command = function (given) {
    const key = commandKey(ACTORS[this.constructor.name], given.type)
    if (Atomics.compareExchange(armed, 0, key, 0) !== key) return command.call(this, given)
    return command.call(this, {
      get type(): never {
        throw new Error(`planted in ${given.type}`)
      },
    })
  }
}

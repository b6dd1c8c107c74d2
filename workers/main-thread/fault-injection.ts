/**
 * Makes the actors of a member crash, for tests of the supervisor. The package does not export this
 * file: only a test that imports it can plant faults, and a member finds them by its name.
 */

import type { MessageChannel, MessagePort, ResourceLimits } from 'node:worker_threads'
import type { ActorName } from '../../src/errors/errors.ts'

/**
 * `throw`: the actor gets malformed mail, and throws. `exit`: its thread ends. `memory`: its thread
 * allocates until it has no memory left.
 */
export type Fault = 'throw' | 'exit' | 'memory'

/** Mail without the fields that it must have. */
const MALFORMED: Record<ActorName, string> = {
  detector: '{ "type": "peers" }',
  gossip: '{ "type": "messages" }',
  dispatch: '{ "type": "events" }',
}

export interface PlantedFault {
  actor: ActorName
  fault: Fault
}

/** The faults of one member. */
export class Faults {
  readonly limits: ResourceLimits
  readonly #actors = new Map<ActorName, (planted: PlantedFault) => void>()

  constructor(limits: ResourceLimits = {}) {
    this.limits = limits
  }

  inject(actor: ActorName, fault: Fault): void {
    const suffer = this.#actors.get(actor)
    if (suffer === undefined) throw new Error(`there is no ${actor} that could crash`)
    suffer({ actor, fault })
  }

  /** Names the way to actors that are being started. It replaces the way to those before them. */
  register(actors: readonly ActorName[], suffer: (planted: PlantedFault) => void): void {
    for (const actor of actors) this.#actors.set(actor, suffer)
  }

  /** The same for actors in another thread. Returns the port that the thread must be given. */
  portTo(actors: readonly ActorName[], { port1, port2 }: MessageChannel): MessagePort {
    port1.unref()
    this.register(actors, (planted) => port1.postMessage(planted))
    return port2
  }
}

const faultsByName = new Map<string, Faults>()

/** Lets a test crash the actors of the member that is created with this name next. */
export function plant(nodeName: string, limits?: ResourceLimits): Faults {
  const faults = new Faults(limits)
  faultsByName.set(nodeName, faults)
  return faults
}

/** The faults planted for a member. Always undefined outside of tests. */
export function faultsOf(nodeName: string): Faults | undefined {
  return faultsByName.get(nodeName)
}

/** The actors of a thread. What they receive here is malformed, and so has no type. */
export type FaultyActors = { readonly [Name in ActorName]?: { receive(mail: unknown): void } }

/** Crashes actors of this thread when a fault comes by the port. */
export function sufferFaults(port: MessagePort | undefined, actors: FaultyActors): void {
  port?.on('message', (planted: PlantedFault) => suffer(planted, actors))
  // The port must not keep the thread alive.
  port?.unref()
}

export function suffer({ actor, fault }: PlantedFault, actors: FaultyActors): void {
  if (fault === 'throw') actors[actor]?.receive(JSON.parse(MALFORMED[actor]))
  else if (fault === 'exit') process.exit(3)
  else {
    const allocated: unknown[] = []
    // A thread of Node.js 24 ignores its heap limit while it allocates only small arrays.
    for (;;) allocated.push(new Array(131_072).fill(allocated.length))
  }
}

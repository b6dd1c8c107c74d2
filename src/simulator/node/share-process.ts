/** One process of a shared member. The share itself is in `test/simulator/objects/share/`. */
import type { ActorEvents, Actors } from '../../cluster/environment.ts'
import type { LinkStreams } from '../../links/context.ts'
import type { StreamEvents } from '../../mail/transport.ts'
import type { Settings } from '../../options/options.ts'
import type { SimulatedMainThread } from './main-thread.ts'
import type { SimulatedNode } from './node.ts'

export interface ShareProcess {
  readonly node: SimulatedNode
  readonly isUp: boolean
  readonly isHost: boolean
  startActors(settings: Settings, events: ActorEvents, thread: SimulatedMainThread): Promise<Actors>
  linkStreams(events: StreamEvents, run: (task: () => void) => void): LinkStreams
  kill(): void
}

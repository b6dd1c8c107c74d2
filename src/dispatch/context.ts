/** The services shared by all components of dispatch. */
import type { Clock } from '../mail/actor.ts'
import type { Settings } from '../options/options.ts'
import { Counters } from '../util/counters.ts'
import type { DispatchEnvironment } from './environment.ts'
import { MemberView } from './member-view.ts'

export interface DispatchContext {
  readonly settings: Settings
  readonly environment: DispatchEnvironment
  readonly clock: Clock
  /** The name of this node in UTF-8. */
  readonly ownName: Uint8Array
  readonly members: MemberView
  readonly counters: Counters
}

export function createContext(settings: Settings, environment: DispatchEnvironment): DispatchContext {
  const ownName = new TextEncoder().encode(settings.nodeName)
  const members = new MemberView(ownName, environment.members)
  return { settings, environment, clock: { now: 0 }, ownName, members, counters: new Counters() }
}

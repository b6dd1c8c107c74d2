/**
 * The services shared by all components of the detector. None of them decides whether a peer is alive.
 */
import type { Clock } from '../mail/actor.ts'
import { LocalNode } from '../mail/local-node.ts'
import { framingOf } from '../options/encryption.ts'
import type { Settings } from '../options/options.ts'
import { Counters } from '../util/counters.ts'
import { TimerLag } from '../util/timer-lag.ts'
import type { Framing } from '../wire/framing/framing.ts'
import type { DetectorEnvironment } from './environment.ts'
import { PacketSender } from './packet-sender.ts'
import { Pings } from './pings.ts'
import { ProbeList } from './probe/probe-list.ts'

export interface DetectorContext {
  readonly settings: Settings
  readonly environment: DetectorEnvironment
  readonly clock: Clock
  readonly timerLag: TimerLag
  readonly self: LocalNode
  readonly framing: Required<Framing>
  readonly packetSender: PacketSender
  /** In-flight pings. */
  readonly pings: Pings
  /** The peers, in probe order. */
  readonly probeList: ProbeList
  readonly counters: Counters
}

export function createContext(settings: Settings, environment: DetectorEnvironment): DetectorContext {
  const clock = { now: 0 }
  const self = new LocalNode()
  const counters = new Counters()
  const framing = framingOf(settings, (bytes) => environment.fillRandom(bytes))
  const packetSender = new PacketSender({ settings, environment, clock, framing, counters })
  const pings = new Pings({ settings, environment, clock, self, packetSender, counters })
  const probeList = new ProbeList(environment.random, environment.records)
  const timerLag = new TimerLag(clock, settings.probeInterval, () => probeList.peers + 1)
  return { settings, environment, clock, timerLag, self, framing, packetSender, pings, probeList, counters }
}

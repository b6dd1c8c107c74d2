/** The mechanisms of ordered user events. */
import type { Mechanism } from '../mechanism.ts'
import { skip, swap } from '../switches.ts'

export const EVENTS: readonly Mechanism[] = [
  {
    name: 'events/direct',
    does: 'the sender sends each event to all members',
    edits: [skip('gossip/events/direct-events.ts', '#listReceivers(): number[] {', '[]')],
    scene: { incident: 'event-stream', members: 10 },
    figure: 'kB',
    measures: 'bytes for 400 events to 10 members in 2 s',
    seeds: 1,
  },
  {
    name: 'events/repair',
    does: 'a member requests missing events',
    edits: [swap('gossip/events/event-repair.ts', 'this.#routes.rowOf(peer) < 0', 'true')],
    scene: { incident: 'event-stream-in-outage', members: 10 },
    figure: 'ms',
    measures: 'longest delay of those events after an outage of 0.1 s',
    seeds: 2,
  },
  {
    name: 'events/gossip-under-loss',
    does: 'events are gossiped while probes show packet loss',
    edits: [skip('detector/probe/path-stats.ts', 'get hasLoss(): boolean {', 'false')],
    scene: { incident: 'event-stream', members: 10, loss: 0.25 },
    figure: 'ms',
    measures: 'longest delay of those events at 25% loss',
    seeds: 2,
  },
  {
    name: 'events/repeat',
    does: 'the last event is sent twice',
    edits: [
      skip('gossip/events/direct-events.ts', 'repeatLast(): void {', 'void (this.#repeat = undefined)'),
    ],
    scene: { incident: 'event-lost-once', members: 10 },
    figure: 'ms',
    measures: 'delay of a single event whose datagram is lost',
    seeds: 4,
  },
  {
    name: 'events/newest',
    does: 'pings carry the newest sequence numbers',
    edits: [
      skip('gossip/events/event-repair.ts', 'onNewest({ from, ip, port, newest }: NewestEvents): void {'),
    ],
    scene: { incident: 'event-in-outage', members: 10 },
    figure: 'ms',
    measures: 'delay of a single event after an outage of 0.9 s',
    seeds: 4,
  },
  {
    name: 'events/relayed-repair',
    does: 'a request for events also goes through a relay',
    edits: [swap('gossip/events/event-repair.ts', 'silentPolls > RELAY_AFTER_POLLS', 'false')],
    scene: { incident: 'events-past-broken-pair', members: 10 },
    figure: 'ms',
    measures: 'longest delay of events between two members that cannot reach each other',
    seeds: 8,
  },
  {
    name: 'events/repair-by-others',
    does: 'other members resend the events of a sender',
    edits: [skip('gossip/events/event-repair.ts', 'preferred: Uint8Array | undefined): Route | undefined {')],
    scene: { incident: 'events-of-crashed-sender', members: 10 },
    figure: 'ms',
    measures: 'longest delay of the missed events of a sender that has crashed',
    seeds: 4,
  },
  {
    name: 'events/window',
    does: 'a sender stays at most 512 events ahead of its receivers',
    edits: [skip('gossip/events/send-window.ts', 'isFull({ newest }: SenderSequence): boolean {', 'false')],
    scene: { incident: 'event-flood', members: 4 },
    figure: 'count',
    measures: 'most events that wait for a slow member in a flood of 5,000',
    seeds: 1,
  },
]

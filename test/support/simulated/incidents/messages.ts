/** User events and queries, also where some of them are lost. */
import type { SimulatedNode } from '../simulator.ts'
import type { PoolFleet, PoolIncidents } from './pool-fleet.ts'

type Send = (sender: SimulatedNode) => void

const QUERIES = 100
const FLOOD_EVENTS = 5_000
const PAYLOAD = 'x'.repeat(32)

/** Waits until the running members have all events that `act` sends, and returns the longest delay. */
export async function longestEventDelay(fleet: PoolFleet, act: (send: Send) => unknown): Promise<number> {
  const sentAt = new Map<string, number>()
  const counts = new Map<string, number>()
  let longestMs = 0
  fleet.onTransition = ({ kind, name, observer, at }) => {
    const from = kind === 'user' ? sentAt.get(name) : undefined
    if (from === undefined) return
    counts.set(observer, (counts.get(observer) ?? 0) + 1)
    longestMs = Math.max(longestMs, at - from)
  }
  await act((sender) => {
    const name = `event-${Math.round(fleet.now)}-${sentAt.size}`
    sentAt.set(name, fleet.now)
    fleet.world.event(sender, name, PAYLOAD)
  })
  const { running } = fleet
  const waitedMs = fleet.until(() => running.every(({ name }) => counts.get(name) === sentAt.size))
  return Number.isFinite(waitedMs) ? longestMs : waitedMs
}

/** 200 events a second. */
async function stream(fleet: PoolFleet, send: () => void, count = 400): Promise<void> {
  for (let i = 0; i < count; i++) {
    send()
    await fleet.advance(5)
  }
}

/** Counts the missed deliveries of queries, which nothing repairs. */
async function countMissedQueries(
  fleet: PoolFleet,
  intervalMs: number,
  nextSender: () => SimulatedNode,
): Promise<number> {
  let missed = QUERIES * fleet.running.length
  fleet.onTransition = ({ kind }) => {
    if (kind === 'query') missed--
  }
  for (let i = 0; i < QUERIES; i++) {
    nextSender().queries.ask({ name: `query-${i}` })
    await fleet.advance(intervalMs)
  }
  await fleet.advance(5_000)
  return missed
}

export const MESSAGES = {
  event: (fleet) => longestEventDelay(fleet, (send) => send(fleet.pick(1)[0])),
  'event-stream': (fleet) => longestEventDelay(fleet, (send) => stream(fleet, () => send(fleet.running[0]))),

  'event-stream-in-outage': (fleet) =>
    longestEventDelay(fleet, (send) => {
      fleet.after(500, () => fleet.world.network.blackout(fleet.pick(1)[0], 100))
      return stream(fleet, () => send(fleet.running[0]))
    }),

  /** The last event of a sender leaves no gap. */
  'event-in-outage': (fleet) =>
    longestEventDelay(fleet, (send) => {
      fleet.world.network.blackout(fleet.pick(1)[0], 900)
      send(fleet.running[0])
    }),

  /** Only the datagrams of one instant are lost. */
  'event-lost-once': (fleet) =>
    longestEventDelay(fleet, (send) => {
      fleet.world.network.blackout(fleet.pick(1)[0], 20)
      send(fleet.running[0])
    }),

  /** The sender has no time for a repeat. */
  'event-of-killed-sender': (fleet) =>
    longestEventDelay(fleet, async (send) => {
      const [sender, receiver] = fleet.pick(2)
      fleet.world.network.cut(sender, receiver, 'udp')
      send(sender)
      await fleet.advance(5)
      fleet.kill([sender])
    }),

  'events-past-broken-pair': (fleet) =>
    longestEventDelay(fleet, (send) => {
      const [sender, receiver] = fleet.pick(2)
      fleet.world.split([sender], [receiver])
      return stream(fleet, () => send(sender), 20)
    }),

  /** A member misses the last events of a sender, which then crashes. */
  'events-of-crashed-sender': (fleet) =>
    longestEventDelay(fleet, async (send) => {
      const [sender, receiver] = fleet.pick(2)
      fleet.world.network.cut(sender, receiver, 'udp')
      await stream(fleet, () => send(sender), 20)
      await fleet.advance(100)
      fleet.kill([sender])
    }),

  /** 5,000 events at once, while the turns of one member are slow. The most events that it is behind the sender. */
  async 'event-flood'(fleet) {
    const [sender, slow] = fleet.pick(2)
    let [behind, peak, received] = [0, 0, 0]
    fleet.onTransition = ({ kind, observer }) => {
      if (kind !== 'user') return
      if (observer === sender.name) peak = Math.max(peak, ++behind)
      if (observer === slow.name) [behind, received] = [behind - 1, received + 1]
    }
    slow.slow(200)
    for (let i = 0; i < FLOOD_EVENTS; i++) fleet.world.event(sender, `event-${i}`, PAYLOAD)
    fleet.until(() => received === FLOOD_EVENTS)
    return peak
  },

  /** The time until all members have answered. */
  query(fleet) {
    const { running } = fleet
    for (const node of running) node.queries.answer = () => Uint8Array.of(1)
    const { answers } = fleet.pick(1)[0].queries.ask({ name: 'load' })
    return fleet.until(() => answers.length >= running.length)
  },

  queries: (fleet) => countMissedQueries(fleet, 100, () => fleet.pick(1)[0]),
  'queries-past-broken-pair'(fleet) {
    const [sender, receiver] = fleet.pick(2)
    fleet.world.split([sender], [receiver])
    return countMissedQueries(fleet, 1_000, () => sender)
  },
} satisfies PoolIncidents

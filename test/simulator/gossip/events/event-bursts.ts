/** Many user events in a row, and what each member has of them in the end. */
import { CALM } from '../../../../src/simulator/network.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import { World } from '../../../../src/simulator/world.ts'

export interface Burst {
  members: number
  senders: number
  /** In all. */
  events: number
  perSecond: number
  /** Share of datagrams that are lost. */
  loss: number
  seed?: number
  /** Called before each event. */
  before?(sent: number, world: World, nodes: readonly SimulatedNode[]): void
}

/** What is wrong, added up over all members. `unnamed`: events without their sender. */
export interface BurstResult {
  missing: number
  twice: number
  outOfOrder: number
  unnamed: number
  lost: number
  /** Milliseconds after which the slowest event has reached everybody. */
  slowest: number
}

/** Nothing is wrong. */
export const WHOLE = { missing: 0, twice: 0, outOfOrder: 0, unnamed: 0, lost: 0 }

/** A burst that needs repairs. */
export const ON_BAD_NETWORK: Burst = { members: 6, senders: 2, events: 100, perSecond: 200, loss: 0.5 }

/** Time for repairs after the last event, in ms. */
const REPAIRS = 15_000

export function playBurst({
  members,
  senders,
  events,
  perSecond,
  loss,
  seed = 1,
  before,
}: Burst): BurstResult {
  const world = new World({ seed })
  const nodes = world.pool(members)
  world.runUntil(() => world.isOneView(), 60_000)
  world.run(5_000)
  world.network.weather = { ...CALM, loss }
  const from = world.transitions.length
  const sentAt: number[] = []
  for (let sent = 0; sent < events; sent++) {
    before?.(sent, world, nodes)
    sentAt.push(world.now)
    world.event(nodes[sent % senders], 'burst', String(sent))
    world.run(1_000 / perSecond)
  }
  world.run(REPAIRS)
  const result = { ...WHOLE, slowest: 0 }
  const had = new Map(nodes.map(({ name }) => [name, new Set<number>()]))
  const last = new Map<string, number>()
  for (const { kind, observer, source, detail, at } of world.transitions.slice(from)) {
    if (kind === 'lost') result.lost += Number(detail)
    if (kind !== 'user') continue
    const event = Number(detail.split(' ')[1])
    const series = `${observer} ${event % senders}`
    if (source !== nodes[event % senders].name) result.unnamed += 1
    // A sender that was started again gets its old events again.
    if (source !== observer && had.get(observer)?.has(event)) result.twice += 1
    if (source !== observer && event < (last.get(series) ?? 0)) result.outOfOrder += 1
    had.get(observer)?.add(event)
    last.set(series, event)
    result.slowest = Math.max(result.slowest, at - sentAt[event])
  }
  for (const events of had.values()) result.missing += sentAt.length - events.size
  return result
}

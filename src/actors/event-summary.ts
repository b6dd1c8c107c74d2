/**
 * The user events that a shared member has delivered, as one process knows them. When a process
 * attaches again, the difference between two summaries is what it has missed.
 */
import { toLatin } from '../util/bytes.ts'
import { BoundedMap } from '../util/rate-limits.ts'
import type { EventReader } from './event-records.ts'

/** Beyond it, the sender that has been silent for the longest time is forgotten. */
const MAX_STREAMS = 4_096

/** The sequence numbers of one process of a sender: the first one, and the one after the last. */
type Range = readonly [first: number, next: number]

export interface EventSummary {
  streams: (readonly [key: string, range: Range])[]
  /** The Lamport time after the last event. */
  nextTime: number
  /** The same for the events of Serf agents, which have no sequence numbers. */
  nextAgentTime: number
}

export class SummedEvents {
  readonly #streams = new BoundedMap<string, Range>(MAX_STREAMS)
  #nextTime = 0
  #nextAgentTime = 0

  get summary(): EventSummary {
    return { streams: [...this.#streams], nextTime: this.#nextTime, nextAgentTime: this.#nextAgentTime }
  }

  add(event: EventReader): void {
    const { seq, lamportTime } = event
    this.#nextTime = Math.max(this.#nextTime, lamportTime + 1)
    if (seq > 0) this.#extend(keyOf(event), [seq, seq + 1])
    else this.#nextAgentTime = Math.max(this.#nextAgentTime, lamportTime + 1)
  }

  merge({ streams, nextTime, nextAgentTime }: EventSummary): void {
    for (const [key, range] of streams) this.#extend(key, range)
    this.#nextTime = Math.max(this.#nextTime, nextTime)
    this.#nextAgentTime = Math.max(this.#nextAgentTime, nextAgentTime)
  }

  /** An event of a Serf agent counts as known if it is not later than all known events. */
  has(event: EventReader): boolean {
    if (event.lostEvents > 0) return false
    if (event.seq === 0) return event.lamportTime < this.#nextTime
    return event.seq < (this.#streams.get(keyOf(event))?.[1] ?? 0)
  }

  /** Counts the events of a later summary that are missing here. Those of agents count as one. */
  countMissing({ streams, nextAgentTime }: EventSummary): number {
    let count = nextAgentTime > this.#nextTime ? 1 : 0
    for (const [key, [first, next]] of streams)
      count += Math.max(0, next - (this.#streams.get(key)?.[1] ?? first))
    return count
  }

  #extend(key: string, [first, next]: Range): void {
    const [knownFirst, knownNext] = this.#streams.get(key) ?? [first, next]
    this.#streams.set(key, [Math.min(first, knownFirst), Math.max(next, knownNext)])
  }
}

function keyOf({ processNumber, senderName }: EventReader): string {
  return `${processNumber} ${toLatin(senderName)}`
}

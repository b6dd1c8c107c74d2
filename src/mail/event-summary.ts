/**
 * A summary of the user events that a shared member has delivered, as seen by one process. When a
 * process reattaches, the difference between two summaries is what it missed.
 */

import { BoundedMap } from '../util/bounded-map.ts'
import { toLatin } from '../util/bytes.ts'
import type { SequencePosition } from './event-position.ts'
import type { EventReader } from './event-records.ts'

/** Beyond this, the least recently active sender is evicted. */
const MAX_SEQUENCES = 4_096

/** The sequence numbers of one sender process, as a half-open range. */
type Range = readonly [first: number, next: number]

export interface EventSummary {
  /** The sequences. The handshake of a share has this field, so its name stays. */
  streams: (readonly [key: string, range: Range])[]
  /** The Lamport time after the last event. */
  nextTime: number
  /** Like `nextTime`, for events from Serf agents, which have no sequence numbers. */
  nextAgentTime: number
}

export class SummedEvents {
  readonly #sequences = new BoundedMap<string, Range>(MAX_SEQUENCES)
  #nextTime = 0
  #nextAgentTime = 0

  get summary(): EventSummary {
    return { streams: [...this.#sequences], nextTime: this.#nextTime, nextAgentTime: this.#nextAgentTime }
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

  /** An event from a Serf agent counts as seen unless it is newer than all seen events. */
  has(event: EventReader): boolean {
    if (event.lostEvents > 0) return false
    if (event.seq === 0) return event.lamportTime < this.#nextTime
    return event.seq < (this.#sequences.get(keyOf(event))?.[1] ?? 0)
  }

  /** Counts the events of a newer summary that are missing here. Agent events count as one. */
  countMissing({ streams, nextAgentTime }: EventSummary): number {
    let count = nextAgentTime > this.#nextTime ? 1 : 0
    for (const [key, [first, next]] of streams)
      count += Math.max(0, next - (this.#sequences.get(key)?.[1] ?? first))
    return count
  }

  /** The positions of the sequences that have had no event since an older summary. */
  unchangedSince({ streams }: EventSummary): SequencePosition[] {
    return streams
      .filter(([key, [, next]]) => this.#sequences.get(key)?.[1] === next)
      .map(([key, [, next]]) => ({ ...sequenceOf(key), next, lamportTime: 0 }))
  }

  #extend(key: string, [first, next]: Range): void {
    const [knownFirst, knownNext] = this.#sequences.get(key) ?? [first, next]
    this.#sequences.set(key, [Math.min(first, knownFirst), Math.max(next, knownNext)])
  }
}

function keyOf({ processNumber, senderName }: EventReader): string {
  return `${processNumber} ${toLatin(senderName)}`
}

function sequenceOf(key: string): Pick<SequencePosition, 'source' | 'processNumber'> {
  const space = key.indexOf(' ')
  return { source: key.slice(space + 1), processNumber: Number(key.slice(0, space)) >>> 0 }
}

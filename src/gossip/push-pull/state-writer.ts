/**
 * Writes this node's state for a push/pull: all members, then Serf's part with Lamport times,
 * members that left, recent user events, and the sequence numbers of their senders. See
 * `memberlist.sendLocalState` and Serf's `delegate.LocalState`.
 *
 * A state that is too large for peers is sent in parts, a different one each time. So are the members
 * that departed long ago, which only Serf's part names. An old cluster has thousands of them.
 */

import type { SeenEvent } from '../../mail/event-records.ts'
import { STATUS } from '../../mail/event-records.ts'
import { parseIp } from '../../wire/address.ts'
import { writeNodeFromSlab, writePushPullHeader } from '../../wire/messages/claim.ts'
import { maxBytesOf, type SequenceSummary } from '../../wire/messages/event-repair.ts'
import { type EventSlot, writePushPullState } from '../../wire/messages/push-pull-state.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { GossipContext } from '../context.ts'
import type { GossipEnvironment } from '../environment.ts'
import type { UserEvents } from '../events/user-events.ts'
import type { Reason } from '../streams/exchange.ts'
import type { MemberTable } from '../table/member-table.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'
import { StateSize } from './state-size.ts'

/** About 5 ms of work. */
const MEMBERS_PER_SLICE = 2048
/** Extra bytes for the writer, since the state may have grown since the last one. */
const SPARE_BYTES = 256
/** Bytes that Serf's part needs for each member, beside its name. */
const TIME_BYTES = 20
/** With this many members, a state may be too large. */
const PINNING_THRESHOLD = 16_384
const MAX_PINNED_MEMBERS = 64
/** With more long-departed members than this, a state has only those among this many rows. */
const MAX_DEPARTED_MEMBERS = 512

export interface WrittenState {
  message: Uint8Array
  /** Bytes of Serf's part. */
  userStateLength: number
}

export class StateWriter {
  readonly size: StateSize
  readonly #context: GossipContext
  readonly #environment: GossipEnvironment
  readonly #events: UserEvents
  /** The row with which the next state begins: where the last one ended, if it was a part. */
  #nextPart = 0
  #nextDeparted = 0
  /** Length of the last state: the next one is about as long. */
  #lastLength = 0

  constructor(context: GossipContext, environment: GossipEnvironment, events: UserEvents) {
    this.#context = context
    this.#environment = environment
    this.#events = events
    this.size = new StateSize(context.log)
  }

  /** Writes the state for the peer at an address as one message. */
  *write(reason: Reason, ip: string): Generator<void, WrittenState> {
    const { members, counters } = this.#context
    const isKnown = reason === 'sync' ? this.#environment.rowsKnownTo?.(ip) : undefined
    const body = new Writer(this.#lastLength + SPARE_BYTES)
    const sequences = this.#events.starts.summarize()
    const room = this.size.roomBeside(this.#events.seen.stateBytes + maxBytesOf(sequences))
    const inSerf: number[] = []
    const { rowCount } = members
    const first = this.#nextPart % Math.max(1, rowCount)
    const pinned = members.size >= PINNING_THRESHOLD ? this.#rowsOfBoth(ip) : []
    const isPostponed = this.#postponedRows()
    let count = 0
    let timeBytes = 0
    this.#nextPart = 0
    for (let i = -pinned.length; i < rowCount; i++) {
      if (i % MEMBERS_PER_SLICE === MEMBERS_PER_SLICE - 1) yield
      const row = i < 0 ? pinned[i + pinned.length] : (first + i) % rowCount
      if (i >= 0 && isPostponed?.(row)) continue
      if (!members.isUsed(row) || isKnown?.(row) || (i >= 0 && pinned.includes(row))) continue
      if (body.length + timeBytes > room.members || timeBytes > room.times) {
        this.#nextPart = row
        break
      }
      const offsets = members.offsets(row)
      if (members.state[row] !== NODE_STATE.forgotten) {
        writeNodeFromSlab(body, offsets, {
          incarnation: members.incarnation.get(row),
          port: members.port[row],
          versions: members.versions.bytes(members.versionSet.get(row)),
          state: members.state[row],
          stamp: members.stamp(row),
        })
        count += 1
      }
      if (members.status[row] === STATUS.none) continue
      inSerf.push(row)
      const names = members.status[row] === STATUS.left ? 2 : 1
      timeBytes += TIME_BYTES + (offsets.meta - offsets.name) * names
    }
    const nodesLength = body.length
    this.#writeUserState(body, inSerf, sequences)
    this.#lastLength = body.length
    const head = new Writer()
    const userStateLength = body.length - nodesLength
    writePushPullHeader(head, { join: reason === 'join', nodes: count, userStateLength })
    const message = new Uint8Array(head.length + body.length)
    message.set(head.view())
    message.set(body.view(), head.length)
    counters.set('memberlist.size.local', message.length)
    return { message, userStateLength }
  }

  /** Selects the long-departed members that wait for a later state. */
  #postponedRows(): ((row: number) => boolean) | undefined {
    const { members } = this.#context
    if (members.countOf(NODE_STATE.forgotten) <= MAX_DEPARTED_MEMBERS) return undefined
    const first = this.#nextDeparted < members.rowCount ? this.#nextDeparted : 0
    const end = first + MAX_DEPARTED_MEMBERS
    this.#nextDeparted = end
    return (row) => members.state[row] === NODE_STATE.forgotten && (row < first || row >= end)
  }

  /**
   * The rows of this node and of the members at an address. They are in every part, because a peer
   * that is missing from a state concludes that it was rejected.
   */
  #rowsOfBoth(ip: string): number[] {
    const { members, self } = this.#context
    const rows = [self.row]
    const address = parseIp(ip)
    if (address === undefined) return rows
    for (let row = 0; row < members.rowCount && rows.length < MAX_PINNED_MEMBERS; row++) {
      const isThere =
        members.isUsed(row) && members.hasAddress(row, address, 0, address.length, members.port[row])
      if (isThere && row !== self.row) rows.push(row)
    }
    return rows
  }

  /** Writes Serf's part. `rows` are the members of this state that Serf knows. */
  #writeUserState(writer: Writer, rows: readonly number[], sequences: SequenceSummary[]): void {
    const { members, lamport, self } = this.#context
    // Members may have been removed between two slices.
    const known = rows.filter((row) => members.isUsed(row) && members.status[row] !== STATUS.none)
    const left = known.filter((row) => members.status[row] === STATUS.left).map((row) => members.name(row))
    writePushPullState(writer, {
      lamportTime: lamport.members.time,
      eventTime: lamport.events.time,
      queryTime: lamport.queries.time,
      left,
      ...(sequences.length > 0 && { senders: { from: members.name(self.row), sequences } }),
      statuses: {
        count: known.length,
        each: (visit) => {
          for (const row of known) {
            const { bytes, name, meta } = members.offsets(row)
            visit(bytes, timeInState(members, row), name, meta)
          }
        },
      },
      slots: this.#events.seen.slots.map((slot) =>
        slot === undefined
          ? undefined
          : { lamportTime: slot.lamportTime, events: slot.events.map(asWritten) },
      ),
    })
  }
}

function asWritten(event: SeenEvent): EventSlot['events'][number] {
  const { bytes, processNumber, seq } = event
  const source = bytes.subarray(event.sourceStart, event.sourceEnd)
  return {
    name: bytes.subarray(event.nameStart, event.nameEnd),
    payload: event.payloadNil ? null : bytes.subarray(event.payloadStart, event.payloadEnd),
    origin: seq === 0 ? undefined : { source, processNumber, seq },
  }
}

/**
 * A member's status time in a state. Serf reads it as the time of a join, and then ignores a leave
 * with the same time, which would turn the leave into a failure. A leaving member therefore gets
 * the preceding time.
 */
function timeInState(members: MemberTable, row: number): number {
  const time = members.statusTime(row)
  return members.status[row] === STATUS.leaving ? Math.max(0, time - 1) : time
}

/**
 * Reports that another process has replaced that of an active member. A member that has failed or
 * left gets a join event instead. `own-process.ts` is the other side.
 *
 *     known process         a mark arrives
 *     another ID            a restart if its incarnation and generation are both higher. Otherwise
 *                           the member is sent the known mark, and exceeds it if it is the newer one
 *     none, or the same ID  a restart if the member was listed without a mark, at an incarnation
 *                           that the process has found in use
 *
 * Serf agents drop the mark from alive messages, but forward join intents unchanged.
 */
import { BoundedMap } from '../../util/bounded-map.ts'
import { textOf, toLatin } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import type { Claim } from '../../wire/messages/claim.ts'
import { isLater, markAt, type ProcessMark } from '../../wire/messages/process-mark.ts'
import type { JoiningProcess } from '../../wire/messages/user-events.ts'
import type { GossipContext } from '../context.ts'
import { isActive } from '../table/protocol-rules.ts'
import type { Corrections } from './corrections.ts'
import { RestartHints } from './restart-hints.ts'
import type { Successors } from './successors.ts'

/** Intents that wait for their alive message. Beyond this the oldest is dropped, and push/pulls repair it. */
const MAX_EARLY_INTENTS = 1_024
const EARLY_INTENT_TTL_MS = 30_000
const MAX_NAME_BYTES = 1_024

export class Restarts {
  readonly #context: GossipContext
  readonly #corrections: Corrections
  readonly #successors: Successors
  readonly #hints: RestartHints
  /** By name. */
  readonly #early = new BoundedMap<string, JoiningProcess & { receivedAt: number }>(MAX_EARLY_INTENTS)

  constructor(context: GossipContext, corrections: Corrections, successors: Successors) {
    this.#context = context
    this.#corrections = corrections
    this.#successors = successors
    this.#hints = new RestartHints(context)
  }

  /** A member is new, or has returned. */
  onListed(row: number, claim: Claim): void {
    this.#context.members.marks.list(row, claim.incarnation, markAt(claim.bytes, claim.markAt))
    this.#applyEarlyIntent(row)
  }

  /** An alive message about an active member is about to be accepted. `onAccepted` follows. */
  beforeAccept(row: number): void {
    this.#hints.beforeChange(row)
  }

  onAccepted(row: number, claim: Claim): void {
    this.#apply(row, markAt(claim.bytes, claim.markAt))
    this.#applyEarlyIntent(row)
    this.#infer(row)
  }

  /** An alive message or an entry of a state was not newer than the member's incarnation. */
  onOutdated(row: number, claim: Claim): void {
    // A restarted process that is still alone sends this on its acks. If the mark were taken now,
    // the process could not tell from this node's state that it was listed before.
    if (claim.isEntry || this.#context.members.marks.get(row) !== undefined)
      this.#apply(row, markAt(claim.bytes, claim.markAt))
  }

  /** A join intent has a mark. */
  onMarkedIntent(name: Uint8Array, sender: JoiningProcess): void {
    const { members, self, clock } = this.#context
    const row = members.find(name, 0, name.length)
    if (row === self.row || name.length > MAX_NAME_BYTES) return
    if (row >= 0 && this.#matches(row, sender)) return this.#apply(row, sender.mark)
    this.#early.set(toLatin(name), { ...sender, receivedAt: clock.now })
  }

  /** A live member has joined again. A time in a state does not show whether the intent had a mark. */
  onUnmarkedIntent(row: number, source: 'message' | 'state'): void {
    if (source === 'state' && this.#context.members.marks.get(row) !== undefined) return
    this.#hints.onJoinIntent(row)
    this.#infer(row)
  }

  /** Whether the table has the alive message of this process, and not that of a rival for the name. */
  #matches(row: number, { mark, address, port }: JoiningProcess): boolean {
    const { members } = this.#context
    return (
      isActive(members.state[row]) &&
      mark.incarnation <= members.incarnation.get(row) &&
      members.hasAddress(row, address, 0, address.length, port)
    )
  }

  #applyEarlyIntent(row: number): void {
    if (this.#early.size === 0) return
    const { members, clock } = this.#context
    const name = toLatin(members.name(row))
    const early = this.#early.get(name)
    if (early === undefined || !this.#matches(row, early)) return
    this.#early.delete(name)
    if (clock.now - early.receivedAt <= EARLY_INTENT_TTL_MS) this.#apply(row, early.mark)
  }

  #apply(row: number, mark: ProcessMark | undefined): void {
    const { members } = this.#context
    if (mark === undefined || !isActive(members.state[row])) return
    if (mark.incarnation > members.incarnation.get(row)) return
    const known = members.marks.get(row)
    if (known !== undefined && known.id !== mark.id) {
      const isNewer = mark.incarnation > known.incarnation && isLater(mark.generation, known.generation)
      return isNewer ? this.#report(row, mark) : this.#corrections.onOtherProcess(row)
    }
    const listedAt = members.marks.listedAt(row)
    if (mark.incarnation < listedAt) return
    const merged = known === undefined ? mark : newestOf(known, mark)
    if (listedAt > 0 && merged.since > listedAt) this.#report(row, merged)
    else members.marks.set(row, merged, listedAt)
  }

  #infer(row: number): void {
    if (this.#hints.hasBoth(row)) this.#report(row, undefined)
  }

  #report(row: number, mark: ProcessMark | undefined): void {
    const { members, outbox } = this.#context
    const incarnation = members.incarnation.get(row)
    if (mark === undefined) members.marks.list(row, incarnation)
    else members.marks.set(row, mark, 0)
    this.#successors.add(row)
    const previous = this.#hints.take(row)
    outbox.restart({
      type: 'member-restart',
      name: textOf(members.name(row)),
      ip: formatIp(members.address(row)),
      port: members.port[row],
      incarnation,
      process: mark?.isShared ? undefined : mark?.id,
      previous: { ...previous, incarnation: Math.max(previous.incarnation, (mark?.since ?? 0) - 1) },
    })
  }
}

/** Merges two marks of one process. Each number only grows, but starts over after a thread's crash. */
function newestOf(known: ProcessMark, mark: ProcessMark): ProcessMark {
  return {
    ...mark,
    generation: isLater(known.generation, mark.generation) ? known.generation : mark.generation,
    since: Math.max(known.since, mark.since),
    incarnation: Math.max(known.incarnation, mark.incarnation),
  }
}

/**
 * Detects members that restart too fast to be suspected. Both of these hints within five seconds,
 * in either order, mean a restart:
 *
 * - Its incarnation grew while it was alive. A refutation or new tags also cause this.
 * - It sent a join intent other than its first. A refutation of a forced leave also causes this,
 *   but is recognised by the member's status.
 *
 * A member that changes its tags and joins again within five seconds looks the same. A restart
 * without a join intent, such as Serf's rejoin from a snapshot, is not detected.
 */

import type { MemberRestart } from '../../mail/notices.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { formatIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'

const WINDOW_MS = 5_000
/** The limit for each kind of hint. */
const MAX_HINTS = 1_024

interface Hint {
  /** Detects that the row was reused for another member. */
  instance: number
  at: number
}

interface IncarnationHint extends Hint {
  previous: MemberRestart['previous']
}

export class RestartDetection {
  readonly #context: GossipContext
  /** By row. */
  readonly #grown = new BoundedMap<number, IncarnationHint>(MAX_HINTS)
  readonly #joined = new BoundedMap<number, Hint>(MAX_HINTS)

  constructor(context: GossipContext) {
    this.#context = context
  }

  /**
   * A message with a newer incarnation of an alive member is about to be applied. Of several within
   * the window the first counts.
   */
  beforeNewIncarnation(row: number): void {
    const { members, clock } = this.#context
    const instance = members.instance.get(row)
    const known = this.#grown.get(row)
    if (known !== undefined && known.instance === instance && clock.now - known.at <= WINDOW_MS) return
    const previous = {
      ip: formatIp(members.address(row)),
      port: members.port[row],
      incarnation: members.incarnation.get(row),
    }
    this.#grown.set(row, { instance, at: clock.now, previous })
  }

  /** The message is applied. */
  afterNewIncarnation(row: number): void {
    if (this.#joined.size > 0) this.#check(row)
  }

  /** A live member has sent a join intent other than its first. */
  onJoinIntent(row: number): void {
    const { members, clock } = this.#context
    this.#joined.set(row, { instance: members.instance.get(row), at: clock.now })
    this.#check(row)
  }

  #check(row: number): void {
    const { members, outbox } = this.#context
    const [growth, joined] = [this.#grown.get(row), this.#joined.get(row)]
    if (growth === undefined || joined === undefined) return
    const isSame = growth.instance === joined.instance && growth.instance === members.instance.get(row)
    if (!isSame || Math.abs(growth.at - joined.at) > WINDOW_MS) return
    this.#grown.delete(row)
    this.#joined.delete(row)
    const restart = {
      type: 'member-restart',
      name: new TextDecoder().decode(members.name(row)),
      ip: formatIp(members.address(row)),
      port: members.port[row],
      incarnation: members.incarnation.get(row),
      process: undefined,
      previous: growth.previous,
    } as const
    outbox.toDispatch({ type: 'restart', restart })
  }
}

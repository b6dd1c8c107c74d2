/**
 * Addresses of members that left. The automatic rejoin does not dial them: a leave is final, and a
 * node that starts there later may belong to another cluster. An address is dialled again after a
 * member of this cluster was alive there. Addresses of failed members are not in this list.
 */
import { EVENT, type MemberEventKind, STATUS } from '../../actors/event-records.ts'
import { BoundedMap } from '../../util/rate-limits.ts'
import { formatIp, formatPlace } from '../../wire/address.ts'
import type { MemberTable } from '../table/member-table.ts'

const MAX_ADDRESSES = 8_192

export class LeftPlaces {
  readonly #members: MemberTable
  /**
   * `seen`: the leave happened since the actors started. `restored`: it was known before an actor
   * crashed.
   */
  readonly #places = new BoundedMap<string, 'seen' | 'restored'>(MAX_ADDRESSES)

  constructor(members: MemberTable) {
    this.#members = members
  }

  get size(): number {
    return this.#places.size
  }

  /** An event about the member in a row is about to be sent. */
  onMemberEvent(kind: MemberEventKind, row: number): void {
    const status = this.#members.status[row]
    if (kind === EVENT.memberLeave) this.#places.set(this.#placeOf(row), 'seen')
    else if (kind === EVENT.memberRestored && status === STATUS.left)
      this.#places.set(this.#placeOf(row), 'restored')
    else if (this.#places.size > 0 && status === STATUS.alive) this.#places.delete(this.#placeOf(row))
  }

  has(ip: string, port: number): boolean {
    const place = formatPlace(ip, port)
    const known = this.#places.get(place)
    // Members of a snapshot come in no order, so another one may have been there later.
    return known === 'seen' || (known === 'restored' && !this.#isInUse(place))
  }

  #isInUse(place: string): boolean {
    const { status, rowCount } = this.#members
    for (let row = 0; row < rowCount; row++) {
      const isThere = status[row] === STATUS.alive || status[row] === STATUS.failed
      if (isThere && this.#members.isUsed(row) && this.#placeOf(row) === place) return true
    }
    return false
  }

  #placeOf(row: number): string {
    return formatPlace(formatIp(this.#members.address(row)), this.#members.port[row])
  }
}

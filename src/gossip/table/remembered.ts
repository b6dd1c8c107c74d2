/** Members that this node knew before a restart or a change of its address, as seeds. */

import type { SnapshotMember } from '../../actors/commands.ts'
import type { Self } from '../../actors/mail.ts'
import { fromLatin } from '../../util/bytes.ts'
import { formatPlace } from '../../wire/address.ts'

/** A member from before a restart. */
export interface Remembered {
  /** Its address in the form of a seed. */
  seed: string
  name: Uint8Array
}

/**
 * The remembered members except this one. Live ones come last, since the first are dropped
 * when there are too many.
 */
export function placesOf(members: readonly SnapshotMember[], self: Self): Remembered[] {
  const own = formatPlace(self.ip, self.port)
  const others = members.filter(({ name, address }) => name !== self.name && address !== own)
  const placed = (wanted: SnapshotMember['status']) =>
    others.filter(({ status }) => status === wanted).map(placeOf)
  return [...placed('failed'), ...placed('alive')]
}

/** The seed has the member's name, if that can stand before an address. */
function placeOf({ name, address }: SnapshotMember): Remembered {
  return { seed: /^[!-.0-~]+$/.test(name) ? `${name}/${address}` : address, name: fromLatin(name) }
}

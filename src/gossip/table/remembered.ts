/** Members that this node knew before a restart or a change of its address, as seeds. */

import type { SnapshotMember } from '../../mail/commands.ts'
import type { Self } from '../../mail/mail.ts'
import { fromLatin } from '../../util/bytes.ts'
import { formatAddress } from '../../wire/address.ts'

/** A member from before a restart. */
export interface RememberedMember {
  /** Its address in the form of a seed. */
  seed: string
  name: Uint8Array
}

/**
 * The remembered members except this one. Live ones come last, since the first are dropped if there
 * are too many.
 */
export function rememberedMembers(members: readonly SnapshotMember[], self: Self): RememberedMember[] {
  const own = formatAddress(self.ip, self.port)
  const others = members.filter(({ name, address }) => name !== self.name && address !== own)
  const withStatus = (wanted: SnapshotMember['status']) =>
    others.filter(({ status }) => status === wanted).map(toRemembered)
  return [...withStatus('failed'), ...withStatus('alive')]
}

/** The seed includes the member's name if that is valid in an address. */
function toRemembered({ name, address }: SnapshotMember): RememberedMember {
  return { seed: /^[!-.0-~]+$/.test(name) ? `${name}/${address}` : address, name: fromLatin(name) }
}

/**
 * The option `confirmedBy`. In a mixed cluster, members without an admission rule accept newcomers
 * that others reject, so the first member that responds proves nothing about the others.
 */

import type { ResolvedAddress } from '../../mail/mail.ts'
import { decodeText } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import { decodeTags, hasTagValue } from '../../wire/tags.ts'
import type { GossipContext } from '../context.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'

export interface RequiredMember {
  readonly name: Uint8Array
  readonly address: ResolvedAddress
}

/** The live members that match the option. */
export function requiredMembers({ members, self, settings }: GossipContext): RequiredMember[] {
  const { name, tags = {} } = settings.confirmedBy
  const wanted = Object.entries(tags)
  const matching: RequiredMember[] = []
  for (let row = 0; row < members.rowCount; row++) {
    if (row === self.row || !members.isUsed(row) || members.state[row] !== NODE_STATE.alive) continue
    if (name !== undefined && decodeText(members.name(row)) !== name) continue
    const memberTags = wanted.length === 0 ? {} : decodeTags(members.meta(row).slice())
    if (!wanted.every(([tag, value]) => hasTagValue(memberTags, tag, value))) continue
    const address = { ip: formatIp(members.address(row)), port: members.port[row] }
    matching.push({ name: members.name(row).slice(), address })
  }
  return matching
}

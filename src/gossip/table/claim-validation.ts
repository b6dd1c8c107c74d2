/** Validates alive messages, and compares them with the member table. */
import type { LocalNode } from '../../mail/local-node.ts'
import { isMapped } from '../../wire/address.ts'
import { type Claim, MAX_PEER_NAME_BYTES } from '../../wire/messages/claim.ts'
import type { MemberTable } from './member-table.ts'
import { FORBIDDEN_INCARNATION } from './protocol-rules.ts'

/**
 * The limit for the encoded tags. Like that for the name, it is far above what members may send
 * (`MAX_TAGS_BYTES`), because memberlist accepts any length.
 */
const MAX_META_BYTES = 16_384
const MAPPED_PREFIX_BYTES = 12
const VERSION_BYTES = 6

/** Why an alive message is dropped, as the name of its counter; empty if it is valid. */
export function unusableReason(claim: Claim): `drop.${string}` | '' {
  const addressLength = claim.addressEnd - claim.addressStart
  const { bytes, versionsStart } = claim
  if (claim.nodeEnd === claim.nodeStart) return 'drop.alive-no-name'
  if (claim.nodeEnd - claim.nodeStart > MAX_PEER_NAME_BYTES) return 'drop.alive-long-name'
  if (claim.metaEnd - claim.metaStart > MAX_META_BYTES) return 'drop.alive-long-meta'
  if (claim.incarnation === FORBIDDEN_INCARNATION) return 'drop.incarnation'
  if (addressLength !== 4 && addressLength !== 16) return 'drop.alive-address'
  // memberlist would store missing versions as zeros, and then reject every push/pull of the
  // cluster.
  if (claim.versionsEnd - versionsStart < VERSION_BYTES) return 'drop.alive-versions'
  const [pmin, pmax] = [bytes[versionsStart], bytes[versionsStart + 1]]
  return pmin === 0 || pmax === 0 || pmin > pmax ? 'drop.alive-versions' : ''
}

/** The offset of the address for comparison with IPv4 networks, skipping an IPv4-mapped prefix. */
export function addressStart(claim: Claim): number {
  const { bytes, addressStart: start, addressEnd: end } = claim
  return end - start === 16 && isMapped(bytes, start) ? start + MAPPED_PREFIX_BYTES : start
}

/** Old versions of memberlist omit the port, which then defaults to this node's. */
export function portOf(self: Pick<LocalNode, 'bindPort'>, claim: Claim): number {
  return claim.port === 0 ? self.bindPort : claim.port
}

/** Whether the member in a row has the address and port of a message. */
export function isAtAddress(
  { members, self }: { members: MemberTable; self: LocalNode },
  row: number,
  claim: Claim,
): boolean {
  return members.hasAddress(row, claim.bytes, claim.addressStart, claim.addressEnd, portOf(self, claim))
}

/**
 * Whether a message has the same incarnation, tags and versions as the table has for a row. The
 * address is not compared.
 */
export function isSameEntry(members: MemberTable, row: number, claim: Claim): boolean {
  return (
    claim.incarnation === members.incarnation.get(row) &&
    members.hasMeta(row, claim.bytes, claim.metaStart, claim.metaEnd) &&
    isSameVersions(members.versions.bytes(members.versionSet.get(row)), claim)
  )
}

function isSameVersions(versions: Uint8Array, claim: Claim): boolean {
  return versions.every((version, i) => claim.bytes[claim.versionsStart + i] === version)
}

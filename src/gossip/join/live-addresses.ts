/** Which addresses of seeds belong to no live member. */
import type { ResolvedAddress } from '../../mail/mail.ts'
import { isMapped, parseIp } from '../../wire/address.ts'
import type { MemberTable } from '../table/member-table.ts'

/** One pass over the live members, which creates no string per row. */
export function withoutLiveMember(
  members: MemberTable,
  addresses: readonly ResolvedAddress[],
): ResolvedAddress[] {
  const byHash = new Map<number, ResolvedAddress>()
  for (const address of addresses) {
    const bytes = parseIp(address.ip.split('%')[0])
    if (bytes !== undefined) byHash.set(hashOf(bytes, address.port), address)
  }
  for (const row of members.activeRowsExcept(-1))
    byHash.delete(hashOf(members.address(row), members.port[row]))
  return [...byHash.values()]
}

/** FNV-1a over address and port. After a collision, one address is not dialed. */
function hashOf(address: Uint8Array, port: number): number {
  let hash = 0x811c9dc5 ^ port
  // An IPv4 address has the same hash in 16 bytes as in 4.
  const start = address.length === 16 && isMapped(address) ? 12 : 0
  for (let i = start; i < address.length; i++) hash = Math.imul(hash ^ address[i], 0x01000193)
  return Math.imul(hash ^ (hash >>> 13), 0x5bd1e995) >>> 0
}

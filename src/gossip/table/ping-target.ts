import type { PingTarget } from '../../mail/mail.ts'
import type { MemberTable } from './member-table.ts'

/** The member in this row, as the target of a direct ping over UDP alone. */
export function pingTargetOf(members: MemberTable, row: number): PingTarget {
  return {
    row,
    instance: members.instance.get(row),
    name: members.name(row).slice(),
    address: members.address(row).slice(),
    port: members.port[row],
    protocolMax: members.versions.bytes(members.versionSet.get(row))[1],
    overTcp: false,
    relay: undefined,
  }
}

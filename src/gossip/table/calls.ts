import type { Call } from '../../mail/mail.ts'
import type { MemberTable } from './member-table.ts'

/** A call by a direct ping alone. */
export function callOf(members: MemberTable, row: number): Call {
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

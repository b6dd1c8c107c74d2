import { STATUS } from '../../mail/event-records.ts'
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

/** Whether a live member has the address of this failed one. A Serf agent warns about each ping for the old name. */
export function isReplaced(members: MemberTable, row: number): boolean {
  for (let i = 0; i < members.list.size; i++) {
    const other = members.list.at(i)
    if (members.status[other] !== STATUS.alive) continue
    if (members.port[other] === members.port[row] && members.sharesAddress(row, other)) return true
  }
  return false
}

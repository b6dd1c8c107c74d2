/** Tells Folkmoot members from Serf agents by their protocol versions. */
import { advertisesLinks } from '../../wire/messages/link-opener.ts'
import type { MemberTable } from './member-table.ts'

/** Positions of the lowest and highest Serf protocol among a member's versions. */
const DELEGATE_MIN = 3
const DELEGATE_MAX = 4

/** Whether a member advertises support for links. All such members can also request missing events. */
export function hasLinks(members: MemberTable, row: number): boolean {
  const versions = members.versions.bytes(members.versionSet.get(row))
  return advertisesLinks(versions[DELEGATE_MIN], versions[DELEGATE_MAX])
}

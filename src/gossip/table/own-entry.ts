/** How peers list this node in their states and messages, which shows whether a join succeeded. */

import type { LocalNode } from '../../mail/local-node.ts'
import { formatAddress, formatIp } from '../../wire/address.ts'
import { STATE } from '../../wire/message-types.ts'
import type { Claim } from '../../wire/messages/claim.ts'
import { isAtAddress, isSameEntry, portOf } from './claim-validation.ts'
import type { MemberTable } from './member-table.ts'
import { NODE_STATE } from './protocol-rules.ts'

interface Context {
  readonly members: MemberTable
  readonly self: LocalNode
}

/**
 * How a peer's state lists this node:
 *
 * - `current`: alive at its address, as in its newest alive message
 * - `older`: alive or suspect at its address, as in an older message
 * - `gone`: dead or left
 * - `elsewhere`: another member has its name
 * - `absent`: not at all
 */
export type EntryState = 'current' | 'older' | 'gone' | 'elsewhere' | 'absent'

export interface PeerEntry {
  state: EntryState
  /** The address in the entry, as `ip:port`; empty without an entry. */
  address: string
}

export const ABSENT: PeerEntry = { state: 'absent', address: '' }

export function isListed({ state }: PeerEntry): boolean {
  return state === 'current' || state === 'older'
}

/** Whether a claim is about this node. */
export function isAboutSelf({ members, self }: Context, { bytes, nodeStart, nodeEnd }: Claim): boolean {
  return self.row >= 0 && members.hasName(self.row, bytes, nodeStart, nodeEnd)
}

/** Whether an alive message is this node's own newest one. */
export function isOwnMessage(context: Context, claim: Claim): boolean {
  const { members, self } = context
  return (
    isAboutSelf(context, claim) &&
    isAtAddress(context, self.row, claim) &&
    isSameEntry(members, self.row, claim)
  )
}

/** Describes an entry about this node in a peer's state. */
export function entryOf(context: Context, claim: Claim): PeerEntry {
  const { members, self } = context
  const ip = formatIp(claim.bytes, claim.addressStart, claim.addressEnd)
  const address = formatAddress(ip, portOf(self, claim))
  if (claim.state !== STATE.alive && claim.state !== STATE.suspect) return { state: 'gone', address }
  if (!isAtAddress(context, self.row, claim)) return { state: 'elsewhere', address }
  const isCurrent = claim.state === STATE.alive && isSameEntry(members, self.row, claim)
  return { state: isCurrent ? 'current' : 'older', address }
}

/** The row of another member that is alive at the address in a claim, or -1. */
export function rowOfPeer(context: Context, claim: Claim): number {
  const { members, self } = context
  const row = members.find(claim.bytes, claim.nodeStart, claim.nodeEnd)
  const isAlive = row >= 0 && row !== self.row && members.state[row] === NODE_STATE.alive
  return isAlive && isAtAddress(context, row, claim) ? row : -1
}

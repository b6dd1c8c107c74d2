/** The result of a join, as pure functions of the evidence that `join-confirmation.ts` collects. */

import type { Doubt, Refusal } from '../../errors/joins.ts'
import type { LocalNode } from '../../mail/local-node.ts'
import type { ResolvedAddress } from '../../mail/mail.ts'
import type { Settings } from '../../options/options.ts'
import { decodeText } from '../../util/bytes.ts'
import { formatAddress } from '../../wire/address.ts'
import { isListed, type PeerEntry } from '../table/own-entry.ts'

export type JoinResult =
  | { kind: 'confirmed' }
  | { kind: 'refused'; reason: Refusal; detail: string }
  | { kind: 'unconfirmed'; reason: Doubt; detail: string }

/** A member that can confirm a join. */
export interface Peer {
  readonly address: ResolvedAddress
  hasAcked: boolean
  /** The entry for this member in the peer's latest state. */
  entry: PeerEntry
  /** Push/pulls that the confirmation has started with the peer, and those that returned a state. */
  pushPulls: number
  states: number
  /** The error of the last push/pull, or an empty string. */
  error: string
}

export interface JoinEvidence {
  /**
   * Whose evidence counts.
   *
   * - `any`: this member was alone, so any member that knows it has learned of it by this join.
   * - `seeds`: only the seeds that this join has reached.
   * - `required`: only members that match the option `confirmedBy`. UDP is known to work by then.
   */
  scope: 'any' | 'seeds' | 'required'
  peers: Peer[]
  /** A packet has arrived. */
  hasPacket: boolean
  /** This member's alive message has come back, or a ping with its name. */
  hasEcho: boolean
  /** A push/pull that another member started lists this member. */
  isListed: boolean
}

/** In the state from the join itself, an older entry belongs to an earlier process. */
function listsThisMember({ entry, states }: Peer): boolean {
  return states > 0 ? isListed(entry) : entry.state === 'current'
}

export function isConfirmed({ scope, peers, hasPacket, hasEcho, isListed }: JoinEvidence): boolean {
  if (scope === 'required') return peers.some(listsThisMember)
  if (scope === 'seeds') return peers.some((peer) => peer.hasAcked && listsThisMember(peer))
  const hasUdp = hasPacket || peers.some(({ hasAcked }) => hasAcked)
  return hasEcho || (hasUdp && (isListed || peers.some(listsThisMember)))
}

/** Whether a peer lists this member's name at an address where another process has responded. */
export function isNameTaken({ peers }: JoinEvidence, { contestedBy }: LocalNode): boolean {
  return peers.some(({ entry }) => entry.state === 'elsewhere' && entry.address === contestedBy)
}

export function nameTaken({ name }: LocalNode, address: string): JoinResult & { kind: 'refused' } {
  const ours = JSON.stringify(decodeText(name))
  return { kind: 'refused', reason: 'name', detail: `our name ${ours} is taken by the member at ${address}` }
}

/** Explains why a join was not confirmed in time. */
export function resultAfterTimeout(
  { scope, peers }: JoinEvidence,
  self: LocalNode,
  confirmedBy: Settings['confirmedBy'],
): JoinResult {
  if (peers.length === 0) {
    const detail = `no live member matches confirmedBy, ${JSON.stringify(confirmedBy)}`
    return { kind: 'unconfirmed', reason: 'missing', detail }
  }
  // A failed member keeps its name until it is reaped, unless a peer lets another address reclaim it.
  const isHeld = ({ state, address }: PeerEntry) =>
    scope === 'required' && state === 'gone' && address !== formatAddress(self.ip, self.port)
  const rival = peers.find(({ entry }) => entry.state === 'elsewhere' || isHeld(entry))
  if (rival !== undefined) return nameTaken(self, rival.entry.address)
  const addresses = peers.map(addressOf).join(', ')
  if (peers.some(listsThisMember)) {
    const detail = `no packet comes back from ${addresses}, although TCP works: is UDP blocked, or is the advertised address wrong?`
    return { kind: 'unconfirmed', reason: 'firewall', detail }
  }
  const rejecting = peers.find(({ entry, states }) => states > 0 && entry.state === 'absent')
  if (rejecting !== undefined) {
    const role = scope === 'required' ? 'matches confirmedBy' : 'responds'
    const detail = `${addressOf(rejecting)} ${role} and does not list us: an admission rule there rejects us`
    return { kind: 'refused', reason: 'rule', detail }
  }
  const errors = peers.filter(({ error }) => error !== '').map((peer) => `${addressOf(peer)}: ${peer.error}`)
  const detail = errors.length === 0 ? `${addresses} lists us as failed or left` : errors.join('; ')
  return { kind: 'unconfirmed', reason: 'silent', detail }
}

function addressOf({ address }: Peer): string {
  return formatAddress(address.ip, address.port)
}

/**
 * A state has no entry for a member that has failed or left long ago, so merging it does not correct a
 * node that has missed the departure. The peer may also have refused that member, or lost it in a
 * partition. So nothing is concluded: the detector only probes the member sooner.
 *
 * Merging does not end a running suspicion either. If the peer no longer has that suspect,
 * `lone-suspicions.ts` asks for the verdict.
 */
import { RowSet } from '../../util/row-set.ts'
import { Claim, readPushPullNode } from '../../wire/messages/claim.ts'
import { Reader } from '../../wire/msgpack/reader.ts'
import type { GossipContext } from '../context.ts'
import type { SuspicionTimers } from '../membership/suspicion.ts'
import type { PeerNodes } from '../streams/exchange.ts'
import { isActive, NODE_STATE } from '../table/protocol-rules.ts'

const MEMBERS_PER_SLICE = 2_048
/** Further ones wait for their regular probes. */
const MAX_UNLISTED_MEMBERS = 32

export type OnUnlisted = (rows: readonly number[]) => void

export function* probeUnlisted(
  context: GossipContext,
  suspicions: SuspicionTimers,
  state: PeerNodes,
  onUnlisted?: OnUnlisted,
): Generator<void, void> {
  const { members, self } = context
  const reader = new Reader().reset(state.bytes, state.nodesStart)
  const claim = new Claim()
  const listed = new RowSet()
  for (let i = 1; i <= state.nodes && readPushPullNode(claim, reader); i++) {
    const row = members.find(claim.bytes, claim.nodeStart, claim.nodeEnd)
    if (row >= 0) listed.add(row)
    if (row >= 0 && !isActive(claim.state)) suspicions.setEndedElsewhere(row)
    if (i % MEMBERS_PER_SLICE === 0) yield
  }
  const unlisted = members.activeRowsExcept(self.row).filter((row) => !listed.has(row))
  for (const row of unlisted) suspicions.setEndedElsewhere(row)
  const probed = probeSoon(context, unlisted)
  if (probed.length > 0) onUnlisted?.(probed)
}

/** Has the detector ping the members, and probe the silent ones first. Returns the rows that it pings. */
export function probeSoon({ members, outbox }: GossipContext, rows: readonly number[]): number[] {
  const alive = rows.filter((row) => members.state[row] === NODE_STATE.alive).slice(0, MAX_UNLISTED_MEMBERS)
  const peers = alive.map((row) => ({ row, instance: members.instance.get(row) }))
  if (peers.length > 0) outbox.toDetector({ type: 'probe-soon', peers })
  return alive
}

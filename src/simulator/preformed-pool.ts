/**
 * Clusters whose members know each other from the start. A cluster of thousands also forms by
 * joins, but the work grows with the square of its size.
 *
 * If nodes share their records, only the first two get all members in a push/pull. The others copy
 * the tables of these two, see `Template` in `columns.ts`. This takes a hundredth of the time.
 * Counters and histories then lack the members, since no message has brought them. Without shared
 * records, every node gets the push/pull.
 */

import { partOf, type Template } from '../util/columns.ts'
import { writeStream } from '../wire/framing/stream-writer.ts'
import { writePushPullHeader, writePushPullNode } from '../wire/messages/claim.ts'
import { writePushPullState } from '../wire/messages/push-pull-state.ts'
import { Writer } from '../wire/msgpack/writer.ts'
import type { SimulatedStream } from './network.ts'
import type { NodeActors, SimulatedNode } from './node/node.ts'

/** The sender of the push/pulls. No member has this address. */
const SENDER = { ip: '192.0.2.1', port: 7946 }

const IGNORE_RESPONSE: SimulatedStream = {
  write: () => undefined,
  end: () => undefined,
  destroy: () => undefined,
}

/** Milliseconds after which all mail between the actors of a node has arrived. */
export const SETTLE_MS = 50

/**
 * Fills the member tables of new nodes that have no keys. `settle` lets `SETTLE_MS` milliseconds
 * pass, and returns the time.
 */
export function fillTables(nodes: readonly SimulatedNode[], settle: () => number): void {
  const state = stateOf(nodes)
  const canCopy = nodes.every(({ inside }) => inside?.members !== undefined)
  const receivers = canCopy ? nodes.slice(0, 2) : nodes
  for (const node of receivers) sendState(node, state)
  const now = settle()
  if (canCopy) {
    const [first, second] = receivers.map(insideOf)
    // This state brings no new member. But a node without any push/pull would take all events that
    // its first peer has for old ones.
    const known = stateOf(nodes.slice(0, 1))
    for (let row = 2; row < nodes.length; row++) {
      copyTables(insideOf(nodes[row]), { first, second, row, rows: nodes.length })
      sendState(nodes[row], known)
    }
  }
  // Otherwise all nodes would start their periodic push/pulls in the same half minute, ten times as
  // many as in an old cluster of thousands.
  for (const node of nodes) insideOf(node).gossip.antiEntropy.spreadPeriodic(now)
}

/** Sends each node the state of all, framed with its label and keys. */
export function introduce(nodes: readonly SimulatedNode[]): void {
  const state = stateOf(nodes)
  for (const node of nodes) {
    const { framing } = insideOf(node).gossip.context
    sendState(node, writeStream(state, { ...framing, compression: false }, 'opener'))
  }
}

/** Drops the broadcasts about members that every node has already. */
export function dropAnnouncements(nodes: readonly SimulatedNode[]): void {
  for (const node of nodes) insideOf(node).gossip.context.broadcasts.membership.dropLongerThan(0)
}

/** Sends a state to a node in a push/pull. */
export function sendState(node: SimulatedNode, state: Uint8Array): void {
  node.accept(IGNORE_RESPONSE, SENDER.ip, SENDER.port).data(state)
}

/** The state for a push/pull that has these nodes, all alive. */
export function stateOf(nodes: readonly SimulatedNode[]): Uint8Array {
  const writer = new Writer()
  const user = new Writer()
  const times = { lamportTime: 0, eventTime: 0, queryTime: 0 }
  writePushPullState(user, { ...times, left: [], statuses: { count: 0, each: () => undefined }, slots: [] })
  writePushPullHeader(writer, { join: false, nodes: nodes.length, userStateLength: user.length })
  for (const node of nodes) {
    const { members } = insideOf(node).gossip.context
    const bytes = new TextEncoder().encode(node.name)
    writePushPullNode(writer, members.fields(members.find(bytes, 0, bytes.length)))
  }
  writer.append(user.bytes, 0, user.length)
  return writer.copy()
}

function copyTables(inside: NodeActors, template: Template<NodeActors>): void {
  inside.gossip.context.members.copyFrom(partOf(template, ({ gossip }) => gossip.context.members))
  inside.detector.context.probeList.copyFrom(partOf(template, ({ detector }) => detector.context.probeList))
  inside.dispatch.known.copyFrom(partOf(template, ({ dispatch }) => dispatch.known))
  inside.members?.copyFrom(partOf(template, membersOf))
}

function insideOf({ inside, name }: SimulatedNode): NodeActors {
  if (inside === undefined) throw new Error(`${name} does not run: its tables cannot be filled`)
  return inside
}

function membersOf({ members }: NodeActors) {
  if (members === undefined) throw new Error('members of nodes that share no records cannot be copied')
  return members
}

/**
 * Checks the keyrings of a cluster at rest: an installed key must reach all members, and a removed
 * one must be gone everywhere. Push/pulls do not spread queries, so each query is repeated until
 * all members have responded, as an operator would do.
 */

import { InvariantBroken } from '../../../../src/simulator/invariants/events.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import type { World } from '../../../../src/simulator/world.ts'
import { writeKeyRequest } from '../../../../src/wire/messages/internal-queries.ts'

/**
 * In small clusters, one query in ten does not reach all members, although each is sent
 * three times.
 */
const MAX_ATTEMPTS = 6
const QUERY_TIMEOUT_MS = 60_000

/** Throws InvariantBroken. All nodes must run, and see each other as alive. */
export function keyringsFollow(world: World, nodes: readonly SimulatedNode[], key: Uint8Array): void {
  follow(world, nodes, '_serf_remove-key', key)
  const without = nodes.map(keysOf)
  follow(world, nodes, '_serf_install-key', key)
  judge('a key that is installed in calm is held by all', nodes, (node, i) => keysOf(node) === without[i] + 1)
  follow(world, nodes, '_serf_remove-key', key)
  judge('a key that is removed in calm is held by nobody', nodes, (node, i) => keysOf(node) === without[i])
}

function follow(world: World, nodes: readonly SimulatedNode[], name: string, key: Uint8Array): void {
  const [asker] = nodes
  for (let i = 0; i < MAX_ATTEMPTS; i++) {
    const query = asker.queries.ask({ name, payload: writeKeyRequest(key), requestAck: true })
    world.runUntil(() => query.ended !== undefined, QUERY_TIMEOUT_MS)
    if (new Set(query.answers.map(({ from }) => from)).size === nodes.length) return
  }
}

function judge(
  rule: string,
  nodes: readonly SimulatedNode[],
  holds: (node: SimulatedNode, index: number) => boolean,
): void {
  const wrong = nodes.filter((node, i) => !holds(node, i))
  if (wrong.length > 0)
    throw new InvariantBroken(rule, wrong.map((node) => `${node.name}: ${keysOf(node)} keys`).join())
}

function keysOf(node: SimulatedNode): number {
  return node.stats().keys ?? 0
}

/**
 * Checks a cluster at rest. Gossip's table, the detector's peers and dispatch's members must agree,
 * and so must the application's mirror and the events that it has seen. No broadcast may be left in
 * a queue.
 */

import { isActive, NODE_STATE } from '../../../../src/gossip/table/protocol-rules.ts'
import { STATUS } from '../../../../src/mail/event-records.ts'
import { type Member, memberOf } from '../../../../src/mail/member.ts'
import { nameOf } from '../../../../src/simulator/invariants/member-table.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import type { World } from '../../../../src/simulator/world.ts'
import { toLatin } from '../../../../src/util/bytes.ts'
import { utf8 } from '../../text.ts'

/** Each check returns the error of a running node; empty if there is none. */
export const REST_RULES: Readonly<Record<string, (world: World, node: SimulatedNode) => string>> = {
  "at rest the detector's ring holds whom the table holds alive": ringAgrees,
  "at rest dispatch's view is the table's": viewAgrees,
  "at rest the host's mirror is the table's": mirrorAgrees,
  'at rest what listeners heard adds up to the mirror': listenersAgree,
  'at rest every broadcast has been retired': queuesAreEmpty,
}

/** Limits that hold at any time. They are checked during the faults. */
export const BOUND_RULES: Readonly<Record<string, (world: World, node: SimulatedNode) => string>> = {
  'queues stay within their bounds': (world, node) => {
    const stats = node.stats()
    const max = Math.max(4096, 2 * world.nodes.length)
    const depths = Object.entries(stats).filter(([name]) => QUEUES.some((queue) => name === queue))
    return depths.some(([, depth]) => depth > max) ? JSON.stringify(depths) : ''
  },
  'mailboxes stay within their bounds': (_world, node) =>
    node.backlogs.some((weight) => weight > MAX_QUEUED_MESSAGES) ? node.backlogs.join(' ') : '',
  'a table holds no more than were ever started': (world, node) => {
    const size = node.inside?.gossip.context.members.size ?? 0
    return size > world.nodes.length ? `${size} of ${world.nodes.length}` : ''
  },
}

/** The names of the queue lengths among the metrics of a node. */
export const QUEUES = ['membership_queue', 'intent_queue', 'query_queue', 'event_queue']
/** Two hand-off queues of 1,024, and the limit for dispatch. */
const MAX_QUEUED_MESSAGES = 65_536 + 2 * 1_024

/** The first check that fails, with its error. */
export function firstBroken(
  rules: typeof REST_RULES,
  world: World,
  nodes = world.nodes,
): { rule: string; what: string } | undefined {
  for (const node of nodes) {
    if (!node.isUp) continue
    for (const [rule, check] of Object.entries(rules)) {
      const what = check(world, node)
      if (what !== '') return { rule, what: `${node.name}: ${what}` }
    }
  }
  return undefined
}

function ringAgrees(world: World, node: SimulatedNode): string {
  const own = toLatin(utf8(node.name))
  const held = (world.invariants.life(node)?.table.holdings ?? [])
    .filter(({ held, name }) => isActive(held) && name !== own)
    .map(({ name }) => name)
  return differs([...(node.inside?.detector.context.probeList.probed ?? [])], held)
}

function viewAgrees(world: World, node: SimulatedNode): string {
  const view: string[] = []
  node.inside?.dispatch.view.each((picture) => view.push(textOf(memberOf(picture))))
  return differs(view, holdingsOf(world, node))
}

function mirrorAgrees(world: World, node: SimulatedNode): string {
  return differs([...node.members.values()].map(textOf), holdingsOf(world, node))
}

function listenersAgree(world: World, node: SimulatedNode): string {
  const host = world.invariants.life(node)?.host
  for (const { name, status } of node.members.values()) {
    const known = host?.known(name) ?? 'nothing'
    const isAlive = status === 'alive' || status === 'leaving'
    // A member that was gone before the application could see it has no event.
    const fits = isAlive ? known === 'alive' : known === status || known === 'nothing'
    if (!fits) return `listeners know ${name} as ${known}, and it is ${status}`
  }
  return ''
}

function queuesAreEmpty(_world: World, node: SimulatedNode): string {
  const stats = node.stats()
  const full = QUEUES.filter((queue) => (stats[queue] ?? 0) > 0)
  return full.map((queue) => `${queue} ${stats[queue]}`).join()
}

const STATUS_NAMES = Object.fromEntries(Object.entries(STATUS).map(([name, number]) => [number, name]))

/** The members that Serf lists. */
function holdingsOf(world: World, node: SimulatedNode): string[] {
  return (world.invariants.life(node)?.table.holdings ?? [])
    .filter(({ status }) => status !== STATUS.none)
    .map((holding) => {
      const { status, incarnation, endpoint, held } = holding
      // The mirror does not show suspicions and their incarnations.
      const number = held === NODE_STATE.alive ? incarnation : ''
      return `${nameOf(holding)} ${STATUS_NAMES[status]} ${endpoint} ${number}`
    })
}

function textOf({ name, status, address, port, incarnation }: Member): string {
  return `${name} ${status} ${address}:${port} ${status === 'alive' ? incarnation : ''}`
}

function differs(one: string[], other: string[]): string {
  const [a, b] = [one.sort().join(', '), other.sort().join(', ')]
  return a === b ? '' : `${a} | ${b}`
}

/** Scenarios with many members at once. Each result depends only on the seed. */
import { type SimulatedNode, World } from '../../../support/simulated/simulator.ts'
import { statsIn } from '../../../support/stats.ts'

const MINUTE = 60_000

function formed(world: World, count: number): SimulatedNode[] {
  const nodes = world.pool(count)
  if (world.runUntil(() => world.isOneView(), 4 * MINUTE) === Infinity)
    throw new Error('the cluster never formed')
  return nodes
}

/** The share of packets that a busy machine loses while so many members start at once. */
const LOSS = 0.1

/** The time in milliseconds until all members that join one at once list each other. */
export function joinAtOnce(seed: number, count: number): number {
  const weather = { loss: LOSS, duplicates: 0, delay: [0.1, 1] } as const
  const world = new World({ seed, handling: 'share', weather })
  world.pool(count)
  return world.runUntil(() => world.isOneView(), 3 * MINUTE)
}

/**
 * Restarts all members within 10 s. Returns the time in milliseconds from the last restart until
 * all list each other.
 */
export function restartAll(seed: number, count: number): number {
  const world = new World({ seed, handling: 'share' })
  const nodes = formed(world, count)
  world.run(10_000)
  const inOrder = nodes.map((node) => ({ node, at: world.faults.next() })).sort((a, b) => a.at - b.at)
  for (const [i, { node }] of inOrder.entries()) {
    node.kill()
    world.run(10_000 / count)
    world.boot(node)
    const seeds = nodes.filter((other) => other !== node && other.isUp)
    world.join(node, seeds[i % seeds.length], seeds[(i * 7 + 1) % seeds.length])
  }
  return world.runUntil(() => world.isOneView(), 10 * MINUTE)
}

/**
 * Kills one member while all others restart in turn. Returns those that saw it join again after its
 * failure without a restart of their own in between.
 */
export function deadStayDead(seed: number, count: number): string[] {
  const world = new World({ seed, handling: 'share' })
  const nodes = formed(world, count)
  const [killed, ...others] = nodes
  const bornAt = new Map<string, number>()
  const restart = (node: SimulatedNode, i: number) => {
    node.kill()
    world.run(200)
    world.boot(node)
    bornAt.set(node.name, world.now)
    world.join(node, others[(i + 11) % others.length], others[(i + 23) % others.length])
  }
  for (const [i, node] of others.entries()) {
    if (i === 5) killed.kill()
    restart(node, i)
    world.run(1_000)
  }
  world.run(4 * MINUTE)
  const revived: string[] = []
  for (const observer of others) {
    const since = bornAt.get(observer.name) ?? 0
    const changes = world.transitions.filter(
      ({ observer: name, name: subject, at }) =>
        name === observer.name && subject === killed.name && at >= since,
    )
    const failedAt = changes.findIndex(({ kind }) => kind === 'failed')
    if (failedAt >= 0 && changes.slice(failedAt).some(({ kind }) => kind === 'join'))
      revived.push(observer.name)
  }
  return revived
}

/**
 * Kills a member, and starts one with its name at another address a second later. Returns the time
 * until all list it there, and the number of conflicts.
 */
export function moveName(seed: number, count: number): { took: number; conflicts: number } {
  const world = new World({ seed, handling: 'share' })
  const nodes = formed(world, count)
  const [pod, ...others] = nodes.toReversed()
  pod.kill()
  world.run(1_000)
  const moved = world.startOne({ nodeName: pod.name })
  world.join(moved, others[0], others[1])
  const isThere = (node: SimulatedNode) => {
    const member = node.members.get(pod.name)
    return member?.status === 'alive' && member.address === moved.ip
  }
  const took = world.runUntil(() => others.every(isThere), MINUTE)
  const replies = others.map((node) => node.command({ type: 'metrics' }))
  world.run(100)
  const conflicts = replies.reduce(
    (sum, { outcome }) => sum + (outcome?.ok ? (statsIn(outcome.value)['memberlist.conflict'] ?? 0) : 0),
    0,
  )
  return { took, conflicts }
}

/**
 * The time in which 99% of members receive user events, in an idle cluster and while
 * members come and go.
 */
export function spreadUnderChurn(seed: number, count: number): { idle: number; churning: number } {
  const measure = (churn: 'churn' | 'idle'): number => {
    const world = new World({ seed, handling: 'share' })
    const nodes = formed(world, count)
    const times: number[] = []
    for (let event = 0; event < 8; event++) {
      if (churn === 'churn') {
        for (const member of world.start(10)) world.join(member, nodes[event % count])
      }
      const from = world.now
      const name = `event-${event}`
      world.event(nodes[(event * 3) % count], name)
      world.run(5_000)
      const received = world.transitions.filter(({ kind, name: heardOf, observer }) => {
        return kind === 'user' && heardOf === name && nodes.some((node) => node.name === observer)
      })
      for (const { at } of received) times.push(at - from)
    }
    times.sort((a, b) => a - b)
    return times[Math.floor(times.length * 0.99)]
  }
  return { idle: measure('idle'), churning: measure('churn') }
}

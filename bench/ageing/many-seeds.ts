/** One simulated join, with a DNS name that has the address of every member. */
import { World } from '../../test/harness/simulated/simulator.ts'

export interface JoinCost {
  exchanges: number
  /** Sent over TCP by all members. */
  bytes: number
}

export function costOfJoin(members: number): JoinCost {
  const world = new World({
    seed: 1,
    handling: 'share',
    applications: 'light',
    options: { pushPullInterval: 0 },
    keep: () => false,
  })
  const pool = world.preformedPool(members)
  world.names.set(
    'pods.test',
    pool.map(({ ip }) => ip),
  )
  const sent = () => world.nodes.reduce((sum, node) => sum + (node.stats()['memberlist.tcp.sent'] ?? 0), 0)
  const before = sent()
  const pod = world.startOne({ seeds: ['pods.test'] })
  world.run(3_000)
  const stats = pod.stats()
  if (stats.members !== members + 1)
    throw new Error(`the new member lists ${stats.members} of ${members + 1} members`)
  return { exchanges: stats['memberlist.tcp.connect'], bytes: sent() - before }
}

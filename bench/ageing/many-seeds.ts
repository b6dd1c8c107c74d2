/** One simulated join, with a DNS name that has the address of every member. */
import { World } from '../../test/support/simulated/simulator.ts'

export interface JoinCost {
  exchanges: number
  /** Sent and received on the connections that the new member has opened. */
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
  const pod = world.startOne({ seeds: ['pods.test'] })
  let received = 0
  const dial = world.network.dial.bind(world.network)
  world.network.dial = (from, ip, port, end, opened) => {
    const data = (bytes: Uint8Array) => {
      received += bytes.length
      end.data(bytes)
    }
    dial(from, ip, port, from === pod ? { ...end, data } : end, opened)
  }
  world.run(1_500)
  const stats = pod.stats()
  if (stats.members !== members + 1)
    throw new Error(`the new member lists ${stats.members} of ${members + 1} members`)
  return { exchanges: stats['memberlist.tcp.connect'], bytes: stats['memberlist.tcp.sent'] + received }
}

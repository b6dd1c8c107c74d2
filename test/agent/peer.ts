import { Cluster, type ClusterOptions } from 'folkmoot'
import { freshIp } from '../helpers/networks/addresses.ts'
import type { Scope } from '../helpers/networks/virtual-network.ts'

/**
 * A peer for the agent under test, on Serf's default port. It runs in the process of the test,
 * which is far cheaper than a second agent.
 */
export async function startPeer(t: Scope, nodeName: string, options: ClusterOptions = {}): Promise<Cluster> {
  const peer = await Cluster.create({ nodeName, bind: `${freshIp()}:7946`, threads: 'none', ...options })
  t.after(() => peer.shutdown())
  return peer
}

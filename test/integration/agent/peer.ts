import type { ClusterOptions } from 'folkmoot'
import { startMember } from '../../support/members.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import type { Scope } from '../../support/networks/virtual-network.ts'

/**
 * A peer for the agent under test, on Serf's default port. It runs in the process of the test,
 * which is far cheaper than a second agent.
 */
export const startPeer = (t: Scope, nodeName: string, options: ClusterOptions = {}) =>
  startMember(t, { nodeName, bind: `${freshIp()}:7946`, ...options })

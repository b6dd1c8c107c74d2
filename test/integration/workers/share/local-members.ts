/** Members in the process of the test. Several of them with one `share` stand for its processes. */
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { startMember } from '../../../support/members.ts'
import { freePort, freshIp } from '../../../support/networks/addresses.ts'

/** Starts a member that no timeout declares failed, and shuts it down after the test. */
export function startLocal(t: Pick<TestContext, 'after'>, options: ClusterOptions): Promise<Cluster> {
  const threads = options.share === undefined ? 'none' : 'one'
  return startMember(t, { suspicionMult: 100, leavePropagateDelay: 0, threads, ...options })
}

/** A free `ip:port`. No other test binds its IP address, so it stays free. */
export async function freeAddress(): Promise<string> {
  const ip = freshIp()
  return `${ip}:${await freePort(ip)}`
}

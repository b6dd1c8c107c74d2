/** Members in the process of the test. Several of them with one `share` stand for its processes. */
import type { TestContext } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { freePort, freshIp } from '../helpers/networks/addresses.ts'

/** Starts a member that no timeout declares failed, and shuts it down after the test. */
export async function startLocal(t: Pick<TestContext, 'after'>, options: ClusterOptions): Promise<Cluster> {
  const threads = options.share === undefined ? 'none' : 'one'
  const cluster = await Cluster.create({
    bind: '127.0.0.1:0',
    suspicionMult: 100,
    leavePropagateDelay: 0,
    threads,
    ...options,
  })
  t.after(() => cluster.shutdown())
  return cluster
}

/** A free `ip:port`. No other test binds its IP address, so it stays free. */
export async function freeAddress(): Promise<string> {
  const ip = freshIp()
  return `${ip}:${await freePort(ip)}`
}

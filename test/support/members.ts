/** Members in the process of the test. Each is shut down after the test. */
import { Cluster, type ClusterOptions } from 'folkmoot'
import { LOAD_TOLERANT } from './local.ts'
import type { Scope } from './processes/namespaces.ts'

/** A member with the default timing. Unless `options` differ, it binds a free port and starts no threads. */
export async function startMember(t: Scope, options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none', ...options })
  t.after(() => cluster.shutdown())
  return cluster
}

/** The same for a test that is not about timeouts. */
export function tolerantMember(t: Scope, options: ClusterOptions = {}): Promise<Cluster> {
  return startMember(t, { ...LOAD_TOLERANT, ...options })
}

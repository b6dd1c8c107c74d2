/** The other kinds of members in a real cluster, beside which every program of the manual must work. */
import { join } from 'node:path'
import { freshIp } from '../../../support/networks/addresses.ts'
import type { NetworkNamespace, Scope } from '../../../support/processes/namespaces.ts'
import { Running, SerfAgent } from '../../../support/processes/serf-agent.ts'

const PROGRAM = join(import.meta.dirname, '../../../support/programs/bystanders.js')

export interface BystanderOptions {
  /** The label and the key of the cluster, if it has them. */
  access?: { label?: string; encryptionKeys: string[] } | undefined
  /** Default: a loopback address. */
  host?: NetworkNamespace | undefined
}

/**
 * Joins an agent, a member with `ready: false` and a member of another service to the seed.
 * The agent has no tags, so it owns keys unless a filter excludes it. Returns their processes.
 */
export async function startBystanders(
  t: Scope,
  seed: string,
  { access, host }: BystanderOptions = {},
): Promise<Running[]> {
  const { ip, namespace } = host ?? { ip: freshIp(), namespace: '' }
  const options = { ...access, bind: `${ip}:0`, seeds: [seed] }
  const members = new Running({ path: PROGRAM }, [JSON.stringify(options)], { namespace })
  t.after(() => members.kill())
  const flags = [`-retry-join=${seed}`, '-retry-interval=1s']
  if (access !== undefined) flags.push(`-label=${access.label ?? ''}`, `-encrypt=${access.encryptionKeys[0]}`)
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'ops', ip, namespace, flags })
  await members.prints('the bystanders have joined')
  return [agent, members]
}

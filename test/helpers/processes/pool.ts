/** A small mixed cluster: two Serf agents that know each other, and members to add to them. */
import type { TestContext } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { eventually } from '../eventually.ts'
import { addressOf } from '../local.ts'
import { freshIp } from '../networks/addresses.ts'
import { SerfAgent, type SerfMember } from './serf-agent.ts'

export { addressOf }

/**
 * The protocol versions that `serf members -detailed` prints for members that speak like Serf 0.9.
 */
export const PROTOCOL = { min: 2, max: 5, version: 5 }

type Scope = Pick<TestContext, 'after'>

/** Two agents in one cluster. `one` compresses, which is Serf's default, and `two` does not. */
export async function twoAgents(t: Scope, profile: 'local' | 'lan' = 'lan'): Promise<[SerfAgent, SerfAgent]> {
  const [one, two] = await Promise.all([
    SerfAgent.start(t, { name: 'agent-one', profile, tags: { role: 'judge', zone: 'north' } }),
    SerfAgent.start(t, { name: 'agent-two', profile, compression: 'off', tags: { role: 'judge' } }),
  ])
  await two.join([one.address])
  await Promise.all([one.sees('agent-two', 'alive'), two.sees('agent-one', 'alive')])
  return [one, two]
}

/** A member in this process, with its own address. It is shut down after the test. */
export async function startMember(t: Scope, options: ClusterOptions): Promise<Cluster> {
  const member = await Cluster.create({ bind: `${freshIp()}:0`, ...options })
  t.after(() => member.shutdown())
  return member
}

/** A member as `serf members` must print it, with its tags. */
export function asSerfMember(member: Cluster, status: SerfMember['status'] = 'alive'): SerfMember {
  const { name, port, tags } = member.localMember()
  return { name, addr: addressOf(member), port, tags: { ...tags }, status, protocol: PROTOCOL }
}

/** Waits until `member` lists `name` with `status`. */
export function listed(member: Cluster, name: string, status: string, within = 20_000): Promise<true> {
  return eventually(
    `${member.localMember().name} lists ${name} as ${status}; it lists ${member.members().map((m) => `${m.name} ${m.status}`)}`,
    () => member.member(name)?.status === status,
    { within },
  )
}

/** The member events that the application receives from now on, as `type name`. */
export function memberEvents(member: Cluster): string[] {
  const received: string[] = []
  for (const type of ['member-join', 'member-leave', 'member-failed', 'member-update'] as const) {
    member.on(type, ({ members }) => received.push(...members.map(({ name }) => `${type} ${name}`)))
  }
  return received
}

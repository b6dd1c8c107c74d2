/** A small mixed cluster: two Serf agents that know each other, and members to add to them. */

import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { LINKS_MIN_PROTOCOL } from '../../../src/wire/messages/link-opener.ts'
import { eventually } from '../eventually.ts'
import { addressOf } from '../local.ts'
import { startMember } from '../members.ts'
import { freshIp } from '../networks/addresses.ts'
import { IS_FULL_MATRIX } from '../scale.ts'
import { SerfAgent, type SerfMember, withoutSerf } from './serf-agent.ts'

export { addressOf }

/**
 * The protocol versions that `serf members -detailed` prints for members that speak like Serf 0.9.
 */
export const PROTOCOL = { min: 2, max: 5, version: 5 }

/** The options of a suite with Serf agents. */
export const WITH_SERF = { concurrency: 2, skip: withoutSerf }

/** Threads do not change what is on the wire, so only a release tests both placements. */
export const PLACEMENTS: readonly ('per-actor' | 'none')[] = IS_FULL_MATRIX ? ['per-actor', 'none'] : ['none']

/** For a light member that must detect a failure: the default of the profile `lan`. */
export const DETECTING = { suspicionMult: 4 } as const

/**
 * Among more than four members, gossip with the default settings sometimes misses one. Members
 * with this option pass each message on often enough for all, Serf agents included.
 */
export const REPEATING = { retransmitMult: 20 } as const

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

/** A member with its own IP address, which runs its actors in threads by default. */
export function threadedMember(t: Scope, options: ClusterOptions): Promise<Cluster> {
  return startMember(t, { bind: `${freshIp()}:0`, threads: 'per-actor', ...options })
}

/** A member that starts no threads, and declares no member failed because the machine is busy. */
export function lightMember(t: Scope, options: ClusterOptions): Promise<Cluster> {
  return threadedMember(t, { threads: 'none', suspicionMult: 100, ...options })
}

/** Joins the member to the first agent, and waits until it and all agents list each other. */
export async function joinAgents(member: Cluster, agents: readonly SerfAgent[]): Promise<void> {
  await member.join([agents[0].address])
  for (const agent of agents) {
    await listed(member, agent.name, 'alive')
    await agent.sees(member.localMember().name, 'alive')
  }
}

/** A member as `serf members` must print it, with its tags. */
export function asSerfMember(member: Cluster, status: SerfMember['status'] = 'alive'): SerfMember {
  const { name, port, tags } = member.localMember()
  return {
    name,
    addr: addressOf(member),
    port,
    tags: { ...tags },
    status,
    protocol: { ...PROTOCOL, min: LINKS_MIN_PROTOCOL },
  }
}

/** Waits until `member` lists `name` with `status`. */
export function listed(member: Cluster, name: string, status: string, within = 60_000): Promise<true> {
  return eventually(
    () =>
      `${member.localMember().name} lists ${name} as ${status}; it lists ${member.members().map((m) => `${m.name} ${m.status}`)}`,
    () => member.member(name)?.status === status,
    { within },
  )
}

/** The names of the user events that the application receives from now on. */
export function userEvents(member: Cluster): string[] {
  const received: string[] = []
  member.on('user-event', ({ name }) => received.push(name))
  return received
}

/** The member events that the application receives from now on, as `type name`. */
export function memberEvents(member: Cluster): string[] {
  const received: string[] = []
  for (const type of ['member-join', 'member-leave', 'member-failed', 'member-update'] as const) {
    member.on(type, ({ members }) => received.push(...members.map(({ name }) => `${type} ${name}`)))
  }
  return received
}

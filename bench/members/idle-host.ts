/**
 * Idle members on a host of their own, which is a network namespace: `node idle-host.js own ORDER` prints
 * their CPU times. All are measured in the same seconds, so other work on the machine affects all.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { SerfAgentProcess } from '../../test/support/measured/serf-agent-process.ts'
import { BUNDLE } from '../../test/support/processes/member-host.ts'
import { MessagingProcess } from '../../test/support/processes/messaging-process.ts'
import { run } from '../../test/support/processes/namespaces.ts'
import { runInOwnNetwork } from '../../test/support/processes/own-network.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { releasedLibrary } from '../../test/support/released.ts'

/** Members with the same options. All groups but that of Serf agents form one cluster. */
export interface Group {
  readonly title: string
  readonly count: number
  readonly program: 'Folkmoot' | 'previous' | 'Serf'
  readonly hasFixedAddress?: boolean
  /** Each member has an idle link to each other one of the group. */
  readonly hasLinks?: boolean
}

export interface HostOrder {
  readonly groups: readonly Group[]
  /** Each one adds a pair of interfaces. */
  readonly containers: number
  readonly settleMs: number
  readonly restMs: number
}

const HOST_IP = '10.77.0.1'

/** For each group, the CPU time of each member in microseconds a second. Needs `hasOwnNetwork()`. */
export async function idleHost(order: HostOrder): Promise<number[][]> {
  return JSON.parse(await runInOwnNetwork(fileURLToPath(import.meta.url), [JSON.stringify(order)]))
}

function addInterfaces(containers: number): void {
  const lines = Array.from({ length: containers + 1 }, (_, i) => [
    `link add a${i} type veth peer name b${i}`,
    `link set a${i} up`,
    `link set b${i} up`,
  ]).flat()
  lines.push(`addr add ${HOST_IP}/24 dev a0`, 'route add default via 10.77.0.254')
  run('ip', ['-batch', '-'], lines.join('\n'))
}

async function startAgents(count: number): Promise<number[]> {
  const agents: SerfAgentProcess[] = []
  while (agents.length < count) agents.push(await SerfAgentProcess.start(`agent-${agents.length}`, 'alone'))
  for (const agent of agents.slice(1)) await agent.join(`${agents[0].ip}:${agents[0].port}`)
  return agents.map(({ pid }) => pid)
}

/** The first member of the host adds itself to `seeds`. */
async function startMembers(group: Group, prefix: string, seeds: string[]): Promise<number[]> {
  const library = group.program === 'previous' ? releasedLibrary() : BUNDLE
  const bind = `${group.hasFixedAddress ? HOST_IP : '0.0.0.0'}:0`
  const names = Array.from({ length: group.count }, (_, i) => `${prefix}-${i}`)
  const members = names.map(() => new MessagingProcess(library))
  for (const [i, member] of members.entries()) {
    const address = await member.start({ nodeName: names[i], bind }, ...seeds)
    seeds[0] ??= address
  }
  for (const [i, member] of group.hasLinks ? members.entries() : [])
    for (const name of names.toSpliced(i, 1)) await member.call('connect', name)
  return members.map(({ pid }) => pid)
}

async function measure({ groups, containers, settleMs, restMs }: HostOrder): Promise<number[][]> {
  addInterfaces(containers)
  const seeds: string[] = []
  const pids: number[][] = []
  for (const [i, group] of groups.entries())
    pids.push(
      await (group.program === 'Serf' ? startAgents(group.count) : startMembers(group, `g${i}`, seeds)),
    )
  await sleep(settleMs)
  const before = pids.map((group) => group.map((pid) => cpuOf(pid)))
  await sleep(restMs)
  return pids.map((group, g) => group.map((pid, i) => (cpuOf(pid) - before[g][i]) / (restMs / 1_000)))
}

const [, script, network, order] = process.argv
if (script === fileURLToPath(import.meta.url) && network === 'own') {
  console.log(JSON.stringify(await measure(JSON.parse(order))))
  process.exit(0)
}

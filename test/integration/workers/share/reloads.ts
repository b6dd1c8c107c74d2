/**
 * Reloads a service whose processes share a member, at 500 requests and 100 events per second. A
 * gateway and a Serf agent watch from other hosts.
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { withoutRegistry } from '../../../package/installations.ts'
import { preparePm2 } from '../../../package/pm2.ts'
import { eventually } from '../../../support/eventually.ts'
import { inNamespace, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { Calls, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { shareFolder } from '../../../support/processes/sharing-process.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'
import type { GatewayFunctions } from '../../../support/programs/loading-gateway.ts'
import type { Deployment } from '../../../support/programs/shared-service.ts'
import { type EventRecord, EventRule } from '../../../support/simulated/event-rule.ts'

export const PROGRAMS = join(import.meta.dirname, '../../../support/programs')
export const SERVICE = join(PROGRAMS, 'shared-service.js')
const EVENTS_PER_SECOND = 100
export const withoutHosts = withoutNamespaces || withoutSerf
export const withoutPm2 = withoutHosts || (await withoutRegistry())

/** Starts a process that sends requests to the service, and returns its functions. */
async function gatewayIn(t: TestContext, namespace: string): Promise<Calls<GatewayFunctions>> {
  const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath]
  const options = { execPath, execArgv, serialization: 'advanced' } as const
  const child = fork(join(PROGRAMS, 'loading-gateway.js'), [], options)
  killAtExit(child)
  t.after(() => kill(child))
  const gateway = new Calls<GatewayFunctions>(child, 'gateway')
  await gateway.ready
  return gateway
}

/** `host`: the start of a command on the host of the service. Resolves with the reload. */
type Start = (host: string[], args: string[]) => Promise<() => Promise<unknown>>

interface Reload {
  processes: number
  /** The entry module of the old processes, if they run a release. */
  from?: string
  /** The entry module of the new processes. */
  to?: string
}

/** No request fails, no event is lost silently, and there is only ever one member. */
export async function assertReloads(
  t: TestContext,
  { processes, from, to }: Reload,
  start: Start,
): Promise<void> {
  const network = new VirtualNetwork(t)
  const [host, gatewayHost, agentHost] = Array.from({ length: 3 }, () => network.add())
  const seed = gatewayHost.ip
  const gateway = await gatewayIn(t, gatewayHost.namespace)
  const agent = await SerfAgent.run(t, {
    name: 'agent',
    namespace: agentHost.namespace,
    flags: [`-retry-join=${seed}`],
  })
  const directory = shareFolder(t)
  const deploy = (release: Deployment) =>
    writeFileSync(join(directory, 'deployment.json'), JSON.stringify(release))
  const recordsOf = (generation: string): EventRecord[][] =>
    readdirSync(directory)
      .filter((file) => file.startsWith(`${generation}-`))
      .map((file) =>
        readFileSync(join(directory, file), 'utf8')
          .split('\n')
          .slice(0, -1)
          .map((line) => JSON.parse(line)),
      )
  const have = (generation: string, type: string) =>
    eventually(
      `${type} in each ${generation} process`,
      () => {
        return (
          recordsOf(generation).filter((records) => records.some((one) => one.type === type)).length ===
          processes
        )
      },
      { within: 60_000 },
    )
  const eventsPerSecond = EVENTS_PER_SECOND / (processes + 1)

  deploy({ generation: 'old', entry: from, eventsPerSecond })
  const reload = await start(inNamespace(host.namespace), [directory, seed])
  const all = [`agent ${agentHost.ip} alive`, `gateway ${seed} alive`, `web ${host.ip} alive`]
  await listsExactly(agent, ...all)
  await gateway.call('load', eventsPerSecond)
  await have('old', 'accepted')
  await eventually('requests are answered', async () => (await gateway.call('report')).answeredBy > 1)
  deploy({ generation: 'new', entry: to, eventsPerSecond })
  await reload()
  await have('new', 'accepted')
  await have('old', 'exited')
  await eventually(
    'all processes have responded',
    async () => (await gateway.call('report')).answeredBy > processes,
  )
  writeFileSync(join(directory, 'stop'), '')
  const { sent, seconds, lost, events } = await gateway.call('stop')
  assert.deepEqual([...new Set(lost)], [], `${lost.length} of ${sent} requests have failed`)
  await listsExactly(agent, ...all)
  assert.doesNotMatch(`${events} ${agent.output}`, /conflict/i)

  let records: EventRecord[] = []
  let violations: string[] = []
  await eventually(
    () => violations.join('\n'),
    async () => {
      records = [await gateway.call('records'), ...recordsOf('old'), ...recordsOf('new')].flat()
      const rule = new EventRule()
      for (const record of records) rule.add(record)
      violations = rule.violations().map(({ kind, message }) => `${kind}: ${message}`)
      return violations.length === 0
    },
    { every: 500 },
  )
  const count = (type: string) => records.filter((one) => one.type === type).length
  t.diagnostic(
    `${sent} requests in ${seconds.toFixed(0)} s; ${count('accepted')} events accepted, ${count('rejected')} rejected; ${count('lost')} events-lost`,
  )
  assert.deepEqual(events, [], await gateway.call('history'))
  assert.deepEqual(await agent.failures(), [])
}

export async function withPm2(t: TestContext, mode: 'fork' | 'cluster', processes: number): Promise<Start> {
  // PM2 is prepared first, so that it ends before the hosts and the folder of the share.
  const prefix: string[] = []
  const { command } = await preparePm2(t, { host: prefix })
  return async (host, args) => {
    prefix.push(...host)
    const options = ['--name', 'web', '--kill-timeout', '25000', '--wait-ready', '--listen-timeout', '30000']
    if (mode === 'cluster')
      await command('start', SERVICE, ...options, '-i', String(processes), '--', ...args, '8080')
    else
      for (let i = 0; i < processes; i++)
        await command('start', SERVICE, ...options, '--name', `web-${i}`, '--', ...args, '0')
    return () => command('reload', 'all')
  }
}

/**
 * Rolling restarts of services whose processes share a member, under load: with `node:cluster`,
 * with PM2 in both modes, and as systemd restarts the instances of a template. Members and a Serf
 * agent on other hosts see no failure, and no request is lost.
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Calls, kill, killAtExit } from '../../harness/processes/child-process.ts'
import { eventually } from '../helpers/eventually.ts'
import { startGroup } from '../helpers/graceful-end.ts'
import { folderOf } from '../helpers/local.ts'
import { inNamespace, VirtualNetwork, withoutNamespaces } from '../helpers/networks/virtual-network.ts'
import { MemberProcess } from '../helpers/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../helpers/processes/serf-agent.ts'
import { shareFolder } from '../helpers/processes/sharing-process.ts'
import { listsExactly } from '../helpers/processes/test-member.ts'
import type { GatewayFunctions } from '../helpers/programs/loading-gateway.ts'
import { kept, run, withoutRegistry } from '../packaging/workshop.ts'

const PROGRAMS = join(import.meta.dirname, '../helpers/programs')
const SERVICE = join(PROGRAMS, 'shared-service.js')
const PROCESSES = 8
const PM2 = 'pm2@7.0.4'
const skip = withoutNamespaces || withoutSerf
const withoutPm2 = skip || (await withoutRegistry())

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

/**
 * Reloads a service by `reload` under load, and checks what others see, each on a host of its own.
 * `start` gets the beginning of a command on the host of the service, the folder of the share, and
 * a seed.
 */
async function assertReloads(
  t: TestContext,
  start: (host: string[], args: string[]) => Promise<() => Promise<unknown>>,
): Promise<void> {
  const network = new VirtualNetwork(t)
  const [host, ...others] = Array.from({ length: 4 }, () => network.add())
  const [{ ip: seed }] = others
  const gateway = await gatewayIn(t, others[0].namespace)
  const agent = await SerfAgent.run(t, {
    name: 'agent',
    namespace: others[1].namespace,
    flags: [`-retry-join=${seed}`],
  })
  const member = await MemberProcess.start(t, { nodeName: 'member', namespace: others[2].namespace })
  await member.join([seed])
  const reload = await start(inNamespace(host.namespace), [shareFolder(t), seed])
  const places = { agent: others[1].ip, gateway: seed, member: others[2].ip, web: host.ip }
  const all = Object.entries(places).map(([name, ip]) => `${name} ${ip} alive`)
  for (const one of [agent, member]) await listsExactly(one, ...all)
  await gateway.call('load')
  await eventually('requests are answered', async () => (await gateway.call('report')).answeredBy > 1)
  await reload()
  const { sent, lost, answeredBy, events } = await gateway.call('stop')
  t.diagnostic(`${sent} requests, answered by ${answeredBy} processes`)
  assert.deepEqual(lost, [])
  assert.deepEqual(events, [])
  for (const one of [agent, member]) {
    assert.deepEqual(await one.failures(), [])
    await listsExactly(one, ...all)
  }
  assert.doesNotMatch(agent.output, /EventMemberLeave/)
  assert.ok(answeredBy > PROCESSES, 'new processes have answered too')
}

test('node:cluster replaces its workers', { skip }, async (t) => {
  await assertReloads(t, async (host, args) => {
    const service = [join(PROGRAMS, 'reloading-primary.js'), String(PROCESSES), SERVICE, ...args, '8080']
    const [command, ...words] = [...host, process.execPath, ...service]
    const { child, output } = startGroup(t, command, words)
    await eventually(`all workers, not only ${output()}`, () => output().includes('started'), {
      within: 60_000,
    })
    return async () => {
      child.kill('SIGHUP')
      await eventually('all are replaced', () => output().includes('reloaded'), { within: 240_000 })
    }
  })
})

test('the instances of a systemd template restart', { skip }, async (t) => {
  await assertReloads(t, async (host, args) => {
    const [command, ...words] = [...host, process.execPath, SERVICE, ...args, '0']
    const start = async () => {
      const instance = startGroup(t, command, words)
      await eventually('it is ready', () => instance.output().includes('ready'), { within: 60_000 })
      return instance.child
    }
    const instances = await Promise.all(Array.from({ length: PROCESSES }, start))
    return async () => {
      for (const instance of instances) {
        const ended = once(instance, 'exit')
        instance.kill('SIGTERM')
        assert.deepEqual(await ended, [0, null])
        await start()
      }
    }
  })
})

for (const mode of ['fork', 'cluster'] as const)
  test(`PM2 reloads in ${mode} mode`, { skip: withoutPm2 }, async (t) => {
    const home = await kept('managers', PM2, async (folder) => {
      const args = ['install', PM2, '--prefix', folder, '--ignore-scripts', '--prefer-offline']
      await run('npm', [...args, '--no-audit', '--no-fund'], { cwd: folder })
    })
    const pm2 = join(home, 'node_modules', 'pm2', 'bin', 'pm2')
    const env = { PM2_HOME: '' }
    let place: string[] = []
    const command = (...args: string[]) => {
      const [program, ...words] = [...place, process.execPath, pm2, ...args]
      return run(program, words, { env })
    }
    // PM2 runs on by itself, so a test that is cut off must end it too.
    const kill = () => {
      const file = join(env.PM2_HOME, 'pm2.pid')
      if (existsSync(file)) process.kill(Number(readFileSync(file, 'utf8')))
    }
    process.once('exit', kill)
    t.after(async () => {
      process.removeListener('exit', kill)
      await command('kill')
    })
    // Its folder is removed after that: hooks run in the order in which they were added.
    env.PM2_HOME = folderOf(t)
    await assertReloads(t, async (host, args) => {
      place = host
      const options = [
        '--name',
        'web',
        '--kill-timeout',
        '25000',
        '--wait-ready',
        '--listen-timeout',
        '30000',
      ]
      if (mode === 'cluster')
        await command('start', SERVICE, ...options, '-i', String(PROCESSES), '--', ...args, '8080')
      else
        for (let i = 0; i < PROCESSES; i++)
          await command('start', SERVICE, ...options, '--name', `web-${i}`, '--', ...args, '0')
      return () => command('reload', 'all')
    })
  })

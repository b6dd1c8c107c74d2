/**
 * An agent keeps running when its surroundings fail: its terminal, its log, free file descriptors,
 * taken ports, and idle clients.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, openSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { delimiter, join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { VirtualNetwork, withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { isRunning, kill, killAtExit } from '../../support/processes/child-process.ts'
import { FOLKMOOT_CLI, run, SerfAgent } from '../../support/processes/serf-agent.ts'
import { withoutProgram } from '../../support/tools.ts'
import { folkmoot } from '../cli/in-process.ts'

const WAIT = { within: 40_000, every: 100 }
const fresh = () => temporaryFolder('folkmoot-agent-')
const withoutLinux = process.platform !== 'linux' && 'this test needs Linux'
const withoutPosix = process.platform === 'win32' && 'these tests need POSIX signals'

interface AgentSetup {
  rpc: string
  args: string[]
}

/** The flags of an agent at an address of its own. */
async function agentSetup(...flags: string[]): Promise<AgentSetup> {
  const ip = freshIp()
  const rpc = `${ip}:${await freePort(ip)}`
  return { rpc, args: [FOLKMOOT_CLI, 'agent', '-node=n1', `-bind=${ip}:7946`, `-rpc-addr=${rpc}`, ...flags] }
}

/** Waits until the process has exited and its output is complete. Returns its status and signal. */
async function ended(child: ChildProcess): Promise<unknown[]> {
  await eventually('the process exits', () => !isRunning(child) && child.stdout?.closed !== false, WAIT)
  return [child.exitCode, child.signalCode]
}

function started(t: TestContext, child: ChildProcess): () => string {
  killAtExit(child)
  let output = ''
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  t.after(() => kill(child))
  return () => output
}

const isServed = async (rpc: string) => (await folkmoot('members', `-rpc-addr=${rpc}`)).exit === 0
const event = (rpc: string, name: string) => folkmoot('event', `-rpc-addr=${rpc}`, '-coalesce=false', name)

describe('failures of the environment', { concurrency: 2, skip: withoutPosix }, () => {
  test('keeps running when its terminal closes', {
    skip: withoutLinux || withoutProgram('script'),
  }, async (t) => {
    const { rpc, args } = await agentSetup()
    const status = join(fresh(), 'status')
    const command = `trap "" HUP; '${process.execPath}' ${args.join(' ')}; echo $? >${status}`
    const terminal = spawn('script', ['-qfc', command, '/dev/null'], { stdio: ['pipe', 'pipe', 'ignore'] })
    const output = started(t, terminal)
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    await kill(terminal)
    for (const name of ['a', 'b', 'c']) assert.equal((await event(rpc, name)).exit, 0, name)
    assert.equal((await folkmoot('leave', `-rpc-addr=${rpc}`)).exit, 0)
    const exitStatus = () => (existsSync(status) && readFileSync(status, 'utf8').trim()) || false
    assert.equal(await eventually('its exit status', exitStatus, WAIT), '0')
  })

  test('keeps running when its log cannot be written', {
    skip: withoutLinux,
  }, async (t) => {
    const full = await agentSetup('-log-level=debug')
    started(
      t,
      spawn(process.execPath, full.args, { stdio: ['ignore', openSync('/dev/full', 'w'), 'ignore'] }),
    )
    const piped = await agentSetup('-log-level=debug')
    const reader = spawn(process.execPath, piped.args, { stdio: ['ignore', 'pipe', 'ignore'] })
    const output = started(t, reader)
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    reader.stdout.destroy()
    for (const { rpc } of [full, piped]) {
      await eventually('it serves', () => isServed(rpc), WAIT)
      for (const name of ['a', 'b', 'c']) assert.equal((await event(rpc, name)).exit, 0, name)
      assert.equal((await folkmoot('leave', `-rpc-addr=${rpc}`)).exit, 0)
    }
    assert.deepEqual(await ended(reader), [0, null])
  })

  test('defers signals that arrive during startup', async (t) => {
    const [reloaded, left] = await Promise.all(
      (['SIGHUP', 'SIGINT'] as const).map(async (signal) => {
        const { rpc, args } = await agentSetup()
        const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] })
        const output = started(t, child)
        await eventually('the start', () => output().includes('Starting Serf agent...'), {
          ...WAIT,
          every: 5,
        })
        child.kill(signal)
        return { rpc, child, output }
      }),
    )
    await eventually('a reload', () => reloaded.output().includes('==> Reloading configuration...'), WAIT)
    assert.ok(await isServed(reloaded.rpc))
    assert.deepEqual(await ended(left.child), [0, null])
    assert.match(left.output(), /==> Caught signal: interrupt\n==> Gracefully shutting down agent/)
  })

  test('exits despite an idle client', async (t) => {
    const { rpc, args } = await agentSetup()
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] })
    const output = started(t, child)
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    const [host, port] = rpc.split(':')
    const idle = connect({ host, port: Number(port), allowHalfOpen: true })
    t.after(() => idle.destroy())
    await once(idle, 'connect')
    await eventually('the client', () => output().includes('Accepted client'), WAIT)
    child.kill('SIGTERM')
    // After 10 s the agent would close the connection for lack of a handshake.
    const outcome = await Promise.race([ended(child), sleep(8_000, 'still there', { ref: false })])
    assert.deepEqual(outcome, [1, null])
  })

  test('runs handlers although silent clients hold many connections', {
    skip: withoutLinux,
  }, async (t) => {
    const folder = fresh()
    const config = join(folder, 'a.json')
    const received = join(folder, 'heard')
    writeFileSync(
      config,
      JSON.stringify({ rpc_auth: 'a-token', event_handlers: [`user:x=echo $SERF_EVENT >>${received}`] }),
    )
    const { rpc, args } = await agentSetup(`-config-file=${config}`)
    const shell = ['-c', 'ulimit -n 256; exec "$0" "$@"', process.execPath, ...args]
    const output = started(t, spawn('/bin/sh', shell, { stdio: ['ignore', 'pipe', 'ignore'] }))
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    const [host, port] = rpc.split(':')
    const clients = Array.from({ length: 300 }, () =>
      connect({ host, port: Number(port) }).on('error', () => undefined),
    )
    t.after(() => {
      for (const client of clients) client.destroy()
    })
    await eventually('the clients', () => clients.every(({ connecting }) => !connecting), WAIT)
    const sent = await folkmoot('event', `-rpc-addr=${rpc}`, '-rpc-auth=a-token', '-coalesce=false', 'x')
    assert.equal(sent.exit, 0, sent.stdout)
    await eventually('the handler ran', () => existsSync(received), WAIT)
  })

  test('prints only records with -log-format=json', async (t) => {
    const { args } = await agentSetup('-log-format=json')
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] })
    const output = started(t, child)
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    child.kill('SIGINT')
    await ended(child)
    const { stdout } = await run('folkmoot', ['agent', '-log-format=json', '-config-file=/nowhere'])
    const records = `${output()}${stdout}`
      .trim()
      .split('\n')
      .map((line): { level: string; message: string } => JSON.parse(line))
    assert.ok(records.some(({ message }) => message === 'Caught signal: interrupt'))
    const last = records.at(-1)
    assert.deepEqual([last?.level, last?.message.startsWith("Error reading '/nowhere'")], ['ERR', true])
  })

  test('checks the configuration with -config-test, and starts nothing', async () => {
    const folder = fresh()
    mkdirSync(join(folder, 'd', 'folder.json'), { recursive: true })
    writeFileSync(join(folder, 'd', 'a.json'), '{"node_name":"n1"}')
    writeFileSync(join(folder, 'keys.json'), '["zz"]')
    const snapshot = join(folder, 'snapshot')
    const check = (...flags: string[]) =>
      run('folkmoot', ['agent', '-config-test', '-bind=127.0.0.1', ...flags])
    const good = await check(`-config-dir=${join(folder, 'd')}`, `-snapshot=${snapshot}`)
    assert.deepEqual([good.stdout, good.exit], ['==> The configuration is valid\n', 0])
    assert.ok(!existsSync(snapshot))
    const bad = await check(`-keyring-file=${join(folder, 'keys.json')}`)
    assert.equal(bad.exit, 1)
    assert.match(bad.stdout, /^==> Failed to setup the Serf agent: Failed to decode key from keyring/)
    assert.match((await check('-advertise=:80')).stdout, /^==> Invalid advertise address: :80 has no host/)
  })

  test('binds to a port alone, and creates a snapshot that only it can write', async (t) => {
    const snapshot = join(fresh(), 'snapshot')
    const ip = freshIp()
    const [gossip, rpc] = [await freePort('0.0.0.0'), await freePort(ip)]
    const flags = [
      `-bind=:${gossip}`,
      `-rpc-addr=${ip}:${rpc}`,
      `-snapshot=${snapshot}`,
      '-node=n1',
      '-trusted-network',
    ]
    const shell = ['-c', 'umask 0; exec "$0" "$@"', process.execPath, FOLKMOOT_CLI, 'agent', ...flags]
    const output = started(t, spawn('/bin/sh', shell, { stdio: ['ignore', 'pipe', 'ignore'] }))
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    assert.match(output(), new RegExp(`Bind addr: ':${gossip}'`))
    assert.equal(statSync(snapshot).mode & 0o777, 0o644)
  })

  test('escapes line feeds in names before it logs them', async (t) => {
    const { rpc, args } = await agentSetup()
    const output = started(t, spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] }))
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    await event(rpc, 'x\n2026/01/01 00:00:00 [ERR] agent: forged\u001b[2J')
    await eventually('the event', () => /user-event: x.*\n/.test(output()), WAIT)
    const line = output()
      .split('\n')
      .find((text) => text.includes('user-event: x'))
    assert.ok(line?.endsWith('user-event: x\\n2026/01/01 00:00:00 [ERR] agent: forged\\x1b[2J'), line)
  })

  test('writes the last log lines to syslog after Ctrl-C', {
    skip: withoutLinux,
  }, async (t) => {
    const folder = fresh()
    const written = join(folder, 'written')
    const program = '#!/bin/sh\n[ "$1" = --version ] && echo util-linux && exit\nexec cat >>'
    writeFileSync(join(folder, 'logger'), `${program}"${written}"\n`)
    chmodSync(join(folder, 'logger'), 0o755)
    const { args } = await agentSetup('-syslog')
    const child = spawn(process.execPath, args, {
      env: { ...process.env, PATH: `${folder}${delimiter}${process.env.PATH}` },
      stdio: ['ignore', 'pipe', 'ignore'],
      detached: true,
    })
    const output = started(t, child)
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    process.kill(-(child.pid ?? 0), 'SIGINT')
    await ended(child)
    const log = () => readFileSync(written, 'utf8')
    await eventually(log, () => log().endsWith('<133>agent: shutdown complete\n'))
  })
})

describe('failures of the environment that need root', { concurrency: 2, skip: withoutNamespaces }, () => {
  test('starts with -discover although another program holds port 5353', async (t) => {
    const setup = new VirtualNetwork(t).add()
    const hold = `require('node:dgram').createSocket('udp4').bind(5353, '0.0.0.0', () => console.log('held'))`
    const holder = spawn('ip', ['netns', 'exec', setup.namespace, process.execPath, '-e', hold])
    const held = started(t, holder)
    await eventually('the port is held', () => held().includes('held'), WAIT)
    const agent = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'n1',
      ...setup,
      flags: ['-discover=x'],
    })
    await agent.prints('[ERR] agent.mdns: bind EADDRINUSE')
    assert.match((await agent.command('folkmoot', 'members')).stdout, /^n1 .*alive/)
  })

  test('reports an interface without an address', async (t) => {
    const setup = new VirtualNetwork(t).add()
    const add = ['-n', setup.namespace, 'link', 'add', 'vpn0', 'type', 'veth', 'peer', 'name', 'far0']
    execFileSync('ip', add)
    assert.match(
      (await run('folkmoot', ['agent', '-iface=vpn0'], setup)).stdout,
      /^==> Interface 'vpn0' has no addresses\n$/,
    )
    assert.match((await run('folkmoot', ['agent', '-iface=vpn1'], setup)).stdout, /no such network interface/)
  })

  test('listens on 127.0.0.1 for localhost, even if ::1 comes first', async (t) => {
    const hosts = join(fresh(), 'hosts')
    writeFileSync(hosts, '::1 localhost\n127.0.0.1 localhost\n')
    chmodSync(hosts, 0o644)
    const inside = `ip link set lo up; mount --bind ${hosts} /etc/hosts; exec "$0" "$@"`
    const agent = [
      process.execPath,
      FOLKMOOT_CLI,
      'agent',
      '-node=n1',
      '-bind=127.0.0.1',
      '-rpc-addr=localhost:7373',
    ]
    const child = spawn('unshare', ['-m', '-n', 'sh', '-c', inside, ...agent], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    const output = started(t, child)
    await eventually('the agent', () => output().includes('Log data will now stream'), WAIT)
    const { stdout } = spawn('nsenter', [
      '-t',
      String(child.pid),
      '-n',
      process.execPath,
      FOLKMOOT_CLI,
      'members',
    ])
    let members = ''
    for await (const text of stdout) members += String(text)
    assert.match(members, /^n1 .*alive/)
  })

  test('ends at a second signal as process 1 of a container', async (t) => {
    const program = join(import.meta.dirname, '..', '..', 'support', 'programs', 'endless-drain.js')
    const endings = [
      { command: [program], ready: 'ready', signal: 'SIGINT', status: 130 },
      { command: (await agentSetup()).args, ready: 'Log data will now stream', signal: 'SIGTERM', status: 1 },
    ]
    await Promise.all(
      endings.map(async ({ command, ready, signal, status }) => {
        const child = spawn('unshare', ['--pid', '--fork', '--kill-child', process.execPath, ...command], {
          stdio: ['ignore', 'pipe', 'ignore'],
        })
        const output = started(t, child)
        await eventually('it is ready', () => output().includes(ready), WAIT)
        const [first] = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').split(' ')
        process.kill(Number(first), signal)
        // A signal that comes sooner is a copy of the first.
        await sleep(1_500)
        try {
          process.kill(Number(first), signal)
        } catch {
          // The first signal has ended it already.
        }
        assert.deepEqual(await ended(child), [status, null])
      }),
    )
  })
})

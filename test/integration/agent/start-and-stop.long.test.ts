/** How an agent starts, fails to start, reacts to signals, reloads its configuration, and ends. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { run, SerfAgent } from '../../support/processes/serf-agent.ts'
import { folkmootAt } from '../cli/in-process.ts'
import { startPeer } from './peer.ts'

const fresh = () => temporaryFolder('folkmoot-agent-')

const until = (holds: () => boolean | Promise<boolean>) =>
  eventually('what is waited for', holds, { within: 30_000, every: 50 })

test('prints the same banner as Serf', async (t) => {
  const agent = await SerfAgent.run(t, {
    program: 'folkmoot',
    name: 'n1',
    flags: ['-profile=wan', '-snapshot', join(fresh(), 's'), '-disable-compression'],
  })
  await agent.prints('EventMemberJoin: n1')
  const lines = agent.output
    .split('\n')
    .slice(0, 12)
    .map((line) => line.replace(/127\.[\d.]+(:\d+)?/g, 'ADDRESS'))
  assert.deepEqual(lines, [
    '==> Starting Serf agent...',
    '==> Starting Serf agent RPC...',
    '==> Serf agent running!',
    "                      Node name: 'n1'",
    "                      Bind addr: 'ADDRESS'",
    "                       RPC addr: 'ADDRESS'",
    '                      Encrypted: false',
    '                       Snapshot: true',
    '                        Profile: wan',
    '    Message Compression Enabled: false',
    '',
    '==> Log data will now stream in as it occurs:',
  ])
})

test('TestRPCClientLeave: a leave by RPC is answered, and the agent ends with status 0', async (t) => {
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1' })
  const { stdout, exit } = await folkmootAt(agent, 'leave')
  assert.deepEqual([stdout, exit], ['Graceful leave complete\n', 0])
  assert.equal(await agent.ended(), 0)
})

test('leaves on SIGINT, and ends without a leave on SIGTERM', async (t) => {
  const [one, other] = await Promise.all([
    SerfAgent.run(t, { program: 'folkmoot', name: 'n1' }),
    SerfAgent.run(t, { program: 'folkmoot', name: 'n2' }),
  ])
  one.child.kill('SIGINT')
  other.child.kill('SIGTERM')
  assert.deepEqual([await one.ended(), await other.ended()], [0, 1])
  assert.match(one.output, /==> Caught signal: interrupt\n==> Gracefully shutting down agent\.\.\.\n/)
  assert.match(other.output, /==> Caught signal: terminated\n/)
  assert.match(other.output, /Shutdown without a Leave/)
})

test('swaps both signals by leave_on_terminate and skip_leave_on_interrupt', async (t) => {
  const file = join(fresh(), 'a.json')
  writeFileSync(file, '{"leave_on_terminate":true,"skip_leave_on_interrupt":true}')
  const args = [`-config-file=${file}`]
  const [one, other] = await Promise.all([
    SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: args }),
    SerfAgent.run(t, { program: 'folkmoot', name: 'n2', flags: args }),
  ])
  one.child.kill('SIGINT')
  other.child.kill('SIGTERM')
  assert.deepEqual([await one.ended(), await other.ended()], [1, 0])
})

test('keeps run-time tags during a reload, and its configuration if the file is invalid', async (t) => {
  const folder = fresh()
  const file = join(folder, 'a.json')
  const received = join(folder, 'heard')
  writeFileSync(file, JSON.stringify({ tags: { role: 'web', zone: 'a' }, log_level: 'INFO' }))
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: [`-config-file=${file}`] })
  await folkmootAt(agent, 'tags', '-set', 'by=hand')
  writeFileSync(
    file,
    JSON.stringify({
      tags: { role: 'db' },
      log_level: 'DEBUG',
      event_handlers: [`user:x=echo heard > ${received}`],
    }),
  )
  agent.child.kill('SIGHUP')
  await agent.prints('==> Reloading configuration...')
  await until(async () =>
    (await folkmootAt(agent, 'members', '-tag', 'role=db', '-tag', 'by=hand')).stdout.includes('n1'),
  )
  const { stdout } = await folkmootAt(agent, 'members')
  assert.ok(!stdout.includes('zone'), stdout)
  await folkmootAt(agent, 'event', '-coalesce=false', 'x')
  await until(() => {
    try {
      return readFileSync(received, 'utf8') === 'heard\n'
    } catch {
      return false
    }
  })
  await agent.prints('[DEBUG]')

  writeFileSync(file, '{"tagz":1}')
  agent.child.kill('SIGHUP')
  await agent.prints('==> Failed to reload configs')
  assert.match((await folkmootAt(agent, 'members')).stdout, /role=db/)
})

test('names the settings that need a restart at each reload, without their values', async (t) => {
  const file = join(fresh(), 'a.json')
  writeFileSync(file, '{}')
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: [`-config-file=${file}`] })
  const reload = (settings: object, line: string) => {
    writeFileSync(file, JSON.stringify(settings))
    agent.child.kill('SIGHUP')
    return agent.prints(line)
  }
  const warning = '[WARN] agent: These changed settings need a restart:'
  await reload({ tags: { zone: 'b' } }, 'EventMemberUpdate')
  assert.ok(!agent.output.includes(warning), agent.output)
  const secrets = { encrypt_key: Buffer.alloc(32, 7).toString('base64'), rpc_auth: 'secret-token' }
  await reload(secrets, `${warning} encrypt_key, rpc_auth\n`)
  await reload({ ...secrets, retry_join: ['127.0.0.1'] }, `${warning} encrypt_key, retry_join, rpc_auth\n`)
  for (const secret of Object.values(secrets)) assert.ok(!agent.output.includes(secret), agent.output)
})

test('TestCommandRun_joinFail: exits with status 1 if the join at startup fails', async () => {
  const ip = freshIp()
  const { stdout, exit } = await run('folkmoot', [
    'agent',
    `-bind=${ip}:7946`,
    `-rpc-addr=${ip}:${await freePort(ip)}`,
    '-join=127.255.255.253',
  ])
  assert.equal(exit, 1)
  assert.match(
    stdout,
    /==> Joining cluster\.\.\.\(replay: false\)\n==> 1 error occurred:\n\t\* Failed to join 127\.255\.255\.253: /,
  )
})

test('TestCommandRun_retry_joinFail: retry-join gives up after its attempts', async () => {
  const ip = freshIp()
  const args = [
    'agent',
    `-bind=${ip}:7946`,
    `-rpc-addr=${ip}:${await freePort(ip)}`,
    '-retry-join=127.255.255.253',
    '-retry-interval=1s',
    '-retry-max=1',
  ]
  const { stdout, exit } = await run('folkmoot', args)
  assert.equal(exit, 1)
  assert.equal(stdout.match(/Joining cluster\.\.\./g)?.length, 2)
  assert.match(stdout, /\[ERR\] agent: maximum retry join attempts made, exiting/)
})

test('TestCommandRun_retry_join: retry-join finds a member that starts later', async (t) => {
  const late = freshIp()
  const first = await SerfAgent.run(t, {
    program: 'folkmoot',
    name: 'n1',
    flags: [`-retry-join=${late}`, '-retry-interval=1s'],
  })
  await first.prints('Join failed')
  await startPeer(t, 'n2', { bind: `${late}:7946` })
  await first.prints('Join completed. Synced with 1 initial agents')
  await until(async () => (await folkmootAt(first, 'members')).stdout.includes('n2'))
})

const FAILURES: [string, string[], RegExp][] = [
  ['a taken RPC port', [], /^==> Error starting RPC listener: listen tcp .*: bind: address already in use$/m],
  [
    'a protocol that is too high',
    ['-protocol=6'],
    /^==> Failed to start the Serf agent: Error creating Serf: /m,
  ],
  ['a key that is none', ['-encrypt=zz'], /^==> .*[Ee]ncrypt/m],
  [
    'a configuration file that is not there',
    ['-config-file=/nowhere'],
    /^==> Error reading '\/nowhere': open \/nowhere: no such file or directory$/m,
  ],
]
for (const [what, args, line] of FAILURES) {
  test(`does not start with ${what}`, async (t) => {
    const ip = freshIp()
    const port = await freePort(ip)
    const rpc = `${ip}:${port}`
    if (args.length === 0) {
      const holder = createServer().listen(port, ip)
      t.after(() => holder.close())
      await once(holder, 'listening')
    }
    const { stdout, exit } = await run('folkmoot', ['agent', `-bind=${ip}:7946`, `-rpc-addr=${rpc}`, ...args])
    assert.equal(exit, 1)
    assert.match(stdout, line)
  })
}

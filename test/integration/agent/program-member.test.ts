/**
 * `folkmoot/agent`: the member of a program under the command lines of Serf and Folkmoot, and
 * under `folkmoot/client`.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { type ServeOptions, serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf } from '../../support/local.ts'
import { startMember } from '../../support/members.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { type Program, RPC_TOKEN, Running, run, withoutSerf } from '../../support/processes/serf-agent.ts'
import { textOf } from '../../support/text.ts'
import { folkmoot } from '../cli/in-process.ts'

const KEY = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='

/** A member and the command lines that control it. */
async function served(t: TestContext, options: ServeOptions = {}, own?: ClusterOptions) {
  const cluster = await startMember(t, { nodeName: 'web', ...own })
  const agent = await serveAgent(cluster, { address: '127.0.0.1:0', ...options })
  const command = async (program: Program, name: string, ...args: string[]) => {
    const words = [name, `-rpc-addr=${agent.address}`, ...args]
    const { stdout, stderr, exit } = await (program === 'serf' ? run('serf', words) : folkmoot(...words))
    return { text: stdout + stderr, exit }
  }
  return { cluster, agent, command }
}

/** A process that has ended without a word leaves its socket file. */
async function deadSocket(path: string): Promise<void> {
  const script = `require('node:net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`
  const { spawn } = await import('node:child_process')
  await once(spawn(process.execPath, ['-e', script]), 'exit')
  assert.ok(statSync(path).isSocket())
}

describe('the member of a program', { concurrency: 2 }, () => {
  for (const program of ['serf', 'folkmoot'] as const) {
    const skip = program === 'serf' && withoutSerf
    test(`obeys the command line of ${program}`, { skip }, async (t) => {
      const { cluster, agent, command } = await served(
        t,
        { token: RPC_TOKEN },
        { encryptionKeys: [KEY], threads: 'per-actor' },
      )
      const other = await startMember(t, { nodeName: 'db', encryptionKeys: [KEY] })
      const succeeds = async (name: string, ...args: string[]) => {
        const { text, exit } = await command(program, name, `-rpc-auth=${RPC_TOKEN}`, ...args)
        assert.equal(exit, 0, `${name}: ${text}`)
        return text
      }
      await succeeds('join', addressOf(other))
      assert.match(await succeeds('members'), /^db .*alive.*\nweb .*alive/)

      const monitor = new Running(program, [
        'monitor',
        `-rpc-addr=${agent.address}`,
        `-rpc-auth=${RPC_TOKEN}`,
        '-log-level=debug',
      ])
      t.after(() => monitor.kill())
      await monitor.prints('Accepted client')
      const heard = once(other, 'user-event')
      await succeeds('event', 'deploy', '1.2.3')
      const [{ name, payload }] = await heard
      assert.deepEqual([name, textOf(payload)], ['deploy', '1.2.3'])
      await monitor.prints('Received event: user-event: deploy')

      cluster.on('query', ({ respond }) => respond('0.25'))
      assert.match(await succeeds('query', '-timeout=3s', '-no-ack', 'load'), /Response from 'web': 0\.25/)
      await succeeds('tags', '-set', 'role=web')
      assert.equal(cluster.localMember().tags.role, 'web')
      assert.match(await succeeds('keys', '-list'), /T9jncgl9.* \[2\/2\]/)
      assert.match(await succeeds('info'), /name = web/)

      await other.shutdown()
      await cluster.waitFor({ status: 'failed' }, 1)
      await succeeds('force-leave', 'db')
      assert.equal(cluster.member('db')?.status, 'left')

      const refused = await command(program, 'leave', `-rpc-auth=${RPC_TOKEN}`)
      assert.match(refused.text, /this member belongs to an application, and leaves when it exits/)
      assert.deepEqual([refused.exit, cluster.state], [1, 'alive'])
    })
  }

  test('reports why members changed, and the findings of doctor', async (t) => {
    const { cluster, command } = await served(t)
    await cluster.join([addressOf(await startMember(t, { nodeName: 'db' }))])
    assert.match((await command('folkmoot', 'why', 'db')).text, /db +alive/)
    await eventually('doctor finds no problem', async () => (await command('folkmoot', 'doctor')).exit === 0)
  })

  test('delivers the events of the program to a client, which can respond', async (t) => {
    const { cluster, agent } = await served(t, { token: 'open-sesame' })
    await assert.rejects(connect(agent.address, { token: 'guess' }), { code: 'ERR_AGENT_REFUSED' })
    const client = await connect(agent.address, { token: 'open-sesame' })
    t.after(() => client.shutdown())
    assert.deepEqual(client.localMember().name, 'web')
    client.on('query', ({ respond }) => respond('from the client'))
    const { answers } = await cluster.query('who').finished
    assert.deepEqual(
      answers.map(({ payload }) => textOf(payload)),
      ['from the client'],
    )
    // An agent would hold these two back, and fold them.
    const seen: string[] = []
    for (const type of ['member-join', 'member-leave'] as const)
      client.on(type, ({ members }) => seen.push(`${type} ${members.map(({ name }) => name)}`))
    const other = await startMember(t, { nodeName: 'db' })
    await other.join([addressOf(cluster)])
    await other.leave()
    await eventually('both events', () => seen.length === 2)
    assert.deepEqual(seen, ['member-join db', 'member-leave db'])
  })

  test('ends as its program does when a client asks it to leave', async (t) => {
    const peer = await startMember(t, { nodeName: 'peer' })
    const socket = join(folderOf(t), 'service.sock')
    const program = join(import.meta.dirname, '..', '..', 'support', 'programs', 'served-member.js')
    const service = new Running({ path: program }, [socket, addressOf(peer)])
    t.after(() => service.kill())
    await service.prints('ready')
    const { stdout, exit } = await run('folkmoot', ['leave', `-rpc-addr=${socket}`])
    assert.deepEqual([stdout, exit], ['Graceful leave complete\n', 0])
    assert.equal(await service.ended(), 0)
    assert.equal(service.output, 'ready\ndrained\nended\n')
    await peer.waitFor({ status: 'left' }, 1)
    assert.ok(!existsSync(socket))
  })

  test('passes on the error of a program that does not leave', async (t) => {
    let calls = 0
    const leave = () => {
      calls += 1
      throw new Error('not during the backup')
    }
    const { command } = await served(t, { leave })
    for (const call of [1, 2]) {
      assert.match((await command('folkmoot', 'leave')).text, /not during the backup/)
      assert.equal(calls, call)
    }
  })

  test('does not hold up a drain', async (t) => {
    const { cluster } = await served(t)
    const asker = await startMember(t, { nodeName: 'asker' })
    await asker.join([addressOf(cluster)])
    // A listener that returns no promise would hold it up.
    const asked = new Promise<void>((resolve) => cluster.on('query', async () => resolve()))
    asker.query('nobody answers', '', { timeout: 600_000 })
    await asked
    assert.equal((await cluster.drain({ deadline: 30_000 })).how, 'done')
  })

  test('is served until it is shut down, or until the program ends the service', async (t) => {
    // No other process takes a port of this address while it is free.
    const ip = freshIp()
    const { cluster, agent } = await served(t, { address: `${ip}:0` })
    const before = await startMember(t, { nodeName: 'plain' })
    const client = await connect(agent.address)
    t.after(() => client.shutdown())
    await agent.close()
    assert.deepEqual(cluster.eventNames(), before.eventNames())
    assert.equal(cluster.state, 'alive')

    const again = await serveAgent(cluster, { address: agent.address })
    assert.equal(again.address, agent.address)
    await cluster.shutdown()
    await eventually('the port is free', async () => {
      const server = createServer().listen(Number(agent.address.split(':')[1]), ip)
      const [{ status }] = await Promise.allSettled([once(server, 'listening')])
      server.close()
      return status === 'fulfilled'
    })
    await assert.rejects(serveAgent(cluster), { code: 'ERR_CLUSTER_CLOSED' })
  })
})

describe('its address', { concurrency: 2 }, () => {
  test('leaves the member alone if it is taken', async (t) => {
    const { cluster, agent } = await served(t)
    const { address } = agent
    await assert.rejects(serveAgent(cluster, { address }), { code: 'ERR_BIND_FAILED', address })
    assert.equal(cluster.state, 'alive')
  })

  test('refuses wrong options, and other machines without a token', async (t) => {
    const cluster = await startMember(t, { nodeName: 'web' })
    const wrong: [unknown, string][] = [
      [{ address: 7373 }, 'ERR_INVALID_OPTION'],
      [{ address: '127.0.0.1:99999' }, 'ERR_INVALID_OPTION'],
      [{ address: `/tmp/${'x'.repeat(120)}` }, 'ERR_INVALID_OPTION'],
      [{ address: '0.0.0.0:0' }, 'ERR_INVALID_OPTION'],
      [{ token: '' }, 'ERR_INVALID_OPTION'],
      [{ token: 'x'.repeat(257) }, 'ERR_INVALID_OPTION'],
      [{ leave: true }, 'ERR_INVALID_OPTION'],
      [{ port: 7373 }, 'ERR_INVALID_ARGUMENT'],
      [null, 'ERR_INVALID_ARGUMENT'],
    ]
    for (const [options, code] of wrong)
      await assert.rejects(
        Reflect.apply(serveAgent, undefined, [cluster, options]),
        { code },
        String(options),
      )
    await assert.rejects(Reflect.apply(serveAgent, undefined, [{}]), { code: 'ERR_INVALID_ARGUMENT' })
    const token = 'x'.repeat(256)
    const agent = await serveAgent(cluster, { address: '127.0.0.1:0', token })
    await (await connect(agent.address, { token })).shutdown()
  })

  test('can be a socket file that only this user can open', async (t) => {
    const address = join(folderOf(t), 'web.sock')
    await deadSocket(address)
    const before = process.umask(0)
    const { cluster, agent, command } = await served(t, { address })
    process.umask(before)
    assert.equal(statSync(address).mode & 0o777, 0o600)
    assert.match((await command('folkmoot', 'members')).text, /^web .*alive/)
    const client = await connect(address)
    assert.equal(client.localMember().name, 'web')
    await client.shutdown()
    await assert.rejects(serveAgent(cluster, { address }), { code: 'ERR_BIND_FAILED' })
    assert.match((await command('folkmoot', 'members')).text, /^web .*alive/)
    await agent.close()
    assert.ok(!existsSync(address))
  })

  test('does not replace a file that is no socket', async (t) => {
    const cluster = await startMember(t, { nodeName: 'web' })
    const address = join(folderOf(t), 'notes')
    writeFileSync(address, 'mine')
    await assert.rejects(serveAgent(cluster, { address }), { code: 'ERR_BIND_FAILED' })
    assert.equal(readFileSync(address, 'utf8'), 'mine')
  })
})

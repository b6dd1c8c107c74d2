/** `folkmoot keys` while encryption is being turned on, and with flags where a key is expected. */

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { serveAgent } from 'folkmoot/agent'
import { agentFlags } from '../../../src/agent/config/settings.ts'
import { parseFlags } from '../../../src/agent/go/flags.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { RPC_TOKEN } from '../../support/processes/serf-agent.ts'
import { folkmootAt, InProcessCommand } from './in-process.ts'

test('does not list a member as failed because it accepts unencrypted messages', async (t) => {
  const options = { encryptionKeys: [Buffer.alloc(32, 1)], verifyIncoming: false }
  const ahead = await tolerantMember(t, { ...options, nodeName: 'ahead' })
  const behind = await tolerantMember(t, { ...options, nodeName: 'behind', verifyOutgoing: false })
  await ahead.join([addressOf(behind)])
  const agent = await serveAgent(ahead, { address: '127.0.0.1:0', token: RPC_TOKEN })
  t.after(() => agent.close())
  const { stdout, exit } = await folkmootAt({ rpc: agent.address, token: RPC_TOKEN }, 'keys', '-list')
  assert.equal(exit, 1)
  assert.match(stdout, /^failed: +behind +verifyOutgoing is off/m)
  assert.doesNotMatch(stdout, /^failed: +ahead/m)
})

const [OLD, NEW] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'))

async function startAgent(t: TestContext) {
  const cluster = await tolerantMember(t, { encryptionKeys: [OLD] })
  const agent = await serveAgent(cluster, { address: '127.0.0.1:0', token: RPC_TOKEN })
  t.after(() => agent.close())
  return {
    address: agent.address,
    keys: async () => Object.keys((await cluster.keys.list()).keys),
    /** Runs a command for which this agent replaces the default address. */
    run: (...args: string[]) =>
      new InProcessCommand(args, { SERF_RPC_ADDR: agent.address, SERF_RPC_AUTH: RPC_TOKEN }).ended,
  }
}

test('reads the flags that follow rotate and its key', async (t) => {
  const [usual, named] = await Promise.all([startAgent(t), startAgent(t)])
  assert.equal((await usual.run('keys', 'rotate', `-rpc-addr=${named.address}`, '-grace=0s')).exit, 0)
  assert.equal((await named.keys()).includes(OLD), false)
  assert.equal((await usual.run('keys', '-grace=0s', 'rotate', NEW, '--rpc-addr', named.address)).exit, 0)
  assert.deepEqual(await named.keys(), [NEW])
  assert.deepEqual(await usual.keys(), [OLD])
})

test('never takes a flag for a key', async (t) => {
  const { run, keys } = await startAgent(t)
  const mistakes: [string, RegExp][] = [
    ['keys -install -format=json', /needs an argument: -install/],
    ['keys -use --formt json', /needs an argument: -use/],
    ['keys -remove -formt=json', /needs an argument: -remove/],
    ['keys rotate -formt=json', /not defined: -formt/],
    ['keys rotate -format=yaml', /Invalid output format/],
    ['keys rotate -list', /cannot be combined with -list/],
    [`keys rotate ${NEW} ${OLD}`, /At most one key/],
    ['decode -key -strem 00', /needs an argument: -key/],
    ['tags -set -format=json', /needs an argument: -set/],
    ['members -rpc-auth --format json', /needs an argument: -rpc-auth/],
  ]
  for (const [line, message] of mistakes) {
    const { exit, stdout, stderr } = await run(...line.split(' '))
    assert.match(stderr + stdout, message, line)
    assert.equal(exit, 1, line)
  }
  assert.throws(() => parseFlags(agentFlags(), ['-encrypt', '-nod=a']), /needs an argument: -encrypt/)
  assert.deepEqual(await keys(), [OLD])
  for (const line of ['tags -set -dash=1', 'tags -set=-format=json', 'event offset -1'])
    assert.equal((await run(...line.split(' '))).exit, 0, line)
})

/** Any user of a host can connect to a port, so the commands for keys need the token or a socket file. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { folkmootAt } from '../cli/in-process.ts'
import { startPeer } from './peer.ts'

const [KEY, SECOND, THIRD] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte).toString('base64'))
const REFUSAL = /Key commands need a token: set rpc_auth.*token of serveAgent\(\)/

test('another user of the host cannot read or install a key', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'web', encryptionKeys: [KEY] })
  const { address } = await serveAgent(cluster, { address: '127.0.0.1:0' })
  const asNobody = (command: string, ...args: string[]) => {
    const words = [
      '--reuid=65534',
      '--regid=65534',
      '--clear-groups',
      'serf',
      command,
      `-rpc-addr=${address}`,
      ...args,
    ]
    return text(spawn('setpriv', words).stdout)
  }
  assert.match(await asNobody('members'), /^web .*alive/)
  const listed = await asNobody('keys', '-list')
  assert.match(listed, REFUSAL)
  assert.ok(!listed.includes(KEY))
  assert.match(await asNobody('keys', `-install=${SECOND}`), REFUSAL)
  assert.match(await asNobody('query', '_serf_list-keys'), /cannot contain the '_serf_' prefix/)
  assert.equal((await cluster.keys.fingerprints()).length, 1)
})

test('an agent without a token refuses all five commands, also on a trusted network', async (t) => {
  const env = { FOLKMOOT_KEY: `${KEY},${SECOND}` }
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: ['-trusted-network'], env })
  for (const word of ['-list', `-install=${THIRD}`, `-use=${SECOND}`, `-remove=${SECOND}`, 'rotate']) {
    const { stdout, exit } = await folkmootAt(agent, 'keys', word)
    assert.match(stdout, REFUSAL)
    assert.equal(exit, 1)
  }
  const peer = await startPeer(t, 'peer', { encryptionKeys: [KEY, SECOND] })
  await peer.join([agent.address])
  const { keys, primaryKeys } = await peer.keys.list()
  assert.deepEqual(keys, { [KEY]: 2, [SECOND]: 2 })
  assert.deepEqual(primaryKeys, { [KEY]: 2 })

  await using client = await connect(agent.rpc)
  await assert.rejects(client.keys.list(), { code: 'ERR_KEY_OPERATION_FAILED', message: REFUSAL })
  assert.equal((await client.stats()).serf.members, 2)
})

test('lists the keys with the token, or through a socket file', async (t) => {
  const cluster = await tolerantMember(t, { encryptionKeys: [KEY] })
  for (const options of [
    { address: '127.0.0.1:0', token: 'secret' },
    { address: join(folderOf(t), 'rpc') },
  ]) {
    const { address } = await serveAgent(cluster, options)
    await using client = await connect(address, { token: options.token })
    assert.deepEqual((await client.keys.list()).keys, { [KEY]: 1 })
  }
})

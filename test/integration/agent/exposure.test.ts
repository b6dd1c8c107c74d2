/** An agent is not open to other hosts without a key or a token, and takes its keys from FOLKMOOT_KEY. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { VirtualNetwork, withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { Running, run, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { startPeer } from './peer.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')
const NO_KEY =
  /^==> Without an encryption key.*127\.0\.0\.1.*folkmoot keygen.*FOLKMOOT_KEY.*-trusted-network$/m
const NO_TOKEN = /^==> Anyone who can reach \S+ would control this agent.*rpc_auth.*-trusted-network$/m
const VALID = /^==> The configuration is valid\n$/

describe('on two hosts', { skip: withoutNamespaces || withoutSerf, concurrency: 2 }, () => {
  test('does not start without a key, or with an open RPC port', async (t) => {
    const { namespace } = new VirtualNetwork(t).add()
    for (const [flags, message] of [
      [[], NO_KEY],
      [[`-encrypt=${KEY}`, '-rpc-addr=:7373'], NO_TOKEN],
    ] as const) {
      const agent = new Running('folkmoot', ['agent', ...flags], { namespace })
      t.after(() => agent.kill())
      assert.equal(await agent.ended(), 1)
      assert.match(agent.output, message)
    }
  })

  test('runs its handlers for a Serf agent with the key of the variable, and hides that from them', async (t) => {
    const network = new VirtualNetwork(t)
    const [own, other] = [network.addRouted(), network.addRouted()]
    const file = join(folderOf(t), 'environment')
    const handler = `-event-handler=user:deploy=env > ${file}.new && mv ${file}.new ${file}`
    const env = { FOLKMOOT_KEY: `${KEY},`, REGION: 'east' }
    const agent = new Running('folkmoot', ['agent', '-node=app', handler], { namespace: own.namespace, env })
    t.after(() => agent.kill())
    await agent.prints('Log data will now stream')
    assert.match(agent.output, /Encrypted: true/)

    const stranger = await run('serf', ['agent', '-node=stranger', `-join=${own.ip}`], other)
    assert.equal(stranger.exit, 1)
    const serf = await SerfAgent.run(t, {
      name: 'ops',
      ...other,
      flags: [`-encrypt=${KEY}`, `-join=${own.ip}`],
    })
    await serf.event('deploy', '', { coalesce: false })
    await eventually('the handler has run', () => existsSync(file))
    assert.match(readFileSync(file, 'utf8'), /^REGION=east$/m)
    assert.ok(!readFileSync(file, 'utf8').includes(KEY))
  })
})

test('-config-test applies the same rules', async (t) => {
  const [config, keyring] = ['agent.json', 'keyring.json'].map((name) => join(folderOf(t), name))
  writeFileSync(config, JSON.stringify({ rpc_auth: 'secret' }))
  writeFileSync(keyring, JSON.stringify([KEY]))
  const cases: [flags: string[], variable: string, output: RegExp][] = [
    [[], '', NO_KEY],
    [['-trusted-network', '-rpc-addr=0.0.0.0:7373'], '', VALID],
    [['-bind=localhost', '-rpc-addr=localhost:7373'], '', VALID],
    [[`-keyring-file=${keyring}`], '', /The configuration is valid/],
    [['-encrypt=', '-rpc-addr=[::]:7373', `-config-file=${config}`], KEY, VALID],
    [['-rpc-addr=[::]:7373'], KEY, NO_TOKEN],
    [[], 'YWJj', /^==> Invalid encryption key: option FOLKMOOT_KEY\[0\]/],
    [[`-encrypt=${KEY}`], 'YWJj', VALID],
  ]
  for (const [flags, FOLKMOOT_KEY, output] of cases) {
    const { stdout, exit } = await run('folkmoot', ['agent', '-config-test', ...flags], {
      env: { FOLKMOOT_KEY },
    })
    assert.match(stdout, output)
    assert.equal(exit, stdout.includes('is valid') ? 0 : 1)
  }
})

test('creates a missing keyring file from the variable', async (t) => {
  const file = join(folderOf(t), 'keyring.json')
  const flags = [`-keyring-file=${file}`]
  const agent = await SerfAgent.run(t, {
    program: 'folkmoot',
    name: 'app',
    flags,
    env: { FOLKMOOT_KEY: KEY },
  })
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')), [KEY])
  await (await startPeer(t, 'peer', { encryptionKeys: [KEY] })).join([agent.address])
})

/** A member without keys is not open to other hosts, and FOLKMOOT_KEY supplies the keys. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { run } from '../../../support/processes/serf-agent.ts'
import { start } from '../../docs/examples/programs.ts'
import { blocksOf } from '../../docs/pages.ts'

const [KEY, OTHER_KEY] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'))
const REFUSAL = { code: 'ERR_INVALID_OPTION', option: 'bind' }

function setKeyVariable(t: TestContext, value: string): void {
  process.env.FOLKMOOT_KEY = value
  t.after(() => delete process.env.FOLKMOOT_KEY)
}

describe('on two hosts', { skip: withoutNamespaces }, () => {
  /** The first program of the README, changed as the README says for two hosts. */
  const FIRST = blocksOf('README.md')
    .filter(({ info }) => info === 'js')[0]
    .code.replace(", bind: '127.0.0.1:0'", '')

  test('a service without a key does not start, and the error names the ways out', async (t) => {
    const { namespace } = new VirtualNetwork(t).add()
    const service = start(t, FIRST, { args: ['one'], namespace })
    await service.exits(1)
    assert.match(service.output(), /127\.0\.0\.1.*folkmoot keygen.*FOLKMOOT_KEY.*trustedNetwork: true/)
  })

  test('keygen, one variable and a seed make a cluster, which a stranger cannot join', async (t) => {
    const network = new VirtualNetwork(t)
    const [first, second, third] = [network.add(), network.add(), network.add()]
    const env = { FOLKMOOT_KEY: (await run('folkmoot', ['keygen'])).stdout }
    const one = start(t, FIRST, { args: ['one'], env, namespace: first.namespace })
    await one.prints(/^joined: one$/m)
    const two = start(t, FIRST, { args: ['two', first.ip], env, namespace: second.namespace })
    await Promise.all([one.prints(/^joined:.* two/m), two.prints(/^joined:.* one/m)])

    const code = `import { Cluster } from 'folkmoot'
      const cluster = await Cluster.create({ nodeName: 'stranger', trustedNetwork: true })
      console.log(await cluster.join(['${first.ip}']).then(() => 'joined', (error) => error.code), cluster.memberCount)
      await cluster.shutdown()`
    const stranger = start(t, code, { namespace: third.namespace })
    await stranger.exits(0)
    assert.match(stranger.output(), /^ERR_JOIN_\w+ 1$/m)
  })
})

test('refuses each address that is not loopback, also for a share', async (t) => {
  for (const bind of [undefined, '0.0.0.0:0', '[::]:0', '192.168.255.1:0', 'test0:0', 'web.invalid:0'])
    await assert.rejects(tolerantMember(t, { bind }), REFUSAL, bind)
  await assert.rejects(tolerantMember(t, { bind: '0.0.0.0:0', advertise: '127.0.0.1' }), REFUSAL)
  await assert.rejects(tolerantMember(t, { bind: '0.0.0.0:0', share: 'exposed', threads: 'one' }), REFUSAL)
})

test('starts without keys on loopback, or on a trusted network', async (t) => {
  await tolerantMember(t, { nodeName: 'a', bind: 'localhost:0' })
  await tolerantMember(t, { nodeName: 'b', bind: '[::1]:0' })
  await tolerantMember(t, { nodeName: 'c', bind: '0.0.0.0:0', advertise: '127.0.0.1', trustedNetwork: true })
})

test('an empty variable is no key', async (t) => {
  setKeyVariable(t, ' , ')
  await assert.rejects(tolerantMember(t, { bind: '0.0.0.0:0' }), REFUSAL)
})

test('takes the keys of the variable in their order, and ignores empty entries', async (t) => {
  const peer = await tolerantMember(t, { nodeName: 'peer', encryptionKeys: [KEY, OTHER_KEY] })
  setKeyVariable(t, `,${KEY}, ${OTHER_KEY},`)
  const member = await tolerantMember(t, { nodeName: 'member', encryptionKeys: undefined })
  await member.join([addressOf(peer)])
  assert.deepEqual(await member.keys.fingerprints(), await peer.keys.fingerprints())
})

test('the option overrides the variable, also with an empty list', async (t) => {
  setKeyVariable(t, 'not a key')
  const keyed = await tolerantMember(t, { nodeName: 'keyed', encryptionKeys: [KEY] })
  assert.equal((await keyed.keys.fingerprints()).length, 1)
  const plain = await tolerantMember(t, { nodeName: 'plain', encryptionKeys: [] })
  assert.deepEqual(await plain.keys.fingerprints(), [])
  await assert.rejects(tolerantMember(t, { bind: '0.0.0.0:0', encryptionKeys: [] }), REFUSAL)
})

test('names the variable for an invalid key, and does not show the key', async (t) => {
  setKeyVariable(t, `${KEY},hunter2!`)
  await assert.rejects(tolerantMember(t), {
    code: 'ERR_INVALID_OPTION',
    message: /^option FOLKMOOT_KEY\[1\] is "?a string of 8 characters that is not base64/,
  })
})

test('a simulation ignores the variable', async (t) => {
  setKeyVariable(t, KEY)
  const sim = await simulate({ nodes: 1 })
  t.after(() => sim.end())
  assert.deepEqual(await sim.settled(sim.nodes[0].cluster.keys.fingerprints()), [])
})

/**
 * `join()` reports the true result: Serf agents and members refuse a join here, each in a way that
 * Serf reports as "joined" or as a connection error. Its timing is tested in
 * unit/gossip/join/join-confirmation.test.ts, and one-way firewalls in
 * integration/gossip/networks/join-behind-firewall.test.ts.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { describe, test } from 'node:test'
import { type Cluster, JoinRefused, JoinUnconfirmed, type Refusal } from 'folkmoot'
import { ask } from '../../../support/malformed-input.ts'
import { stateOf } from '../../../support/messages.ts'
import { addressOf, joinAgents, lightMember, twoAgents, WITH_SERF } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

const key = () => randomBytes(32).toString('base64')

async function isRefused(member: Cluster, seed: string, reason: Refusal): Promise<JoinRefused> {
  const error: unknown = await member.join([seed]).then(
    () => assert.fail(`${seed} was joined`),
    (reason: unknown) => reason,
  )
  assert.ok(error instanceof JoinRefused, String(error))
  assert.equal(error.reason, reason, error.message)
  assert.equal(error.outcomes.length, 1)
  return error
}

describe('invalid joins', WITH_SERF, () => {
  test('rejects a join with a wrong, missing or superfluous key', async (t) => {
    const sealed = await SerfAgent.start(t, { name: 'sealed', encrypt: key() })
    const plain = await SerfAgent.start(t, { name: 'plain' })
    const other = await lightMember(t, { nodeName: 'other-key', encryptionKeys: [key()] })
    const open = await lightMember(t, { nodeName: 'no-key' })
    await isRefused(other, sealed.address, 'key')
    await isRefused(open, sealed.address, 'key')
    await isRefused(other, plain.address, 'key')
    // Members of this package refuse in the same way.
    await isRefused(open, addressOf(other), 'key')
    for (const agent of [sealed, plain]) assert.equal((await agent.members()).length, 1)
  })

  test('rejects a join with another label', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const blue = await lightMember(t, { nodeName: 'blue', label: 'blue' })
    const red = await lightMember(t, { nodeName: 'red', label: 'red' })
    const none = await lightMember(t, { nodeName: 'none' })
    await isRefused(blue, agent.address, 'label')
    await isRefused(red, addressOf(blue), 'label')
    await isRefused(none, addressOf(blue), 'label')
    assert.equal(blue.memberCount, 1)
  })

  test('rejects a join with a taken name', async (t) => {
    const [one, two] = await twoAgents(t)
    const friend = await lightMember(t, { nodeName: 'friend' })
    await joinAgents(friend, [one, two])
    const rival = await lightMember(t, { nodeName: 'agent-one' })
    const taken = await isRefused(rival, two.address, 'name')
    assert.ok(taken.detail.includes(one.address), taken.detail)
    const twin = await lightMember(t, { nodeName: 'friend' })
    await isRefused(twin, two.address, 'name')
    assert.equal((await two.sees('agent-one', 'alive')).addr, one.address)
    assert.equal((await two.sees('friend', 'alive')).addr, addressOf(friend))
  })

  test('rejects a join that a rule of the cluster forbids', async (t) => {
    const strict = await lightMember(t, {
      nodeName: 'strict',
      tags: { team: 'red' },
      admit: { tags: { team: 'red' } },
    })
    const guest = await lightMember(t, { nodeName: 'guest', tags: { team: 'green' } })
    const friend = await lightMember(t, {
      nodeName: 'friend',
      tags: { team: 'red' },
      admit: { tags: { team: 'red' } },
    })
    await friend.join([addressOf(strict)])
    await isRefused(guest, addressOf(strict), 'rule')
    assert.equal(strict.member('guest'), undefined)
  })

  // Alone, again, by several seeds, after a restart, and into a second cluster.
  test('resolves every successful join', async (t) => {
    const [one, two] = await twoAgents(t)
    const member = await lightMember(t, { nodeName: 'folk' })
    assert.equal((await member.join([one.address, two.address])).reached, 2)
    await one.sees('folk', 'alive')
    assert.equal((await member.join([two.address])).reached, 1)
    const far = await SerfAgent.start(t, { name: 'far' })
    assert.equal((await member.join([far.address])).reached, 1)
    await far.sees('folk', 'alive')
    const { address, port } = member.localMember()
    await member.shutdown()
    const again = await lightMember(t, { nodeName: 'folk', bind: `${address}:${port}` })
    assert.equal((await again.join([one.address])).reached, 1)
    await one.sees('folk', 'alive')
  })

  test('rejects a join as unconfirmed if the seed ends right after it', async (t) => {
    const agent = await SerfAgent.start(t, { name: 'short-lived' })
    const [address, port] = agent.address.split(':')
    const { answer } = await ask({ address, port: Number(port) }, stateOf(0, 1))
    await agent.kill()
    // A server in its place sends its state once, and is gone.
    const server = createServer((socket) => {
      socket.on('error', () => undefined).once('data', () => socket.end(answer))
      server.close()
    })
    t.after(() => server.close())
    await once(server.listen(Number(port), address), 'listening')
    const member = await lightMember(t, { nodeName: 'folk' })
    await assert.rejects(member.join([agent.address]), JoinUnconfirmed)
    assert.ok(member.member('short-lived'), 'the state of the seed was merged')
  })
})

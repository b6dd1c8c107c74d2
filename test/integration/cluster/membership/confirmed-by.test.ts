/**
 * The option `confirmedBy`: in a cluster where only some members have a rule for admission, only
 * their refusal or consent counts.
 */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { addressOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'

const member = (t: TestContext, options: ClusterOptions) =>
  startMember(t, { tcpTimeout: 10_000, confirmedBy: { tags: { role: 'server' } }, ...options })

test('rejects join() if the members that count refuse it', async (t) => {
  const server = await member(t, {
    nodeName: 'server',
    tags: { role: 'server', dc: 'a' },
    admit: { tags: { dc: 'a' } },
  })
  const plain = await member(t, { nodeName: 'plain', tags: { dc: 'a' } })
  await plain.join([addressOf(server)])
  const wrong = await member(t, { nodeName: 'wrong', tags: { dc: 'b' } })
  await assert.rejects(wrong.join([addressOf(plain)]), {
    code: 'ERR_JOIN_REFUSED',
    reason: 'rule',
    message: /matches confirmedBy and does not list us/,
  })
  const right = await member(t, { nodeName: 'right', tags: { dc: 'a' } })
  assert.equal((await right.join([addressOf(plain)])).reached, 1)
})

test('rejects join() as unconfirmed if no member counts', async (t) => {
  const plain = await member(t, { nodeName: 'plain' })
  const other = await member(t, { nodeName: 'other' })
  await assert.rejects(other.join([addressOf(plain)]), { code: 'ERR_JOIN_UNCONFIRMED', reason: 'missing' })
  assert.equal(other.members({ status: 'alive' }).length, 2)
})

test('rejects an invalid confirmedBy', async () => {
  for (const confirmedBy of [1, { status: 'alive' }, { tags: { role: 1 } }, { name: 2 }])
    await assert.rejects(Cluster.create(Object({ confirmedBy })), {
      code: 'ERR_INVALID_OPTION',
      message: /confirmedBy/,
    })
})

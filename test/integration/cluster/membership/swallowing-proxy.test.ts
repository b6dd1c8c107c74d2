/**
 * A proxy that accepts every connection and never answers, as service meshes do in front of dead
 * services. An accepted connection is no sign of life.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from 'folkmoot'
import { freePort, freshIp } from '../../../support/networks/addresses.ts'
import { addressOf, listed, threadedMember } from '../../../support/processes/pool.ts'
import { WireTap } from '../../../support/processes/wire-tap.ts'

const quick = {
  threads: 'none',
  probeInterval: 400,
  probeTimeout: 150,
  suspicionMult: 2,
  tcpTimeout: 2_000,
} as const

test('declares a member dead behind a proxy that accepts connections', async (t) => {
  const ip = freshIp()
  const bind = `${ip}:${await freePort(ip)}`
  const proxy = await WireTap.start(t, bind)
  const one = await threadedMember(t, { nodeName: 'one', ...quick })
  const two = await threadedMember(t, { nodeName: 'two', ...quick })
  // No push/pull, in which this member would read that it is a suspect.
  const behind = await Cluster.create({
    nodeName: 'behind',
    bind,
    advertise: proxy.address,
    pushPullInterval: 0,
    ...quick,
  })
  t.after(() => behind.shutdown())
  await two.join([addressOf(one)])
  await behind.join([addressOf(one)])
  for (const member of [one, two]) await listed(member, 'behind', 'alive')

  proxy.isSilent = true
  for (const member of [one, two]) await listed(member, 'behind', 'failed', 40_000)
  assert.ok(proxy.unanswered > 0, 'nobody tried')
  // One member can learn of the failure from the other before its own probe has ended.
  const unanswered = []
  for (const member of [one, two]) {
    const [path] = (await member.paths()).filter(({ name }) => name === 'behind')
    const { detector } = await member.stats()
    assert.equal(path.tcp, 0, 'a connection counted as an answer')
    assert.equal(detector['probe.acked-stream'] ?? 0, 0)
    unanswered.push(path.status === 'no answer' && detector['probe.failed'] > 0)
  }
  assert.ok(unanswered.includes(true), 'no member has seen a probe fail')
  assert.equal(two.member('one')?.status, 'alive')
})

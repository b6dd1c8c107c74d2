/**
 * A program that works with a member of its own, and beside an agent. The compiler checks that both
 * have the same names and shapes.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { type Client, connect } from 'folkmoot/client'
import { checkout } from '../../support/checkout.ts'
import { startMember } from '../../support/members.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'

async function program(cluster: Cluster | Client): Promise<unknown[]> {
  const heard: string[] = []
  cluster.on('member-update', ({ members: [{ name, tags }] }) => heard.push(`${name} ${tags.role}`))
  const event = new Promise<string>((resolve) => {
    cluster.on('user-event', (event) => resolve(`${event.name} ${event.text()}`))
  })
  cluster.on('query', (query) => query.respond(`${query.text()}: ${cluster.localMember().name}`))
  await cluster.setTags({ role: 'web' })
  await cluster.userEvent('deploy', '1.2.3')
  heard.push(await event)
  const query = cluster.query('who', 'me', { timeout: 60_000 })
  for await (const answer of query.responses()) heard.push(`${answer.from} says ${answer.text()}`)
  const { how } = await query.finished
  const members = cluster
    .members({ ready: true, tags: { role: 'web' } })
    .map(({ name, status }) => [name, status])
  const rtt = await cluster.rtt('one')
  const unknown = await cluster.coordinate('nobody')
  const code = await cluster.userEvent('long', 'x'.repeat(1_000)).then(
    () => '',
    (error) => error.code,
  )
  await cluster.shutdown()
  return [heard, how, members, typeof rtt, unknown, code]
}

test('returns the same results as a Cluster', { skip: withoutSerf }, async (t) => {
  const agent = await SerfAgent.run(t, { name: 'one' })
  const beside = await program(await connect(agent.rpc))
  const alone = await program(await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' }))
  assert.deepEqual(beside, alone)
  assert.deepEqual(alone, [
    ['one web', 'deploy 1.2.3', 'one says me: one'],
    'answered',
    [['one', 'alive']],
    'number',
    undefined,
    'ERR_EVENT_TOO_LARGE',
  ])
})

test('lacks exactly the methods and properties that the guide lists', async (t) => {
  const cluster = await startMember(t)
  const client = await connect((await serveAgent(cluster, { address: '127.0.0.1:0' })).address)
  t.after(() => client.shutdown())
  for (const call of [
    () => client.subscribe('a', () => 0),
    () => client.messages('a'),
    () => client.publish('a'),
    () => client.request('one', 'a'),
    () => client.requestOwner('key', 'a'),
    () => client.requestAny('a'),
    () => client.warmUp(),
  ])
    assert.throws(call, { code: 'ERR_FEATURE_NOT_SUPPORTED' })
  const missing = (full: object, part: object) =>
    Object.getOwnPropertyNames(Object.getPrototypeOf(full)).filter((name) => !(name in part))
  const names = [
    ...missing(cluster, client),
    ...missing(cluster.keys, client.keys).map((name) => `keys.${name}`),
  ]
  const guide = readFileSync(join(checkout, 'docs/guide/agent.md'), 'utf8')
  const [row] = /^\| methods and properties \|.*$/m.exec(guide) ?? ['']
  assert.deepEqual([...row.matchAll(/`([\w.]+)/g)].map(([, name]) => name).sort(), names.sort())
})

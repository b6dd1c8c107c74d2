/**
 * `folkmoot/client` with real agents, of Serf and of this package: everything that Serf's own
 * client for Go can do.
 */

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { AgentRefused, type Client, type ClientOptions, connect } from 'folkmoot/client'
import { ownerOf } from '../../../src/cluster/members/owner.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { textOf } from '../../support/text.ts'

const TOKEN = 'open-sesame'
const newKey = () => randomBytes(32).toString('base64')

async function clientOf(t: TestContext, agent: SerfAgent, options?: ClientOptions): Promise<Client> {
  const client = await connect(agent.rpc, options)
  t.after(() => client.shutdown())
  return client
}

/** The config file of an agent that asks for the token. */
function configWithToken(t: TestContext): string {
  const folder = folderOf(t, 'folkmoot-client-')
  const file = join(folder, 'agent.json')
  writeFileSync(file, JSON.stringify({ rpc_auth: TOKEN }))
  writeFileSync(join(folder, 'token'), `${TOKEN}\n`)
  return file
}

describe('the whole API of the Serf client', { concurrency: 2, skip: withoutSerf }, () => {
  for (const program of ['serf', 'folkmoot'] as const) {
    test(`works with an agent of ${program}`, async (t) => {
      const key = newKey()
      const flags = [`-encrypt=${key}`]
      const config = configWithToken(t)
      const [agent, peer] = await Promise.all([
        SerfAgent.run(t, { program, name: 'one', flags: [...flags, `-config-file=${config}`] }),
        SerfAgent.run(t, { name: 'two', flags }),
      ])
      await assert.rejects(connect(agent.rpc, { token: 'guess' }), AgentRefused)
      const one = await clientOf(t, agent, { tokenFile: join(config, '..', 'token') })
      const two = await clientOf(t, peer)

      await t.test('joins', async () => {
        const events = one.events({ types: ['member-join'] })
        const both = one.waitFor({ status: 'alive' }, 2)
        assert.deepEqual(await one.join([peer.address]), { reached: 1 })
        assert.equal(await both, one.members({ status: 'alive' }))
        const owners = ['a', 'b', 'c', 'd', 'e', 'f'].map((key) => one.owner(key, { tags: {} })?.name)
        assert.deepEqual(
          owners,
          ['a', 'b', 'c', 'd', 'e', 'f'].map((key) => ownerOf(key, one.members())?.name),
        )
        assert.deepEqual([one.pick({ tags: {} })?.name, one.pick({ tags: {} })?.name].sort(), ['one', 'two'])
        assert.deepEqual(
          one.members().map(({ name, address, status }) => [name, address, status]),
          [
            ['one', agent.ip, 'alive'],
            ['two', peer.ip, 'alive'],
          ],
        )
        const { value } = await events.next()
        assert.deepEqual(value, { type: 'member-join', members: [one.member('two')] })
        await eventually('two knows one', () => two.memberCount === 2)
      })

      await t.test('sends and hears events', async () => {
        const heard = [once(one, 'user-event'), once(two, 'user-event')]
        await one.userEvent('deploy', '1.2.3', { coalesce: true })
        for (const [{ name, payload, coalesce }] of await Promise.all(heard))
          assert.deepEqual([name, textOf(payload), coalesce], ['deploy', '1.2.3', true])
      })

      await t.test('asks and answers', async () => {
        for (const client of [one, two])
          client.once('query', ({ payload, respond }) =>
            respond(`${client.localMember().name} ${textOf(payload)}`),
          )
        const query = one.query('who', 'is there', { requestAck: true, timeout: 60_000 })
        const answers: string[] = []
        for await (const answer of query.responses()) answers.push(textOf(answer.payload))
        assert.deepEqual(answers.sort(), ['one is there', 'two is there'])
        const { how, acks } = await query.finished
        assert.deepEqual([how, [...acks].sort()], ['answered', ['one', 'two']])
      })

      await t.test('changes tags, and finds members by them', async () => {
        await one.setTags({ role: 'web', zone: 'b' })
        await one.setTags({ role: 'web' })
        assert.deepEqual(one.localMember().tags, { role: 'web' })
        assert.deepEqual(one.members({ tags: { role: 'web' }, ready: true }), [one.localMember()])
        assert.deepEqual(await one.agent.members({ tags: { role: 'w.b' } }), [one.localMember()])
        assert.deepEqual(await one.agent.members({ name: 'w' }), [])
      })

      await t.test('applies concurrent calls of setTags() in their order', async () => {
        await Promise.all([one.setTags({ first: '1' }), one.setTags({ second: '2' })])
        assert.deepEqual((await one.stats()).tags, { second: '2' })
      })

      await t.test('replaces the key', async () => {
        const next = newKey()
        assert.equal((await one.keys.install(next)).numResponses, 2)
        await one.keys.use(next)
        await one.keys.remove(key)
        assert.deepEqual((await one.keys.list()).keys, { [next]: 2 })
        await assert.rejects(one.keys.remove(next), { code: 'ERR_KEY_OPERATION_FAILED', operation: 'remove' })
      })

      await t.test('tells statistics, coordinates and the log', async () => {
        assert.equal((await one.stats()).serf.members, 2)
        assert.equal((await one.coordinate('two'))?.vector.length, 8)
        assert.equal(await one.coordinate('nobody'), undefined)
        const rtt = await one.rtt('two')
        assert.ok(rtt !== undefined && rtt > 0, `${rtt} ms`)
        for await (const line of one.agent.monitor({ level: 'debug' }))
          if (line.includes('Received event')) break
      })

      await t.test('refuses what a cluster refuses, with the same codes', async () => {
        const long = 'x'.repeat(2_000)
        await assert.rejects(one.userEvent('deploy', long), { code: 'ERR_EVENT_TOO_LARGE' })
        await assert.rejects(one.query('who', long).finished, { code: 'ERR_QUERY_TOO_LARGE' })
        await assert.rejects(one.setTags({ role: long }), { code: 'ERR_TAGS_TOO_LARGE' })
        await assert.rejects(one.join(['127.0.0.1:1']), { code: 'ERR_JOIN_FAILED' })
        await assert.rejects(one.keys.install('c2hvcnQ='), { code: 'ERR_INVALID_OPTION' })
        const asked = once(one, 'query')
        const { finished } = one.query('who', '', { nodes: ['one'], timeout: 60_000 })
        const [{ respond }] = await asked
        await assert.rejects(respond(long), { code: 'ERR_RESPONSE_TOO_LARGE' })
        await respond('one')
        await assert.rejects(respond('two'), { code: 'ERR_QUERY_ANSWERED' })
        assert.deepEqual(
          (await finished).answers.map(({ payload }) => textOf(payload)),
          ['one'],
        )
      })

      await t.test('differs from a cluster in the errors that the guide lists', async () => {
        await one.forceLeave('nobody')
        const invalid = one.query('invalid', '', { tags: { role: '(' } })
        if (program === 'serf') await invalid.started
        else await assert.rejects(invalid.finished, { code: 'ERR_INVALID_ARGUMENT' })
        invalid.close()
      })

      await t.test('sends the first response of all clients of the agent', async (t) => {
        const other = await clientOf(t, agent, { token: TOKEN })
        const asked = Promise.all([once(one, 'query'), once(other, 'query')])
        const { finished } = two.query('first', '', { nodes: ['one'], timeout: 60_000 })
        const [[late], [early]] = await asked
        await early.respond('early')
        await assert.rejects(late.respond('late'), { code: 'ERR_QUERY_ANSWERED' })
        assert.equal((await finished).answers[0].text(), 'early')
      })

      await t.test('is not disturbed by a pattern at which the agent hangs up', async () => {
        await assert.rejects(one.agent.members({ name: '(' }), { code: 'ERR_AGENT_UNAVAILABLE' })
        assert.ok(one.isConnected)
      })

      await t.test('hears of a failure, and forgets the member', async () => {
        const failed = once(one, 'member-failed')
        await peer.kill()
        const [{ members }] = await failed
        assert.deepEqual(members, [one.member('two')])
        const types: string[] = []
        for (const type of ['member-leave', 'member-reap'] as const) one.on(type, () => types.push(type))
        await one.forceLeave('two')
        assert.equal(one.member('two')?.status, 'left')
        await one.forceLeave('two', { prune: true })
        await eventually('two is forgotten', () => one.member('two') === undefined)
        assert.deepEqual(types, ['member-leave', 'member-reap'])
      })

      await t.test('lets the agent leave', async () => {
        const lost = once(one, 'disconnected')
        await one.agent.leave()
        assert.equal(await agent.ended(), 0)
        await lost
      })
    })
  }
})

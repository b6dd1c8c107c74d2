/** Every filter finds a shared member by each value that its processes have for a tag. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, folderOf } from '../../../support/local.ts'
import { startLocal } from './local-members.ts'

/** Starts `host`, whose processes have `api: 'v1'` and `api: 'v2'`, and returns it as seeds. */
async function startHost(t: TestContext): Promise<string[]> {
  const share = folderOf(t, 'share-')
  const first = await startLocal(t, { share, nodeName: 'host', tags: { api: 'v1' } })
  const second = await startLocal(t, { share, nodeName: 'host', tags: { api: 'v2' } })
  second.on('query', (query) => query.respond(''))
  await eventually('joined tags', () => first.localMember().tags.api === 'v1,v2')
  return [addressOf(first)]
}

test('filters', async (t) => {
  const seeds = await startHost(t)
  const joined = async (options: ClusterOptions) => {
    const member = await startLocal(t, options)
    await member.join(seeds)
    return member
  }
  const peer = await joined({
    nodeName: 'peer',
    reapInterval: 100,
    reapRules: [{ tags: { api: 'v2' }, after: 0 }],
  })

  await t.test('of members, also in a client, match each value and the whole tag', async (t) => {
    const client = await connect((await serveAgent(peer, { address: '127.0.0.1:0' })).address)
    t.after(() => client.shutdown())
    for (const cluster of [peer, client]) {
      const found = (api: string) => {
        const filter = { tags: { api } }
        return [cluster.members(filter)[0], cluster.pick(filter), cluster.owner('key', filter)].map(
          (one) => one?.name,
        )
      }
      for (const api of ['v1', 'v2', 'v1,v2']) assert.deepEqual(found(api), ['host', 'host', 'host'], api)
      for (const api of ['v', '1,v', 'v2,v1', ',', ''])
        assert.deepEqual(found(api), [undefined, undefined, undefined], api)
      assert.equal((await cluster.waitFor({ tags: { api: 'v2' } }, 1))[0].name, 'host')
    }
  })

  await t.test('of queries match each value of a shared member only', async (t) => {
    const plain = await startLocal(t, { nodeName: 'plain', tags: { api: 'v1,v2' } })
    const received: string[] = []
    plain.on('query', (query) => {
      received.push(query.name)
      return query.respond('')
    })
    await plain.join([addressOf(peer)])
    await peer.waitFor({ name: 'plain' }, 1)
    const part = peer.query('part', '', { tags: { api: '^v2$' }, timeout: 60_000 })
    assert.equal((await part.responses().next()).value?.from, 'host')
    const { answers } = await peer.query('whole', '', { tags: { api: '^v1,v2$' }, timeout: 60_000 }).finished
    assert.deepEqual(answers.map(({ from }) => from).sort(), ['host', 'plain'])
    assert.deepEqual(received, ['whole'])
    part.close()
    await plain.leave()
  })

  await t.test('of confirmedBy match each value', async () => {
    await (await joined({ nodeName: 'confirmed', confirmedBy: { tags: { api: 'v2' } } })).leave()
  })

  await t.test('of admit require that every value is allowed', async (t) => {
    const seeds = await startHost(t)
    const admitting = (nodeName: string, api: string[]) =>
      startLocal(t, { nodeName, tags: { api: 'v1' }, admit: { tags: { api } } })
    await assert.rejects((await admitting('strict', ['v1'])).join(seeds), { code: 'ERR_JOIN_REFUSED' })
    const tolerant = await admitting('tolerant', ['v1', 'v2'])
    await tolerant.join(seeds)
    assert.equal(tolerant.member('host')?.status, 'alive')
  })

  await t.test('of reapRules match each value', async () => {
    const gone = await startLocal(t, { nodeName: 'gone', tags: { api: 'v1,v2' } })
    await gone.join([addressOf(peer)])
    await peer.waitFor({ name: 'gone' }, 1)
    await gone.leave()
    await eventually('it is reaped', () => peer.member('gone') === undefined)
  })
})

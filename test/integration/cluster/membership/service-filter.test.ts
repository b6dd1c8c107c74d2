/** An agent that joins a service must not get a share of its keys. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { typed } from 'folkmoot'
import { connect } from 'folkmoot/client'
import { tolerantMember } from '../../../support/members.ts'
import { addressOf } from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

const KEYS = Array.from({ length: 90 }, (_, i) => `user-${i}`)
const tags = { role: 'web' }

const refusalOf = (method: string) => ({
  code: 'ERR_INVALID_ARGUMENT',
  message: new RegExp(`^${method}: tags is required.*\\{ tags: \\{\\} \\}`),
})

test('owner(), owners(), pick() and requestOwner() require tags', async (t) => {
  const web = await tolerantMember(t, { nodeName: 'web', tags })
  web.subscribe('cart', () => 'ok')
  const agent = await SerfAgent.run(t, { name: 'agent', program: 'folkmoot' })
  await agent.join([addressOf(web)])
  await web.waitFor({}, 2)
  const client = await connect(agent.rpc)
  t.after(() => client.shutdown())
  await client.waitFor({}, 2)
  const api = typed(web, { topics: { cart: {} } })

  await t.test('a call without them is refused', async () => {
    for (const filter of [undefined, null, {}, { tags: undefined }, { tags: null }, { name: 'web' }]) {
      for (const list of [web, client]) {
        assert.throws(() => Reflect.apply(list.owner, list, ['key', filter]), refusalOf('owner'))
        assert.throws(() => Reflect.apply(list.owners, list, ['key', 2, filter]), refusalOf('owners'))
        assert.throws(() => Reflect.apply(list.pick, list, [filter]), refusalOf('pick'))
      }
      for (const caller of [web, api]) {
        const call = Reflect.apply(caller.requestOwner, caller, ['key', 'cart', undefined, filter])
        await assert.rejects(call, refusalOf('requestOwner'))
      }
    }
  })

  await t.test('the types refuse it too', async () => {
    // @ts-expect-error
    assert.throws(() => web.owner('key'), refusalOf('owner'))
    // @ts-expect-error
    assert.throws(() => web.owners('key', 2, { ready: true }), refusalOf('owners'))
    // @ts-expect-error
    assert.throws(() => client.pick(), refusalOf('pick'))
    // @ts-expect-error
    await assert.rejects(web.requestOwner('key', 'cart', ''), refusalOf('requestOwner'))
    // @ts-expect-error
    await assert.rejects(api.requestOwner('key', 'cart', undefined, {}), refusalOf('requestOwner'))
  })

  await t.test('the tags of the service leave it all keys', async () => {
    const calls = KEYS.map((key) => web.requestOwner(key, 'cart', '', { tags, timeout: 60_000 }))
    assert.deepEqual(new Set((await Promise.all(calls)).map(({ from }) => from)), new Set(['web']))
  })

  await t.test('empty tags select all members', () => {
    for (const list of [web, client])
      assert.deepEqual(
        new Set(KEYS.map((key) => list.owner(key, { tags: {} })?.name)),
        new Set(['web', 'agent']),
      )
  })
})

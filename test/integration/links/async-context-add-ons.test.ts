/** No function of the application runs in the async context of an unrelated call. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { createServer } from 'node:http'
import { type TestContext, test } from 'node:test'
import { typed } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { createAdapter } from 'folkmoot/socket.io'
import { Server } from 'socket.io'
import { z } from 'zod'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { localPair, PATIENT } from './members.ts'

const TENANTS = ['red', 'green', 'blue']

function tenants(t: TestContext) {
  const storage = new AsyncLocalStorage<string>()
  t.after(() => storage.disable())
  const seen: unknown[] = []
  const note = () => {
    seen.push(storage.getStore())
    storage.enterWith('an earlier call')
  }
  return {
    storage,
    note,
    logger: { debug: () => undefined, info: () => undefined, warn: note, error: note },
    atStart: <Value>(run: () => Value) => storage.run('start-up', run),
    asEach: (run: () => Promise<unknown>) =>
      Promise.all(
        TENANTS.map((tenant) =>
          storage.run(tenant, async () => {
            await run()
            assert.equal(storage.getStore(), tenant)
          }),
        ),
      ),
    sawOnlyStartUp: async (calls: number) => {
      await eventually(`${calls} calls`, () => seen.length >= calls, { every: 10 })
      assert.deepEqual(new Set(seen), new Set(['start-up']))
    },
  }
}

test('handle() reports failures in the context of create(), and callers keep theirs', async (t) => {
  const { storage, note, atStart, asEach, sawOnlyStartUp } = tenants(t)
  const one = await atStart(() => tolerantMember(t, { nodeName: 'one' }))
  const module = new URL('./thread-handlers.js', import.meta.url)
  storage.run('set-up', () => {
    one.on('handler-failed', note)
    one.handle('message', 'work', { module, export: 'fail' })
    one.handle('query', 'who', { module, export: 'describe' })
  })
  await asEach(async () => {
    await one.publish('work')
    assert.equal((await one.query('who', '', PATIENT).finished).answers.length, 1)
  })
  await sawOnlyStartUp(TENANTS.length)
})

test('typed() calls handlers and `invalid` listeners in the context of create()', async (t) => {
  const { note, atStart, asEach, sawOnlyStartUp } = tenants(t)
  const one = await atStart(() => tolerantMember(t, { nodeName: 'one' }))
  const slow = z.number().refine(async () => true)
  const checked = typed(one, {
    events: { news: slow },
    queries: { news: { request: slow } },
    topics: { news: { request: slow }, wrong: { response: z.number() } },
  })
  checked.onEvent('news', note)
  checked.onQuery('news', note)
  checked.subscribe('news', note)
  one.subscribe('wrong', () => '"much"')
  one.on('invalid', note)
  await asEach(async () => {
    await checked.userEvent('news', 1)
    await checked.query('news', 1)
    await checked.request('one', 'news', 1, PATIENT)
    await assert.rejects(checked.request('one', 'wrong', undefined, PATIENT), { name: 'InvalidPayload' })
  })
  await sawOnlyStartUp(4 * TENANTS.length)
})

test('the logger runs in the context of create()', async (t) => {
  const { logger, atStart, asEach, sawOnlyStartUp } = tenants(t)
  const one = await atStart(() => tolerantMember(t, { nodeName: 'one', logger }))
  await asEach(async () => void one.userEvent('large', 'x'.repeat(2_000)))
  await sawOnlyStartUp(TENANTS.length)
})

test('seed functions run in the context of create(), also those of join()', async (t) => {
  const { storage, note, atStart, sawOnlyStartUp } = tenants(t)
  const [one, two] = await atStart(() =>
    Promise.all([tolerantMember(t, { nodeName: 'one' }), tolerantMember(t, { nodeName: 'two' })]),
  )
  const seed = () => {
    note()
    return [addressOf(two)]
  }
  await storage.run('red', () => one.join([seed]))
  await sawOnlyStartUp(2)
})

test('the selector of waitFor() runs in the context of its call', async (t) => {
  const { storage, note, atStart, sawOnlyStartUp } = tenants(t)
  const one = await storage.run('another', () => tolerantMember(t, { nodeName: 'one' }))
  const isWeb = ({ tags }: { tags: Readonly<Record<string, string>> }) => {
    note()
    return tags.role === 'web'
  }
  const found = atStart(() => one.waitFor(isWeb, 1))
  await storage.run('red', () => one.setTags({ role: 'web' }))
  await found
  await sawOnlyStartUp(2)
})

test('the listeners and the logger of a client run in the context of connect()', async (t) => {
  const { note, logger, atStart, asEach, sawOnlyStartUp } = tenants(t)
  const { address } = await serveAgent(await tolerantMember(t, { nodeName: 'one' }), {
    address: '127.0.0.1:0',
  })
  const client = await atStart(() => connect(address, { logger }))
  t.after(() => client.shutdown())
  client.on('user-event', note).on('query', note).on('member-update', note)
  await asEach(async () => {
    await client.userEvent('news')
    await client.query('news').started
    await client.setTags({ role: 'web' })
    void client.userEvent('large', 'x'.repeat(2_000))
  })
  await sawOnlyStartUp(3 * TENANTS.length + 1)
})

test('Socket.IO listeners run in the context of create(), and acknowledgements in that of their call', async (t) => {
  const { storage, note, atStart, asEach, sawOnlyStartUp } = tenants(t)
  const members = await atStart(() => localPair(t))
  const [here, there] = await storage.run('set-up', () =>
    Promise.all(
      members.map(async (member) => {
        const adapter = await createAdapter(member, { requestsTimeout: PATIENT.timeout })
        return new Server(createServer(), { adapter })
      }),
    ),
  )
  await eventually('the servers have met', async () => (await here.of('/').adapter.serverCount()) === 2)
  there.on('ask', (ack) => {
    note()
    ack()
  })
  const acknowledged = async (emit: (ack: () => void) => void) => {
    const seen = await new Promise((resolve) => emit(() => resolve(storage.getStore())))
    assert.equal(seen, storage.getStore())
  }
  await asEach(() => acknowledged((ack) => here.serverSideEmit('ask', ack)))
  await asEach(() => acknowledged((ack) => here.timeout(PATIENT.timeout).emit('ask', ack)))
  await sawOnlyStartUp(TENANTS.length)
  // The check of one call finds that the server is gone, and ends all calls.
  const unanswered = asEach(() => acknowledged((ack) => here.serverSideEmit('unknown', ack)))
  await members[1].shutdown()
  await unanswered
})

/**
 * What `consul()` makes of answers that the Consul of the packages does not give: newer versions,
 * limits, and proxies in front of it.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { InvalidOption } from 'folkmoot'
import { type ConsulOptions, consul } from 'folkmoot/consul'
import { ConsulModel } from '../../../simulator/stores/consul-model.ts'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { type Asked, keptLog, standIn } from '../../../support/servers/fake-store.ts'
import { campaign } from '../../../support/servers/lost-server.ts'

async function nodeOf(t: TestContext, options: ConsulOptions) {
  const cluster = await startMember(t)
  return consul(cluster, options)
}

function model(): (asked: Asked) => ReturnType<ConsulModel['answer']> {
  const store = new ConsulModel(() => 0)
  return (asked) => {
    store.pass(performance.now())
    return store.answer(
      { ...asked, method: asked.method === 'GET' ? 'GET' : 'PUT', timeout: 0 },
      performance.now(),
    )
  }
}

describe('answers of Consul', { concurrency: 2 }, () => {
  test('429 means later ("Limit traffic rates" in its documentation)', async (t) => {
    const answer = model()
    let refusals = 4
    const url = await standIn(t, (asked) =>
      refusals-- > 0 ? { status: 429, body: 'Your client is rate limited', index: 0 } : answer(asked),
    )
    assert.equal(await (await nodeOf(t, { url })).lead('job', () => 'led'), 'led')
  })

  test('500 also stands for requests that are wrong for good (hashicorp/consul #22835, session_endpoint.go)', async (t) => {
    const wrong = [
      `Invalid Session TTL '15000000000', must be between [30s=24h0m0s]`,
      'invalid key name, keys should respect the "^[a-zA-Z0-9,_./\\\\-?&=]+$" format.',
    ]
    for (const body of wrong) {
      const node = await nodeOf(t, { url: await standIn(t, () => ({ status: 500, body, index: 0 })) })
      const refused = node.lead('nightly report', () => 'led', { signal: AbortSignal.timeout(20_000) })
      await assert.rejects(refused, { code: 'ERR_STORE_REFUSED', detail: body })
    }
  })

  test('a waiting request that is cut is no outage (http_config.write_timeout of 1.22.4, hashicorp/consul #23267)', async (t) => {
    const answer = model()
    let cuts = 0
    const since = new Map<Asked, number>()
    const url = await standIn(t, (asked) => {
      const found = answer(asked)
      if (found !== undefined) return found
      if (!since.has(asked)) since.set(asked, performance.now())
      if (performance.now() - (since.get(asked) ?? 0) < 2_200) return undefined
      cuts += 1
      return 'cut'
    })
    const { lines, logger } = keptLog()
    const node = await nodeOf(t, { url, logger })
    let end = () => {}
    const leading = node.lead('job', () => new Promise<void>((resolve) => (end = resolve)))
    await eventually('one leads', () => end.name !== 'end')
    const waiting = node.lead('job', () => 'next')
    await eventually('two cuts', () => cuts > 1)
    end()
    await leading
    assert.equal(await waiting, 'next')
    assert.deepEqual(lines, [])
  })

  test('more than four candidates poll their keys, and list none', async (t) => {
    const answer = model()
    const names = ['1', '2', '3', '4', 'shop/.a😀', 'shop/.a😁', 'shop/.b']
    const asked: Asked[] = []
    const holder = await campaign(t, await nodeOf(t, { url: await standIn(t, answer) }), names, {
      ttl: 60_000,
    })
    await eventually('all are held', () => holder.terms.length === names.length)
    const url = await standIn(t, (request) => {
      asked.push(request)
      return answer(request)
    })
    const candidate = await nodeOf(t, { url })
    const leads = names.map((name) => candidate.lead(name, () => name))
    await eventually('it polls', () => asked.some(({ path }) => path === '/v1/txn'))
    assert.deepEqual(
      asked.filter(({ path }) => /recurse|keys/.test(path)),
      [],
    )
    await holder.resign()
    assert.deepEqual(await Promise.all(leads), names)
  })

  test('a name that Consul reads as another path is refused before it is asked', async (t) => {
    const node = await nodeOf(t, { url: await standIn(t, model()) })
    for (const name of ['a//b', '/a', 'a/../b', '..', './a', 'a\ud800'])
      await assert.rejects(
        node.lead(name, () => 'led'),
        { code: 'ERR_INVALID_ARGUMENT', message: /Consul cannot have the name/ },
        name,
      )
    for (const name of ['nightly report', 'a/b', 'x/', 'é%2F', 'a?b', 'a..b'])
      assert.equal(await node.lead(name, () => 'led'), 'led', name)
  })
})

test('a token loses its line end, and one that no header can carry is refused at once', async (t) => {
  const answer = model()
  const tokens = new Set<unknown>()
  const url = await standIn(t, (asked) => {
    tokens.add(asked.headers['x-consul-token'])
    return answer(asked)
  })
  const folder = folderOf(t)
  const file = join(folder, 'token')
  writeFileSync(file, 'from-a-file\r\n')
  process.env.CONSUL_HTTP_TOKEN_FILE = file
  t.after(() => delete process.env.CONSUL_HTTP_TOKEN_FILE)
  for (const token of ['a-text\n', () => 'a-function\n', undefined])
    await (await nodeOf(t, { url, ...(token !== undefined && { token }) })).lead('job', () => 'led')
  assert.deepEqual([...tokens], ['a-text', 'a-function', 'from-a-file'])
  const isSilent = (error: Error) => error instanceof InvalidOption && !error.message.includes('words')
  await assert.rejects(nodeOf(t, { url, token: 'two words' }), isSilent)
  const later = await nodeOf(t, { url, token: () => 'two words' })
  await assert.rejects(
    later.lead('job', () => 'led'),
    { code: 'ERR_INVALID_OPTION' },
  )
})

/** A method of `Cluster` uses its arguments as they were at the call, although its caller changes them afterwards. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'

async function startPair(t: TestContext) {
  const sim = await simulate({ nodes: 2, options: { tags: { role: 'web' } } })
  t.after(() => sim.end())
  return { sim, caller: sim.nodes[0].cluster, other: sim.nodes[1].cluster }
}

const payloadOf = (): Buffer => Buffer.from('안녕')

test('setTags()', async (t) => {
  const { sim, caller, other } = await startPair(t)
  const tags = { role: '서버' }
  const call = caller.setTags(tags)
  tags.role = 'later'
  await sim.settled(call)
  // A drain sends the tags again.
  await sim.settled(caller.drain())
  assert.equal(other.member('n1')?.tags.role, '서버')
})

test('userEvent() and query()', async (t) => {
  const { sim, caller, other } = await startPair(t)
  const received: string[] = []
  other.on('user-event', (event) => received.push(event.text()))
  other.on('query', (query) => void query.respond(query.text()))
  const payload = payloadOf()
  const options = { nodes: ['n2'], tags: { role: '^web$' } }
  const sent = caller.userEvent('greeting', payload)
  const query = caller.query('echo', payload, options)
  payload.fill(0)
  options.nodes[0] = 'n1'
  options.tags.role = '^db$'
  await sim.settled(sent)
  const { answers } = await sim.settled(query.finished)
  assert.deepEqual(
    answers.map((answer) => [answer.from, answer.text()]),
    [['n2', '안녕']],
  )
  await sim.until(() => received.length > 0)
  assert.deepEqual(received, ['안녕'])
})

test('publish() and request(), which wait for their link', async (t) => {
  const { sim, caller, other } = await startPair(t)
  const received: string[] = []
  other.subscribe('greet', (message) => received.push(`${message.text()} ${message.headers.user}`))
  const [payload, headers] = [payloadOf(), { user: 'ada' }]
  const calls = [
    caller.publish('greet', payload, { headers }),
    caller.request('n2', 'greet', payload, { headers }),
  ]
  payload.fill(0)
  headers.user = 'bob'
  await sim.settled(Promise.all(calls))
  assert.deepEqual(received, ['안녕 ada', '안녕 ada'])
})

for (const method of ['requestOwner', 'requestAny'] as const)
  test(`${method}(), which waits for a member`, async (t) => {
    const { sim, caller, other } = await startPair(t)
    other.subscribe('greet', (message) => `${message.text()} ${message.headers.user}`)
    const payload = payloadOf()
    const options = { tags: { role: 'db' }, headers: { user: 'ada' } }
    const call =
      method === 'requestOwner'
        ? caller.requestOwner('방', 'greet', payload, options)
        : caller.requestAny('greet', payload, options)
    payload.fill(0)
    options.tags.role = 'cache'
    options.headers.user = 'bob'
    await sim.advance(50)
    await sim.settled(other.setTags({ role: 'db' }))
    assert.equal((await sim.settled(call)).text(), '안녕 ada')
  })

test('waitFor(), subscribers() and events()', async (t) => {
  const { sim, caller, other } = await startPair(t)
  other.subscribe('greet', () => undefined)
  const [awaited, listed] = [{ tags: { role: 'db' } }, { tags: { role: 'web' } }]
  const types: ('member-update' | 'user-event')[] = ['member-update']
  const waiting = caller.waitFor(awaited, 1)
  const listing = caller.subscribers('greet', listed)
  const event = caller.events({ types }).next()
  awaited.tags.role = listed.tags.role = 'cache'
  types[0] = 'user-event'
  assert.equal((await sim.settled(listing)).length, 1)
  await sim.settled(other.setTags({ role: 'db' }))
  assert.equal((await sim.settled(waiting))[0].name, 'n2')
  assert.equal((await sim.settled(event)).value.type, 'member-update')
})

test('join()', async (t) => {
  const sim = await simulate({ nodes: 3, pool: 'apart' })
  t.after(() => sim.end())
  const [{ cluster }, wanted, unwanted] = sim.nodes
  const seeds = [wanted.address]
  const joined = cluster.join(seeds)
  seeds[0] = unwanted.address
  await sim.settled(joined)
  assert.deepEqual(
    cluster
      .members()
      .map(({ name }) => name)
      .sort(),
    ['n1', 'n2'],
  )
})

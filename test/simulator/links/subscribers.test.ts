/** Headers, process IDs and `subscribers()`, through the public API. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster, Message } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const [a, b, c] = sim.nodes.map(({ cluster }) => cluster)
  const names = async (topic: string, filter = {}) => {
    const found = await sim.settled(a.subscribers(topic, filter))
    return [...found.map(({ name }) => name), ...found.unreachable.map((name) => `${name}?`)]
  }
  return { sim, a, b, c, names }
}

const processOf = (cluster: Cluster) => ({ name: cluster.localMember().name, process: cluster.processId })

test('passes headers and the sending process with small and large payloads', async (t) => {
  const { sim, a, b } = await scene(t)
  const seen: unknown[] = []
  const record = ({ headers, process, payload }: Message) =>
    void seen.push([Object.entries(headers), headers.constructor, process, payload.length])
  for (const one of [a, b]) one.subscribe('t', record)
  const headers = JSON.parse('{ "__proto__": "data", "Tenant": "ä\\r\\n\\ud800", "": "" }')
  for (const bytes of [1, 200_000])
    for (const name of ['n1', 'n2']) {
      void a.publish('t', new Uint8Array(bytes), { name, headers })
      await sim.settled(
        a.request(name, 't', new Uint8Array(bytes), { headers: { ...headers, no: undefined } }),
      )
      await sim.settled(a.request(name, 't'))
      const withHeaders = [Object.entries(headers), undefined, a.processId, bytes]
      assert.deepEqual(seen.splice(0), [withHeaders, withHeaders, [[], undefined, a.processId, 0]])
    }
})

test('keeps headers with their message while a large payload is sent in between', async (t) => {
  const { sim, a, b } = await scene(t)
  for (const topic of ['large', 'small']) b.subscribe(topic, ({ headers }) => headers.id ?? 'none')
  const ids = Array.from({ length: 40 }, (_, i) => (i % 3 === 0 ? undefined : String(i)))
  const requests = ids.map((id, i) =>
    a.request('n2', i % 2 ? 'small' : 'large', new Uint8Array(i % 2 ? 30_000 : 300_000), { headers: { id } }),
  )
  const replies = await sim.settled(Promise.all(requests))
  assert.deepEqual(
    replies.map((reply) => reply.text()),
    ids.map((id) => id ?? 'none'),
  )
})

test('rejects invalid headers and process IDs with typed errors', async (t) => {
  const { a } = await scene(t)
  for (const headers of [{ id: 7 }, new Map([['a', 'b']]), ['a'], null, 'text'] as never[]) {
    await assert.rejects(a.request('n2', 't', '', { headers }), { code: 'ERR_INVALID_ARGUMENT' })
    await assert.rejects(a.publish('t', '', { headers }), { code: 'ERR_INVALID_ARGUMENT' })
  }
  const tooLarge = { code: 'ERR_MESSAGE_TOO_LARGE', limit: 8_192, message: /headers/ }
  await assert.rejects(a.publish('t', '', { headers: { id: 'ä'.repeat(5_000) } }), tooLarge)
  for (const process of [-1, 0.5, '7'] as never[])
    await assert.rejects(a.request({ name: 'n2', process }, 't'), { code: 'ERR_INVALID_ARGUMENT' })
  await assert.rejects(a.publish('t', '', { process: 7 }), /needs the name/)
  await assert.rejects(a.subscribers(''), { code: 'ERR_INVALID_ARGUMENT' })
})

test('sends to a process, and never to its successor', async (t) => {
  const { sim, a, b } = await scene(t)
  const old = processOf(b)
  b.subscribe('who', () => 'old')
  assert.equal((await sim.settled(a.request(old, 'who'))).text(), 'old')
  sim.nodes[1].kill()
  await sim.nodes[1].restart()
  const calls: string[] = []
  sim.nodes[1].cluster.subscribe('who', (message) => void calls.push(message.text()))
  await sim.advance('30s')
  for (const attempt of [1, 2]) {
    await assert.rejects(sim.settled(a.request(old, 'who', 'old')), {
      reason: 'not-alive',
      mayHaveRun: false,
    })
    await a.publish('who', `old ${attempt}`, old)
  }
  await a.publish('who', 'message', processOf(sim.nodes[1].cluster))
  await sim.settled(a.request(processOf(sim.nodes[1].cluster), 'who', 'request'))
  assert.deepEqual(calls, ['message', 'request'])
})

test('lists the subscribing processes, and then answers from memory', async (t) => {
  const { sim, a, b, c, names } = await scene(t)
  for (const one of [a, c]) one.subscribe('t', () => undefined)
  assert.deepEqual(await sim.settled(a.subscribers('t')), [processOf(a), processOf(c)])
  await sim.settled(b.subscribe('t', () => undefined).ready)
  // Virtual time stands still here.
  assert.deepEqual(await a.subscribers('t'), [a, b, c].map(processOf))
  assert.deepEqual([await names('t', { name: 'n2' }), await names('other')], [['n2'], []])
})

test('names a member whose topics are unknown, and waits for it only once', async (t) => {
  const { sim, a, b, c, names } = await scene(t)
  for (const one of [b, c]) one.subscribe('t', () => undefined)
  const changed: string[] = []
  a.on('subscribers-changed', ({ topic }) => changed.push(topic))
  sim.nodes[1].block()
  assert.deepEqual(await names('t'), ['n3', 'n2?'])
  assert.deepEqual((await a.subscribers('t')).unreachable, ['n2'])
  sim.nodes[1].unblock()
  await sim.until(() => changed.length > 0)
  assert.deepEqual([changed, await names('t')], [['t'], ['n2', 'n3']])
})

test('reports each change of a result, also after long silence, and nothing else', async (t) => {
  const { sim, a, b, c, names } = await scene(t)
  const changed: string[] = []
  a.on('subscribers-changed', ({ topic }) => changed.push(topic))
  const after = async (change: () => unknown) => {
    await change()
    await sim.advance('20s')
    return [changed.splice(0).length > 0, ...(await names('t'))]
  }
  await names('t')
  assert.deepEqual(await after(() => b.subscribe('other', () => undefined)), [false])
  await sim.advance('6m')
  const subscription = b.subscribe('t', () => undefined)
  assert.deepEqual(await after(() => undefined), [true, 'n2'])
  assert.deepEqual(await after(() => a.subscribe('t', () => undefined)), [true, 'n1', 'n2'])
  assert.deepEqual(await after(() => subscription.close()), [true, 'n1'])
  assert.deepEqual(await after(() => c.subscribe('t', () => undefined)), [true, 'n1', 'n3'])
  assert.deepEqual(await after(() => sim.nodes[2].kill()), [true, 'n1'])
  const restart = async () => {
    await sim.nodes[2].restart()
    sim.nodes[2].cluster.subscribe('t', () => undefined)
  }
  assert.deepEqual(await after(restart), [true, 'n1', 'n3'])
})

test('passes values and headers to and from a simulated handler thread', async (t) => {
  const { sim, a, b } = await scene(t)
  const module = new URL('../../integration/links/thread-handlers.js', import.meta.url)
  b.handle('message', 't', { module, export: 'headersOf' })
  const [target] = await sim.settled(a.subscribers('t'))
  const reply = await sim.settled(a.request(target, 't', { id: 7 }, { headers: { tenant: 'acme' } }))
  assert.deepEqual(reply.json(), { headers: { tenant: 'acme' }, at: '1970-01-01T00:00:00.000Z' })
})

test('copies the headers at the call, and passes empty values with an empty payload', async (t) => {
  const { sim, a, b } = await scene(t)
  b.subscribe('t', ({ headers }) => headers)
  const headers = { id: '', Id: ' padded ' }
  const requests = ['', '1'].map((id) =>
    a.request('n2', 't', undefined, { headers: Object.assign(headers, { id }) }),
  )
  assert.deepEqual(
    (await sim.settled(Promise.all(requests))).map((reply) => reply.json()),
    ['', '1'].map((id) => ({ id, Id: ' padded ' })),
  )
})

test('lists only the new process of a member that restarts at once, or after a leave', async (t) => {
  const { sim, a } = await scene(t)
  const node = sim.nodes[1]
  const serve = () => node.cluster.subscribe('t', () => node.cluster.processId)
  let known = await sim.settled(a.subscribers('t'))
  a.on('subscribers-changed', async () => {
    known = await a.subscribers('t')
  })
  const leave = () => sim.settled(node.cluster.drain()).then(() => node.kill())
  serve()
  for (const stop of [() => node.kill(), leave, () => node.kill()]) {
    await stop()
    await node.restart()
    serve()
    await sim.until(() => known.length === 1 && known[0].process === node.cluster.processId, '10s')
    assert.equal((await sim.settled(a.request(known[0], 't'))).json(), node.cluster.processId)
  }
})

test('lists a subscriber again after a partition, with the topics that it has changed meanwhile', async (t) => {
  const { sim, a, b, names } = await scene(t)
  const before = b.subscribe('before', () => undefined)
  assert.deepEqual(await names('before'), ['n2'])
  for (const length of ['3s', '11m'] as const) {
    sim.partition([sim.nodes[1]], [sim.nodes[0], sim.nodes[2]])
    before.close()
    b.subscribe(length, () => undefined)
    await sim.advance(length)
    sim.heal()
    await sim.until(() => a.members({ status: 'alive' }).length === 3, '5m')
    await sim.advance('15s')
    assert.deepEqual([await names('before'), await names(length)], [[], ['n2']])
  }
})

test('lists a subscriber of thousands of topics after the links have been idle', async (t) => {
  const { sim, b, names } = await scene(t)
  for (let i = 0; i < 3_000; i++) b.subscribe(`device ${i}`, () => undefined)
  assert.deepEqual(await names('device 2999'), ['n2'])
  await sim.advance('11m')
  b.subscribe('late', () => undefined)
  assert.deepEqual([await names('device 0'), await names('late')], [['n2'], ['n2']])
})

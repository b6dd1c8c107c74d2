/** A call of `Cluster` whose signal aborts during a wait does nothing more, and a call that shares the wait goes on. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type SimulationOptions, simulate } from 'folkmoot/simulator'

const ABORTED = { name: 'AbortError' }
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

async function startPair(t: TestContext, options: SimulationOptions = {}) {
  const sim = await simulate({ nodes: 2, ...options })
  t.after(() => sim.end())
  const controller = new AbortController()
  const [caller, other] = sim.nodes.map(({ cluster }) => cluster)
  return { sim, caller, other, controller, signal: controller.signal }
}

type Options = { signal?: AbortSignal }

const REQUESTS = {
  request: (caller: Cluster, text: string, options: Options) => caller.request('n2', 'jobs', text, options),
  requestOwner: (caller: Cluster, text: string, options: Options) =>
    caller.requestOwner('방', 'jobs', text, { ...options, tags: { role: 'worker' } }),
  requestAny: (caller: Cluster, text: string, options: Options) =>
    caller.requestAny('jobs', text, { ...options, tags: { role: 'worker' } }),
}

for (const [method, send] of Object.entries(REQUESTS))
  for (const wait of method === 'request'
    ? ['its link', 'the handler']
    : ['its link', 'the handler', 'a member'])
    test(`${method}() that waits for ${wait}`, async (t) => {
      const { sim, caller, other, controller, signal } = await startPair(t)
      const runs: string[] = []
      const handler = (text: string) => (text === 'slow' ? sleep(1_000) : void runs.push(text))
      other.subscribe('jobs', (message) => handler(message.text()), { concurrency: 1 })
      const becomeWorker = () => sim.settled(other.setTags({ role: 'worker' }))
      if (wait !== 'a member') await becomeWorker()
      if (wait === 'its link') sim.nodes[1].block()
      if (wait === 'the handler') void send(caller, 'slow', {})
      const rejected = assert.rejects(send(caller, 'leaver', { signal }), ABORTED)
      const next = send(caller, 'stayer', {})
      await sim.advance(50)
      controller.abort()
      await sim.settled(rejected, 1)
      await sim.advance(20)
      if (wait === 'its link') sim.nodes[1].unblock()
      if (wait === 'a member') await becomeWorker()
      await sim.settled(next)
      await sim.advance('5s')
      assert.deepEqual(runs, ['stayer'])
    })

test('join() that waits for its seed function', async (t) => {
  const { sim, caller, controller, signal } = await startPair(t, { pool: 'apart' })
  const seeds = () => sleep(1_000).then(() => [sim.nodes[1].address])
  const rejected = assert.rejects(caller.join([seeds], { signal }), ABORTED)
  await sim.advance(500)
  controller.abort()
  await sim.settled(rejected, 1)
  await sim.advance('1m')
  assert.equal(caller.members().length, 1)
})

test('waitFor(), beside another with the same selector', async (t) => {
  const { sim, caller, other, controller, signal } = await startPair(t)
  let checks = 0
  const isDatabase = ({ tags }: { tags: Readonly<Record<string, string>> }): boolean => {
    checks += 1
    return tags.role === 'db'
  }
  const rejected = assert.rejects(caller.waitFor(isDatabase, 2, { signal }), ABORTED)
  const next = caller.waitFor(isDatabase, 1)
  controller.abort()
  await sim.settled(Promise.all([rejected, next, other.setTags({ role: 'db' })]))
  checks = 0
  await sim.settled(other.setTags({ role: 'web' }))
  await sim.until(() => caller.member('n2')?.tags.role === 'web')
  assert.equal(checks, 0)
})

test('waitForJoin(), beside another', async (t) => {
  const { sim, controller, signal } = await startPair(t, { pool: 'apart' })
  const seeds = [() => sleep(6_000).then(() => [sim.nodes[1].address])]
  const [{ cluster }] = await sim.start(1, { seeds })
  const rejected = assert.rejects(cluster.waitForJoin({ signal }), ABORTED)
  const next = cluster.waitForJoin()
  controller.abort()
  await sim.settled(rejected, 1)
  assert.equal(await sim.settled(next), 'joined')
})

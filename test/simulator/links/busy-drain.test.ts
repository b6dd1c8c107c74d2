/** The result of a drain while the application goes on, and what its warning names. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { sleep } from '../../support/pipeline-stage.ts'

async function scene(t: TestContext) {
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, warn: (text: string) => warnings.push(text), error() {} }
  const sim = await simulate({ nodes: 2, options: { logger } })
  t.after(() => sim.end())
  sim.weather = { delay: [20, 30] }
  const [draining, peer] = sim.nodes.map(({ cluster }) => cluster)
  const warning = async (): Promise<string> => {
    await sim.settled(draining.drain())
    return warnings.filter((text) => text.includes('"undelivered"')).join()
  }
  return { sim, draining, peer, warning }
}

test('is done beside loops that publish several times per round trip, and all has arrived by then', async (t) => {
  const { sim, draining, peer } = await scene(t)
  let [published, received] = [0, 0]
  peer.subscribe('news', () => void received++)
  const loops = [10, 35, 80].map(async (intervalMs) => {
    for (; draining.state !== 'shutdown'; await sleep(intervalMs)) {
      published += 1
      await draining.publish('news')
    }
  })
  const result = await sim.settled(
    draining.drain().then(({ how }) => ({ how, missing: published - received })),
  )
  await sim.settled(Promise.all([draining.shutdown(), ...loops]))
  assert.deepEqual(result, { how: 'done', missing: 0 })
})

test('names the subscriber of a publisher that neither stops nor waits', async (t) => {
  const { draining, peer, warning } = await scene(t)
  peer.subscribe('news', () => undefined)
  const timer = setInterval(() => draining.publish('news'), 10)
  const text = await warning()
  clearInterval(timer)
  assert.match(text, /messages to "n2" may be missing: they were published too late/)
})

test('names a subscriber that cannot be reached', async (t) => {
  const { sim, draining, warning } = await scene(t)
  sim.reject({ to: sim.nodes[1] })
  void draining.publish('news')
  assert.match(await warning(), /messages to "n2" may be missing: no link could be opened/)
})

test('names a publisher that was killed', async (t) => {
  const { sim, draining, peer, warning } = await scene(t)
  draining.subscribe('news', () => undefined)
  void peer.publish('news')
  await sim.advance('1s')
  sim.nodes[1].kill()
  assert.match(await warning(), /messages from "n2" may be missing: its link has ended/)
})

test('names the topic of a backlog that was dropped', async (t) => {
  const { sim, draining, peer, warning } = await scene(t)
  const subscription = draining.subscribe('work', () => sleep(2_000), { concurrency: 1 })
  for (let i = 0; i < 3; i++) void peer.publish('work')
  await sim.advance('1s')
  subscription.close()
  assert.match(await warning(), /messages from "n2" may be missing: a subscription to "work" was closed/)
})

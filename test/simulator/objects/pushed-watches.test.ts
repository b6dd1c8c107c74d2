/** What the holder does for a watch after its first read. `watches.test.ts` has the guarantees. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Objects, objects } from 'folkmoot/objects'
import { startApplication } from './application.ts'
import { follow } from './auctions.ts'

/** The first process only calls, and the second holds the kind. */
async function start(t: TestContext, maxObjects = 100) {
  const runs: string[] = []
  const methods = {
    write(board: { text: string }, text: string) {
      board.text = text
    },
    touch() {},
    read(board: { text: string }, view: string[]) {
      runs.push(view[0])
      if (board.text === 'broken') throw new Error('it cannot be read')
      return view.pop() + board.text
    },
  }
  const { sim, scene, of } = await startApplication(t, 2, (cluster, name) =>
    name === 'n1'
      ? objects<Objects<typeof methods>>(cluster, 'boards')
      : objects(cluster, 'boards', { initial: { text: '' }, methods, maxObjects, idleTimeout: 600_000 }),
  )
  const boards = of(scene.nodes[0])
  const write = async (key: string, text: string) => {
    await sim.settled(boards.get(key).write(text))
    await sim.advance('100ms')
  }
  const watch = async (key: string, view: string) => {
    const controller = new AbortController()
    const loop = follow(boards.watch(key, { signal: controller.signal }).read([view]))
    await sim.advance('100ms')
    return { loop, end: () => controller.abort() }
  }
  const requests = async () => {
    const metrics = await sim.settled(scene.nodes[0].cluster.metrics())
    return Object(metrics.find(({ name }) => name === 'folkmoot.links.requests.sent')).values[0].value
  }
  return { sim, boards, runs, write, watch, requests }
}

test('sends each view of each key its own results, without a further request', async (t) => {
  const { write, watch, requests } = await start(t)
  const watches = [await watch('방', '가'), await watch('방', '나'), await watch('other', '가')]
  const before = await requests()
  await write('방', '1')
  await write('방', '2')
  await write('other', '3')
  assert.deepEqual(
    watches.map(({ loop }) => loop.values),
    [
      ['가', '가1', '가2'],
      ['나', '나1', '나2'],
      ['가', '가3'],
    ],
  )
  assert.equal((await requests()) - before, 3)
})

test('computes a large result once for each change, and pushes a small one again', async (t) => {
  const { runs, write, watch, requests } = await start(t)
  const { loop } = await watch('방', 'a')
  const texts = ['w', 'x', 'y', 'z'].map((letter) => letter.repeat(5_000))
  // The read that finds the first large result has still asked for pushed ones.
  for (const text of texts.slice(0, 2)) await write('방', text)
  runs.length = 0
  for (const text of texts.slice(2)) await write('방', text)
  assert.equal(runs.length, 2)
  for (const text of ['1', '2']) await write('방', text)
  const before = await requests()
  await write('방', '3')
  assert.equal((await requests()) - before, 1)
  assert.deepEqual(
    loop.values,
    ['', ...texts, '1', '2', '3'].map((text) => `a${text}`),
  )
})

test('fails the loop with the error of a repeated read', async (t) => {
  const { write, watch } = await start(t)
  const { loop } = await watch('방', 'a')
  await write('방', 'broken')
  assert.equal(Object(loop.end).message, 'it cannot be read')
})

test('runs a method at most once more after its watch has ended, and goes on with the other', async (t) => {
  const { runs, write, watch } = await start(t)
  const [ended] = [await watch('방', 'ended'), await watch('방', 'open')]
  ended.end()
  runs.length = 0
  for (const text of ['1', '2', '3']) await write('방', text)
  assert.deepEqual(runs.toSorted(), ['ended', 'open', 'open', 'open'])
})

test('forgets the ended watch of a key that never changes, but not an open one', async (t) => {
  const { sim, boards, runs, write, watch } = await start(t, 2)
  const [ended, open] = [await watch('ended', 'ended'), await watch('open', 'open')]
  ended.end()
  await assert.rejects(sim.settled(boards.get('new').touch()), { reason: 'full' })
  await sim.advance('62s')
  await sim.settled(boards.get('new').touch())
  runs.length = 0
  await write('open', '1')
  assert.deepEqual([runs, open.loop.values], [['open'], ['open', 'open1']])
})

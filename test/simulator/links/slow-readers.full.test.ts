/** The windows of streams: slow readers stay within the caller's budget, and others keep their speed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { readAll, scene, sleep, times } from './job-scene.ts'

/** The budget in a container of 256 MiB. */
const GATEWAY = { messagingMemoryLimit: 64 * 2 ** 20 }
const PATIENT = { stream: true, timeout: 600_000 } as const

/** The payload lists the size of each part. */
function serve(cluster: Cluster, concurrency?: number) {
  const bytes = new Uint8Array(2 ** 20)
  cluster.subscribe(
    'file',
    async function* (message) {
      for (const size of message.json<number[]>()) yield bytes.subarray(0, size)
    },
    { concurrency },
  )
}

const DOWNLOADS: Record<string, [readers: number, sizes: number[], gapMs: number]> = {
  'that begin together': [400, times(6, () => 65_536), 0],
  'that begin in turn, with a header': [400, [100, ...times(6, () => 65_536)], 3],
  'of small parts': [400, times(20, () => 8_192), 0],
  'of small parts that begin in turn': [400, times(40, () => 16_384), 3],
  'of large parts': [40, times(2, () => 2 ** 20), 0],
}

for (const [name, [readers, sizes, gapMs]] of Object.entries(DOWNLOADS))
  test(`none of ${readers} slow downloads ${name} is cut off or delayed`, async (t) => {
    const { sim, a, b, stat } = await scene(t, GATEWAY, 2)
    serve(b)
    const bytesPerMs = 110
    const download = async (i: number) => {
      await sleep(i * gapMs)
      const received: number[] = []
      for await (const { payload } of await a.request('n2', 'file', sizes, PATIENT)) {
        received.push(payload.length)
        await sleep(payload.length / bytesPerMs)
      }
      assert.deepEqual(received, sizes)
    }
    const readingMs = sizes.reduce((sum, size) => sum + size) / bytesPerMs
    await sim.settled(Promise.all(times(readers, download)), Math.ceil(readers * gapMs + readingMs + 500))
    await sim.advance(100)
    assert.equal(await stat(a, 'memory.used.bytes'), 0)
  })

test('a fast stream has the whole window beside 400 readers that have stopped', async (t) => {
  const { sim, a, b } = await scene(t, GATEWAY, 2)
  serve(b)
  const open = (parts: number) =>
    a.request(
      'n2',
      'file',
      times(parts, () => 65_536),
      PATIENT,
    )
  const duration = async () => {
    const startedAt = sim.now
    await sim.settled(readAll(open(800)))
    return sim.now - startedAt
  }
  await sim.settled(readAll(open(100)))
  const aloneMs = await duration()
  const stopped = await sim.settled(
    Promise.all(times(400, () => open(20).then((parts) => parts.next().then(() => parts)))),
  )
  await sim.advance('2s')
  assert.ok((await duration()) < 1.25 * aloneMs)
  for (const parts of stopped) assert.equal((await sim.settled(parts.next())).done, false)
})

test('short responses end without their reader, so a batch can be opened before it is read', async (t) => {
  const { sim, a, b } = await scene(t, GATEWAY, 2)
  serve(b, 2)
  const sizes = times(50, () => 9_000)
  const streams = await sim.settled(
    Promise.all(times(25, () => a.requestAny('file', sizes, { stream: true, timeout: 1_000 }))),
  )
  await sim.advance('10s')
  for (const parts of streams) assert.equal((await readAll(parts)).length, 50)
})

test('tokens are not delayed after a large stream of their topic', async (t) => {
  const { sim, a, b } = await scene(t, {}, 2)
  b.subscribe('mixed', async function* (message) {
    for (let i = 0; i < 20; i++)
      yield message.text() === 'large' ? new Uint8Array(200_000) : sleep(20).then(() => 'token')
  })
  await sim.settled(Promise.all(times(8, () => readAll(a.request('n2', 'mixed', 'large', PATIENT)))))
  assert.equal((await sim.settled(readAll(a.request('n2', 'mixed', 'tokens', PATIENT)), 500)).length, 20)
})

for (const method of ['request', 'requestOwner', 'requestAny'] as const)
  test(`a batch of ${method}() that is opened before it is read may use half of the budget, and does not pause`, async (t) => {
    const { sim, a, b } = await scene(t, GATEWAY, 2)
    serve(b, 2)
    const sizes = times(6, () => 65_536)
    const open = {
      request: () => a.request('n2', 'file', sizes, { stream: true }),
      requestOwner: () => a.requestOwner('key', 'file', sizes, { tags: {}, name: 'n2', stream: true }),
      requestAny: () => a.requestAny('file', sizes, { stream: true }),
    }[method]
    const streams = await sim.settled(Promise.all(times(80, open)), 250)
    for (const parts of streams) assert.equal((await sim.settled(readAll(parts))).length, 6)
  })

test('a caller can read the first part of 60 streams before the rest', async (t) => {
  const { sim, a, b } = await scene(t, GATEWAY, 2)
  serve(b, 4)
  const sizes = [100, ...times(6, () => 65_536)]
  const open = async () => {
    const parts = await a.requestAny('file', sizes, { stream: true, timeout: 20_000 })
    await parts.next()
    return parts
  }
  const opened = await sim.settled(Promise.allSettled(times(60, open)))
  const streams = opened.filter((result) => result.status === 'fulfilled')
  assert.equal(streams.length, 60)
  for (const { value } of streams) assert.equal((await sim.settled(readAll(value))).length, 6)
})

test('a batch that is opened before it is read is served beside 100 slow downloads', async (t) => {
  const { sim, a, b, c } = await scene(t, GATEWAY)
  serve(b)
  serve(c, 4)
  const blocks = (count: number) => times(count, () => 65_536)
  const download = async (i: number) => {
    await sleep(10 * i)
    let count = 0
    for await (const _ of await a.request('n2', 'file', blocks(16), PATIENT))
      count += await sleep(1_500).then(() => 1)
    return count
  }
  const downloads = Promise.all(times(100, download))
  await sim.advance('2s')
  const open = () => a.requestAny('file', blocks(6), { name: 'n3', stream: true, timeout: 4_000 })
  for (const parts of await sim.settled(Promise.all(times(20, open))))
    assert.equal((await sim.settled(readAll(parts))).length, 6)
  assert.deepEqual(new Set(await sim.settled(downloads)), new Set([16]))
})

// The buffers of a socket take the first megabytes of a download at once, so its reader looks fast.
for (const [pace, readParts] of Object.entries({ slow: 1, fast: 24 }))
  test(`a batch that is opened before it is read is served beside 100 ${pace} readers that have paused`, async (t) => {
    const { sim, a, b, c } = await scene(t, GATEWAY)
    serve(b)
    serve(c, 4)
    const blocks = (count: number) => times(count, () => 65_536)
    const paused = []
    for (let i = 0; i < 100; i++) {
      const parts = await sim.settled(a.request('n2', 'file', blocks(readParts + 12), PATIENT))
      for (let read = 0; read < readParts; read++) await sim.settled(parts.next())
      paused.push(parts)
    }
    await sim.advance('15s')
    const open = () => a.requestAny('file', blocks(2), { name: 'n3', stream: true, timeout: 4_000 })
    for (const parts of await sim.settled(Promise.all(times(20, open))))
      assert.equal((await sim.settled(readAll(parts))).length, 2)
    for (const parts of paused) assert.equal((await sim.settled(readAll(parts))).length, 12)
  })

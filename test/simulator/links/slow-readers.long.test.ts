/** The windows of streams: slow readers stay within the caller's budget, and leave room for a batch. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster, ReplyStream } from 'folkmoot'
import { never, readAll, scene, sleep, times } from './job-scene.ts'

/** The budget in a container of 256 MiB. */
const GATEWAY = { messagingMemoryLimit: 64 * 2 ** 20 }
const PATIENT = { stream: true, timeout: 600_000 } as const

const blocks = (count: number) => times(count, () => 65_536)

/** The payload lists the size of each part. */
function serve(cluster: Cluster, concurrency?: number, topic = 'file') {
  const bytes = new Uint8Array(2 ** 20)
  cluster.subscribe(
    topic,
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

test('a fast stream has the whole window beside 16 readers that have stopped, and a part for each round trip beside 400', async (t) => {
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
  const stop = (count: number) =>
    sim.settled(Promise.all(times(count, () => open(20).then((parts) => parts.next().then(() => parts)))))
  const stopped = await stop(16)
  await sim.advance('2s')
  assert.ok((await duration()) < 1.25 * aloneMs)
  stopped.push(...(await stop(384)))
  await sim.advance('2s')
  // The whole window holds eight parts.
  assert.ok((await duration()) < 1.25 * 8 * aloneMs)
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

for (const [method, pauseMs] of [
  ['request', 1_000],
  ['requestOwner', 1_000],
  ['requestAny', 0],
] as const)
  test(`a batch of ${method}() that is opened before it is read may use half of the budget, and pauses for ${pauseMs} ms at most`, async (t) => {
    const { sim, a, b } = await scene(t, GATEWAY, 2)
    serve(b, 2)
    const sizes = times(6, () => 65_536)
    const open = {
      request: () => a.request('n2', 'file', sizes, { stream: true }),
      requestOwner: () => a.requestOwner('key', 'file', sizes, { tags: {}, name: 'n2', stream: true }),
      requestAny: () => a.requestAny('file', sizes, { stream: true }),
    }[method]
    const streams = await sim.settled(Promise.all(times(80, open)), pauseMs + 250)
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

const OPENERS = {
  'request()': (from: Cluster, name: string, topic: string, sizes: number[], timeout: number) =>
    from.request(name, topic, sizes, { stream: true, timeout }),
  'requestAny()': (from: Cluster, name: string, topic: string, sizes: number[], timeout: number) =>
    from.requestAny(topic, sizes, { name, stream: true, timeout }),
}

/** The gateway `n1` has downloads from `n2` that have paused after a part. `n3` has four places for reports. */
async function besidePaused(t: TestContext, count: number, open = OPENERS['request()']) {
  const { sim, a, b, c, stat } = await scene(t, GATEWAY, 4)
  serve(b)
  serve(c, 4, 'report')
  const downloads: ReplyStream[] = []
  for (let i = 0; i < count; i++) {
    downloads.push(await sim.settled(open(a, 'n2', 'file', blocks(12), PATIENT.timeout)))
    await sim.settled(downloads[i].next())
  }
  await sim.advance('2s')
  const finishDownloads = async () => {
    for (const download of downloads) assert.equal((await sim.settled(readAll(download))).length, 11)
    await sim.advance(100)
    assert.equal(await stat(a, 'memory.used.bytes'), 0)
  }
  return { sim, a, finishDownloads }
}

for (const [download, openDownload] of Object.entries(OPENERS))
  for (const [batch, openReport] of Object.entries(OPENERS))
    test(`a batch of 20 streams of ${batch} is served beside 150 paused downloads of ${download}`, async (t) => {
      const { sim, a, finishDownloads } = await besidePaused(t, 150, openDownload)
      const reports = await sim.settled(
        Promise.all(times(20, () => openReport(a, 'n3', 'report', blocks(4), 15_000))),
      )
      for (const report of reports) assert.equal((await sim.settled(readAll(report))).length, 4)
      await finishDownloads()
    })

test('unread jobs free their places for another gateway, beside 120 paused downloads', async (t) => {
  const { sim, a, finishDownloads } = await besidePaused(t, 120)
  const open = (from: Cluster, timeout: number) =>
    OPENERS['requestAny()'](from, 'n3', 'report', blocks(4), timeout)
  const unread = await sim.settled(Promise.all(times(4, () => open(a, 60_000))))
  await sim.settled(Promise.all(times(8, () => readAll(open(sim.nodes[3].cluster, 3_000)))))
  for (const report of unread) assert.equal((await sim.settled(readAll(report))).length, 4)
  await finishDownloads()
})

test('paused downloads do not grow while calls of another topic wait, nor after the wait of their own', async (t) => {
  const { sim, a, b, stat } = await scene(t, GATEWAY, 2)
  serve(b)
  const hung = b.subscribe('slow', never)
  const late = a.request('n2', 'slow', '', { stream: true, timeout: 5_000 }).catch(() => undefined)
  await sim.advance('2s')
  const open = (topic: string) => Promise.all(times(50, () => a.request('n2', topic, blocks(12), PATIENT)))
  const downloads = await sim.settled(open('file'))
  await sim.settled(late)
  hung.close()
  serve(b, undefined, 'slow')
  await sim.advance('1s')
  downloads.push(...(await sim.settled(open('slow'))))
  await sim.advance('5s')
  assert.ok((await stat(a, 'memory.used.bytes')) < 17 * 2 ** 20)
  for (const download of downloads) assert.equal((await sim.settled(readAll(download))).length, 12)
})

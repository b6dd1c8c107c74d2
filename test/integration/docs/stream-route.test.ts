/** The guide's route that returns a stream to Fastify. */
import assert from 'node:assert/strict'
import { createReadStream, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../support/eventually.ts'
import { programFolder } from '../../support/local.ts'
import { localPair, PATIENT } from '../links/members.ts'
import { blocksOf } from './pages.ts'

const folder = programFolder()
const route = blocksOf('docs/guide/jobs-and-streams.md').find(({ code }) => code.includes('Fastify()'))
let copies = 0

async function start(t: TestContext, change = (code: string) => code) {
  const [gateway, worker] = await localPair(t)
  worker.on('handler-failed', () => undefined)
  const file = join(folder, `route-${copies++}.mjs`)
  writeFileSync(
    file,
    `${change(route?.code ?? assert.fail())}\nlet cluster\nexport const appOf = (given) => (cluster = given, app)`,
  )
  const app = (await import(pathToFileURL(file).href)).appOf(gateway)
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  t.after(() => app.server.close().closeAllConnections())
  const post = (body: string, signal: AbortSignal | null = null) =>
    fetch(`${url}/answer`, { method: 'POST', body, signal })
  /** Each job gets the part `first`, and stays open. */
  const hold = () => {
    const sources: PassThrough[] = []
    const handler = () => {
      const source = new PassThrough()
      sources.push(source)
      source.write('first')
      return source
    }
    worker.subscribe('answer', handler, { concurrency: 1 })
    return sources
  }
  return { gateway, worker, post, hold }
}

test('a Korean file arrives whole, through the route and through text()', async (t) => {
  const { gateway, worker, post } = await start(t)
  const [file, text] = [join(folder, 'orders.csv'), '김치,서울특별시,😀\n'.repeat(40_000)]
  writeFileSync(file, text)
  worker.subscribe('answer', () => createReadStream(file))
  assert.ok((await (await post('주문')).text()) === text)
  let joined = ''
  for await (const part of await gateway.requestAny('answer', '', { ...PATIENT, stream: true }))
    joined += part.text()
  assert.ok(joined === text)
})

test('a failure before the first part becomes a status', async (t) => {
  const { worker, post } = await start(t)
  assert.equal((await post('')).status, 503)
  worker.subscribe('answer', () => Promise.reject(new Error('the model is down')))
  assert.equal((await post('')).status, 502)
})

test('a failure after the first part breaks the response', async (t) => {
  const { post, hold } = await start(t)
  const sources = hold()
  const response = await post('')
  sources[0].destroy(new Error('the model is down'))
  await assert.rejects(response.text(), /terminated/)
})

test('a client that leaves cancels its job, whether that waits or runs', async (t) => {
  const { gateway, post, hold } = await start(t)
  const sources = hold()
  const waitingJobs = async () => (await gateway.stats()).links['links.jobs.waiting']
  const [running, waiting] = [new AbortController(), new AbortController()]
  const response = await post('one', running.signal)
  const refused = assert.rejects(post('two', waiting.signal), { name: 'AbortError' })
  await eventually('a waiting job', async () => (await waitingJobs()) === 1)
  waiting.abort()
  await refused
  await eventually('no waiting job', async () => (await waitingJobs()) === 0)
  assert.equal((await gateway.stats()).links['links.requests.failed{reason=full}'] ?? 0, 0)
  running.abort()
  await eventually('the source is closed', () => sources[0].destroyed)
  assert.equal(response.status, 200)
  assert.equal(sources.length, 1)
})

test('a route that disposes its stream responds with an error instead of an empty body', async (t) => {
  const { post, hold } = await start(t, (code) =>
    code.replace('return Readable', 'await parts[Symbol.asyncDispose](); $&'),
  )
  hold()
  assert.equal((await post('')).status, 500)
})

/** The guide's routes that return a stream, with Fastify and with Express. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createReadStream, writeFileSync } from 'node:fs'
import type { Server } from 'node:http'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { describe, type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../support/eventually.ts'
import { programFolder } from '../../support/local.ts'
import { localPair, PATIENT } from '../links/members.ts'
import { blockWith } from './pages.ts'

const GUIDE = 'docs/guide/jobs-and-streams.md'
/** Each `listen()` returns the server, and collects the errors that the route leaves to its framework. */
const ROUTES = {
  Fastify: () => `${blockWith(GUIDE, 'Fastify()')}
    async function listen(errors) {
      app.addHook('onError', async (request, reply, error) => void errors.push(error))
      await app.listen({ host: '127.0.0.1', port: 0 })
      return app.server
    }`,
  Express: () => `${blockWith(GUIDE, 'express()')}
    function listen(errors) {
      app.use((error, request, response, next) => next(errors.push(error) && error))
      return app.listen(0, '127.0.0.1')
    }`,
}
const folder = programFolder()
let copies = 0

async function start(t: TestContext, code: string) {
  const [gateway, worker] = await localPair(t)
  worker.on('handler-failed', () => undefined)
  const file = join(folder, `route-${copies++}.mjs`)
  writeFileSync(
    file,
    `${code}\nlet cluster\nexport const serve = (given, errors) => (cluster = given, listen(errors))`,
  )
  const errors: unknown[] = []
  const server: Server = await (await import(pathToFileURL(file).href)).serve(gateway, errors)
  t.after(() => server.close().closeAllConnections())
  if (!server.listening) await once(server, 'listening')
  const address = server.address()
  assert.ok(typeof address === 'object' && address !== null)
  const post = (body: string, signal: AbortSignal | null = null) =>
    fetch(`http://127.0.0.1:${address.port}/answer`, { method: 'POST', body, signal })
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
  return { gateway, worker, post, hold, errors }
}

for (const [framework, route] of Object.entries(ROUTES))
  describe(framework, () => {
    test('a Korean file arrives whole, through the route and through text()', async (t) => {
      const { gateway, worker, post } = await start(t, route())
      const [file, text] = [join(folder, 'orders.csv'), '김치,서울특별시,😀\n'.repeat(40_000)]
      writeFileSync(file, text)
      const questions: string[] = []
      worker.subscribe('answer', (message) => {
        questions.push(message.text())
        return createReadStream(file)
      })
      assert.ok((await (await post('주문')).text()) === text)
      assert.deepEqual(questions, ['주문'])
      let joined = ''
      for await (const part of await gateway.requestAny('answer', '', { ...PATIENT, stream: true }))
        joined += part.text()
      assert.ok(joined === text)
    })

    test('a failure before the first part becomes a status', async (t) => {
      const { worker, post } = await start(t, route())
      assert.equal((await post('')).status, 503)
      worker.subscribe('answer', () => Promise.reject(new Error('the model is down')))
      assert.equal((await post('')).status, 502)
    })

    test('a failure after the first part breaks the response', async (t) => {
      const { post, hold } = await start(t, route())
      const sources = hold()
      const response = await post('')
      sources[0].destroy(new Error('the model is down'))
      await assert.rejects(response.text(), /terminated/)
    })

    test('a client that leaves cancels its job without an error, whether that waits or runs', async (t) => {
      const { gateway, post, hold, errors } = await start(t, route())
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
      assert.deepEqual(errors, [])
    })
  })

test('a route that disposes its stream responds with an error instead of an empty body', async (t) => {
  const code = ROUTES.Fastify().replace('return Readable', 'await parts[Symbol.asyncDispose](); $&')
  const { post, hold } = await start(t, code)
  hold()
  assert.equal((await post('')).status, 500)
})

/**
 * Requests to stores: the next server is asked when one fails, and no error shows what
 * must stay secret.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { describe, type TestContext, test } from 'node:test'
import { InvalidOption } from '../../../../src/index.ts'
import { StoreRefused, StoreUnavailable } from '../../../../src/stores/etcd/index.ts'
import { HttpClient } from '../../../../src/stores/lead/http-client.ts'

async function serve(t: TestContext, answer: RequestListener): Promise<string> {
  const server = createServer(answer).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  const address = server.address()
  return `127.0.0.1:${typeof address === 'object' ? address?.port : ''}`
}

function clientOf(t: TestContext, urls: string[], log: string[] = []): HttpClient {
  const note = (line: string) => void log.push(line)
  const logger = { debug: note, info: note, warn: note, error: note }
  const client = new HttpClient({ rules: { store: 'store', rows: [] }, urls, example: 'http://host', logger })
  t.after(() => client.close())
  return client
}

const timeout = 2_000

describe('requests to a store', () => {
  test('go to the next server when one is away, hangs or has no leader, and then to the one that answered', async (t) => {
    const asked: string[] = []
    const hung = await serve(t, () => void asked.push('hung'))
    const leaderless = await serve(t, (_, response) => {
      asked.push('leaderless')
      response.writeHead(500).end('No cluster leader')
    })
    const good = await serve(t, (_, response) => {
      asked.push('good')
      response.writeHead(200, { 'x-consul-index': '7' }).end('{"a":1}')
    })
    const client = clientOf(
      t,
      ['127.0.0.1:9', hung, leaderless, good].map((endpoint) => `http://${endpoint}`),
    )
    const answer = await client.ask({ path: '/', timeout })
    assert.deepEqual(answer, { status: 200, body: { a: 1 }, index: 7 })
    await client.ask({ path: '/', timeout })
    assert.deepEqual(asked, ['hung', 'leaderless', 'good', 'good'])
  })

  test('that fail at the same server at the same time all go to the next one', async (t) => {
    const broken = await serve(t, (request) => void request.socket.destroy())
    const good = await serve(t, (_, response) => void response.end('{}'))
    const client = clientOf(t, [`http://${broken}`, `http://${good}`])
    const outcomes = await Promise.allSettled(
      Array.from({ length: 10 }, () => client.ask({ path: '/', timeout })),
    )
    assert.deepEqual(
      outcomes.filter(({ status }) => status === 'rejected'),
      [],
    )
  })

  test('do not return to a dead server because the others were busy for a moment', async (t) => {
    let [askedOfDead, status] = [0, 503]
    const dead = await serve(t, (request) => {
      askedOfDead += 1
      request.socket.destroy()
    })
    const busy = () => serve(t, (_, response) => void response.writeHead(status).end('{}'))
    const urls = [dead, await busy(), await busy()].map((endpoint) => `http://${endpoint}`)
    const client = clientOf(t, urls)
    await assert.rejects(client.ask({ path: '/', timeout }), StoreUnavailable)
    status = 200
    await client.ask({ path: '/', timeout })
    assert.equal(askedOfDead, 1)
  })

  test('read the first value of a stream that fits, and end quietly without one', async (t) => {
    const url = await serve(t, (_, response) => {
      response.write('{"n":1}\n{"n"')
      setTimeout(() => response.write(':2}\n'), 20)
    })
    const client = clientOf(t, [`http://${url}`])
    const until = (wanted: number) => (value: unknown) => Reflect.get(Object(value), 'n') === wanted
    assert.deepEqual((await client.ask({ path: '/', timeout, waits: true, until: until(2) })).body, { n: 2 })
    assert.equal(
      (await client.ask({ path: '/', timeout: 100, waits: true, until: until(3) })).body,
      undefined,
    )
  })

  test('that wait have all their time at one server, and end quietly when they are cut', async (t) => {
    const log: string[] = []
    const slow = await serve(t, (_, response) => void setTimeout(() => response.end('{"a":1}'), 700))
    const urls = [`http://${slow}`, `http://${await serve(t, (_, response) => void response.end('{"b":1}'))}`]
    const request = { path: '/', timeout: 1_000, waits: true }
    assert.deepEqual((await clientOf(t, urls, log).ask(request)).body, { a: 1 })
    const cut = await serve(t, (asked) => void setTimeout(() => asked.socket.destroy(), 2_100))
    const client = clientOf(t, [`http://${cut}`], log)
    assert.equal((await client.ask({ ...request, timeout: 9_000 })).body, undefined)
    assert.deepEqual(log, [])
  })

  test('fail with the reason of their signal', async (t) => {
    const client = clientOf(t, [`http://${await serve(t, () => undefined)}`])
    const giveUp = new AbortController()
    const asked = client.ask({ path: '/', timeout, signal: giveUp.signal })
    giveUp.abort(new Error('enough'))
    await assert.rejects(asked, { message: 'enough' })
  })

  test('log once that no server answers, and that one answers again', async (t) => {
    const log: string[] = []
    let status = 503
    const endpoint = await serve(t, (_, response) => void response.writeHead(status).end())
    const client = clientOf(t, [`http://${endpoint}`], log)
    for (let i = 0; i < 3; i++) await assert.rejects(client.ask({ path: '/', timeout }), StoreUnavailable)
    status = 200
    await client.ask({ path: '/', timeout })
    assert.deepEqual(log, [
      `store is unavailable: http://${endpoint} (503: )`,
      `store: http://${endpoint} is reachable again`,
    ])
  })

  test('show neither tokens nor passwords in errors', async (t) => {
    const log: string[] = []
    let status = 403
    const endpoint = await serve(t, async (request, response) => {
      const chunks: unknown[] = []
      for await (const chunk of request) chunks.push(chunk)
      // A proxy that repeats all that it got.
      response.writeHead(status).end(`${JSON.stringify(request.headers)} ${chunks.join('')}`)
    })
    const client = clientOf(t, [`http://user:in-the-url@${endpoint}`], log)
    const secret = 'a password'
    const authorization = { 'x-consul-token': 'a token' }
    const request = { path: '/', timeout, body: secret, secret, authorization }
    const errors: unknown[] = [await client.ask(request).catch((error: unknown) => error)]
    status = 500
    errors.push(await client.ask(request).catch((error: unknown) => error))
    assert.ok(errors[0] instanceof StoreRefused && errors[1] instanceof StoreUnavailable)
    const shown = errors.map((error) => `${Object(error).stack} ${JSON.stringify(error)}`).join() + log.join()
    const credentials = Buffer.from('user:in-the-url').toString('base64')
    for (const secret of ['a token', 'a password', 'in-the-url', credentials])
      assert.ok(!shown.includes(secret), secret)
  })

  test('need an address that is one', (t) => {
    for (const url of ['127.0.0.1:8500', 'ftp://secret@host'])
      assert.throws(
        () => clientOf(t, [url]),
        (error) => error instanceof InvalidOption && !error.message.includes('secret'),
      )
  })
})

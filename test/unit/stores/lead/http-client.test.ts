/**
 * Requests to stores: the next server is asked when one fails, and no error shows what
 * must stay secret.
 */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import type { RequestListener } from 'node:http'
import { describe, type TestContext, test } from 'node:test'
import { InvalidOption } from '../../../../src/index.ts'
import { ETCD_LIMITS } from '../../../../src/stores/etcd/etcd-client.ts'
import { StoreRefused, StoreUnavailable } from '../../../../src/stores/etcd/index.ts'
import { HttpClient } from '../../../../src/stores/lead/http-client.ts'
import { MemoryHttp } from '../memory-http.ts'
import { VirtualTime } from '../virtual-time.ts'

/** Servers and clients in virtual time, which passes only in `time.settled()`. */
function setUp(t: TestContext) {
  const [time, http] = [new VirtualTime(t), new MemoryHttp(t)]
  const clientOf = (urls: string[], log: string[] = []): HttpClient => {
    const note = (line: string) => void log.push(line)
    const logger = { debug: note, info: note, warn: note, error: note }
    return new HttpClient({
      rules: { store: 'store', rows: [] },
      urls,
      example: 'http://host',
      limits: ETCD_LIMITS,
      logger,
    })
  }
  return { time, http, clientOf, serve: (listener: RequestListener) => http.serve(listener) }
}

const timeout = 2_000

describe('requests to a store', () => {
  test('go to the next server when one is away, hangs or has no leader, and then to the one that answered', async (t) => {
    const { time, serve, clientOf } = setUp(t)
    const asked: string[] = []
    const hung = serve(() => void asked.push('hung'))
    const leaderless = serve((_, response) => {
      asked.push('leaderless')
      response.writeHead(500).end('No cluster leader')
    })
    const good = serve((_, response) => {
      asked.push('good')
      response.writeHead(200, { 'x-consul-index': '7' }).end('{"a":1}')
    })
    const client = clientOf(['127.0.0.1:9', hung, leaderless, good].map((endpoint) => `http://${endpoint}`))
    const answer = await time.settled(client.ask({ path: '/', timeout }))
    assert.equal(time.elapsed, timeout / 2)
    assert.deepEqual(answer, { status: 200, body: { a: 1 }, index: 7 })
    await client.ask({ path: '/', timeout })
    assert.deepEqual(asked, ['hung', 'leaderless', 'good', 'good'])
  })

  test('that fail at the same server at the same time all go to the next one', async (t) => {
    const { serve, clientOf } = setUp(t)
    const broken = serve((request) => void request.socket.destroy())
    const good = serve((_, response) => void response.end('{}'))
    const client = clientOf([`http://${broken}`, `http://${good}`])
    const outcomes = await Promise.allSettled(
      Array.from({ length: 10 }, () => client.ask({ path: '/', timeout })),
    )
    assert.deepEqual(
      outcomes.filter(({ status }) => status === 'rejected'),
      [],
    )
  })

  test('do not return to a dead server because the others were busy for a moment', async (t) => {
    const { serve, clientOf } = setUp(t)
    let [askedOfDead, status] = [0, 503]
    const dead = serve((request) => {
      askedOfDead += 1
      request.socket.destroy()
    })
    const busy = () => serve((_, response) => void response.writeHead(status).end('{}'))
    const urls = [dead, busy(), busy()].map((endpoint) => `http://${endpoint}`)
    const client = clientOf(urls)
    await assert.rejects(client.ask({ path: '/', timeout }), StoreUnavailable)
    status = 200
    await client.ask({ path: '/', timeout })
    assert.equal(askedOfDead, 1)
  })

  test('read the first value of a stream that fits, and end quietly without one', async (t) => {
    const { time, serve, clientOf } = setUp(t)
    const url = serve((_, response) => {
      response.write('{"n":1}\n{"n"')
      time.start(20, () => response.write(':2}\n'))
    })
    const client = clientOf([`http://${url}`])
    const until = (wanted: number) => (value: unknown) => Reflect.get(Object(value), 'n') === wanted
    assert.deepEqual(
      (await time.settled(client.ask({ path: '/', timeout, waits: true, until: until(2) }))).body,
      { n: 2 },
    )
    assert.equal(
      (await time.settled(client.ask({ path: '/', timeout: 100, waits: true, until: until(3) }))).body,
      undefined,
    )
  })

  test('that wait have all their time at one server, and end quietly when they are cut', async (t) => {
    const { time, serve, clientOf } = setUp(t)
    const log: string[] = []
    const slow = serve((_, response) => void time.start(700, () => response.end('{"a":1}')))
    const urls = [`http://${slow}`, `http://${serve((_, response) => void response.end('{"b":1}'))}`]
    const request = { path: '/', timeout: 1_000, waits: true }
    assert.deepEqual((await time.settled(clientOf(urls, log).ask(request))).body, { a: 1 })
    const cut = serve((asked) => void time.start(2_100, () => asked.socket.destroy()))
    const client = clientOf([`http://${cut}`], log)
    assert.equal((await time.settled(client.ask({ ...request, timeout: 9_000 }))).body, undefined)
    assert.deepEqual(log, [])
  })

  test('fail with the reason of their signal', async (t) => {
    const { serve, clientOf } = setUp(t)
    const client = clientOf([`http://${serve(() => undefined)}`])
    const giveUp = new AbortController()
    const asked = client.ask({ path: '/', timeout, signal: giveUp.signal })
    giveUp.abort(new Error('enough'))
    await assert.rejects(asked, { message: 'enough' })
  })

  test('log once that no server answers, and that one answers again', async (t) => {
    const { serve, clientOf } = setUp(t)
    const log: string[] = []
    let status = 503
    const endpoint = serve((_, response) => void response.writeHead(status).end())
    const client = clientOf([`http://${endpoint}`], log)
    for (let i = 0; i < 3; i++) await assert.rejects(client.ask({ path: '/', timeout }), StoreUnavailable)
    status = 200
    await client.ask({ path: '/', timeout })
    assert.deepEqual(log, [
      `store is unavailable: http://${endpoint} (503: )`,
      `store: http://${endpoint} is reachable again`,
    ])
  })

  test('show neither tokens nor passwords in errors', async (t) => {
    const { serve, clientOf } = setUp(t)
    const log: string[] = []
    let status = 403
    const endpoint = serve(async (request, response) => {
      const chunks: unknown[] = []
      for await (const chunk of request) chunks.push(chunk)
      // A proxy that repeats all that it got.
      response.writeHead(status).end(`${JSON.stringify(request.headers)} ${chunks.join('')}`)
    })
    const client = clientOf([`http://user:in-the-url@${endpoint}`], log)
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

  test('that wait fail if they are cut at once', async (t) => {
    const { time, serve, clientOf } = setUp(t)
    const cut = serve((asked) => void time.start(2_000, () => asked.socket.destroy()))
    await assert.rejects(
      time.settled(clientOf([`http://${cut}`]).ask({ path: '/', timeout: 9_000, waits: true })),
      StoreUnavailable,
    )
  })

  test('that wait need no slot, and their silence is not reported', async (t) => {
    const { time, http, serve, clientOf } = setUp(t)
    const log: string[] = []
    const client = clientOf([`http://${serve(() => undefined)}`], log)
    const polls = Array.from({ length: 40 }, () =>
      client.ask({ path: '/', timeout: 9_000, waits: true, isAnswer: () => false }),
    )
    await time.settled(Promise.all(polls))
    assert.equal(time.elapsed, 9_000)
    assert.equal(http.connections, 0)
    assert.deepEqual(log, [])
  })

  test('share their timeout among silent servers, which are reported', async (t) => {
    const { time, serve, clientOf } = setUp(t)
    const log: string[] = []
    const urls = [1, 2, 3].map(() => `http://${serve(() => undefined)}`)
    const endpoints = [4_000, 2_000, 2_000].map((ms, n) => ({
      url: urls[n],
      error: `no answer within ${ms} ms`,
    }))
    await assert.rejects(time.settled(clientOf(urls, log).ask({ path: '/', timeout: 8_000 })), { endpoints })
    assert.equal(log[0], `store: ${urls[0]} has not responded for 3 s`)
  })

  test('that are under way end at their signal, without a report', async (t) => {
    const { serve, clientOf } = setUp(t)
    const log: string[] = []
    const giveUp = new AbortController()
    const client = clientOf([`http://${serve(() => giveUp.abort(new Error('enough')))}`], log)
    await assert.rejects(client.ask({ path: '/', timeout, signal: giveUp.signal }), { message: 'enough' })
    assert.deepEqual(log, [])
  })

  test('reuse a connection until the client is closed, and leave no timer or listener', async (t) => {
    const { time, http, serve, clientOf } = setUp(t)
    const client = clientOf([`http://${serve((_, response) => void response.end('{}'))}`])
    const { signal } = new AbortController()
    for (let n = 0; n < 2; n++) await time.settled(client.ask({ path: '/', timeout, signal }))
    assert.equal(http.connections, 1)
    assert.equal(time.timerCount, 0)
    assert.deepEqual(getEventListeners(signal, 'abort'), [])
    client.close()
    await time.until(() => http.connections === 0)
  })

  test('carry the path and the user of their address, and the type of their body', async (t) => {
    const { http, clientOf } = setUp(t)
    const echo: RequestListener = ({ url, headers }, response) =>
      void response.end(
        JSON.stringify({
          url,
          user: headers.authorization,
          type: headers['content-type'],
          size: headers['content-length'],
        }),
      )
    for (const address of ['::1:80', '/store.sock']) http.serve(echo, address)
    const ask = async (url: string, body?: object) =>
      (await clientOf([url]).ask({ path: '/key', timeout, body })).body
    assert.deepEqual(await ask('unix:///store.sock'), { url: '/key', size: '0' })
    assert.deepEqual(await ask('http://[::1]', {}), { url: '/key', type: 'application/json', size: '2' })
    assert.deepEqual(await ask('http://a%40b:5%@[::1]/store/'), {
      url: '/store/key',
      user: `Basic ${btoa('a@b:5%')}`,
      size: '0',
    })
  })

  test('quote only the start of a long response', async (t) => {
    const { serve, clientOf } = setUp(t)
    const client = clientOf([
      `http://${serve(({ url }, response) => void response.writeHead(403).end('x'.repeat(Number(url?.slice(1)))))}`,
    ])
    await assert.rejects(client.ask({ path: '/300', timeout }), { detail: 'x'.repeat(300) })
    await assert.rejects(client.ask({ path: '/301', timeout }), { detail: `${'x'.repeat(300)}…` })
  })

  test('stop reading a response that is too large', async (t) => {
    const { serve, clientOf } = setUp(t)
    const client = clientOf([
      `http://${serve(({ url }, response) => void response.end(Buffer.alloc(Number(url?.slice(1)), 'x')))}`,
    ])
    await assert.rejects(client.ask({ path: `/${2 ** 25 + 1}`, timeout }), /the response is too large/)
  })

  test('need an address that is one', (t) => {
    const { clientOf } = setUp(t)
    assert.throws(() => clientOf([]), InvalidOption)
    for (const url of ['127.0.0.1:8500', 'ftp://secret@host'])
      assert.throws(
        () => clientOf([url]),
        (error) => error instanceof InvalidOption && !error.message.includes('secret'),
      )
  })
})

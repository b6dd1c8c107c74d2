/** `handle()` for topics: handlers of messages and requests in worker threads. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { InvalidArgument, RequestFailed } from 'folkmoot'
import { checkout } from '../../support/checkout.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { localPair, PATIENT } from './members.ts'

const module = new URL('./thread-handlers.js', import.meta.url)

async function causeOf(request: Promise<unknown>): Promise<unknown[]> {
  const error = await request.catch((error: unknown) => error)
  assert.ok(error instanceof RequestFailed)
  return [error.reason, error.cause?.code ?? error.cause?.message]
}

test('responds to a request from a thread, until the handler is stopped', async (t) => {
  const [one, two] = await localPair(t)
  const handle = two.handle('message', 'who', { module, export: 'describe' })
  await handle.ready
  assert.deepEqual((await one.request('two', 'who', 'hello', PATIENT)).json(), {
    type: 'message',
    topic: 'who',
    source: 'one',
    process: one.processId,
    headers: {},
    isRequest: true,
    text: 'hello',
    bufferBytes: 5,
    isMainThread: false,
  })
  await handle.stop()
  await assert.rejects(one.request('two', 'who', '', PATIENT), { reason: 'no-subscriber' })
})

test('passes a failure to the caller of a request, and reports each failure once', async (t) => {
  const [one, two] = await localPair(t)
  two.handle('message', 'fail', { module, export: 'fail' })
  two.handle('message', 'hang', { module, export: 'hang', timeout: 50 })
  const reported: string[] = []
  two.on('handler-failed', ({ name }) => reported.push(name))
  assert.deepEqual(await causeOf(one.request('two', 'hang', '', PATIENT)), ['threw', 'ERR_HANDLER_TIMEOUT'])
  assert.deepEqual(await causeOf(one.request('two', 'fail', '', PATIENT)), ['threw', 'the handler is broken'])
  const failed = once(two, 'handler-failed')
  await one.publish('fail')
  const [{ kind, name, reason, error }] = await failed
  assert.deepEqual([kind, name, reason, error.message], ['message', 'fail', 'threw', 'the handler is broken'])
  assert.deepEqual(reported, ['hang', 'fail', 'fail'])
})

test('rejects running and queued requests when the handler is stopped', async (t) => {
  const [one, two] = await localPair(t)
  const handle = two.handle('message', 'hang', { module, export: 'hang', timeout: PATIENT.timeout })
  const causes = Promise.all([1, 2].map(() => causeOf(one.request('two', 'hang', '', PATIENT))))
  // This message reaches all handlers of the topic, after the two requests.
  const received = new Promise((resolve) => two.subscribe('hang', resolve))
  await one.publish('hang', '', { name: 'two' })
  await received
  await handle.stop()
  assert.deepEqual(await causes, Array(2).fill(['threw', 'ERR_HANDLER_CUT']))
})

test('refuses a queued request before its timeout, and rejects the others when it is stopped', async (t) => {
  const [one, two] = await localPair(t)
  const handle = two.handle('message', 'hang', { module, export: 'hang', timeout: PATIENT.timeout })
  const causes = Promise.all([1, 2].map(() => causeOf(one.request('two', 'hang', '', PATIENT))))
  await eventually('the requests have arrived', () =>
    two.links().some(({ direction, pending }) => direction === 'inbound' && pending === 2),
  )
  // On a busy machine, the refusal can arrive after the timeout.
  await eventually('a refusal', async () => {
    const error = await one.request('two', 'hang', '', { timeout: 500 }).catch((error) => error)
    return error.reason === 'full' && !error.mayHaveRun
  })
  await handle.stop()
  assert.deepEqual(await causes, Array(2).fill(['threw', 'ERR_HANDLER_CUT']))
})

test('drains queued messages in order, and skips a request whose caller has given up', async (t) => {
  const [one, two] = await localPair(t)
  const file = join(folderOf(t), 'lines')
  const gate = `${file}.open`
  two.handle('message', 'append', { module, export: 'append', timeout: PATIENT.timeout })
  two.subscribe('sync', () => undefined)
  const line = (text: string) => JSON.stringify([file, gate, text])
  const controller = new AbortController()
  await one.publish('append', line('first'))
  const abandoned = one.request('two', 'append', line('abandoned'), { ...PATIENT, signal: controller.signal })
  await one.publish('append', line('second'))
  await eventually('the request has arrived', () => two.links().some(({ pending }) => pending === 1))
  controller.abort()
  await assert.rejects(abandoned, { name: 'AbortError' })
  // The cancellation travels before this request.
  await one.request('two', 'sync', '', PATIENT)
  const drained = two.drain({ deadline: PATIENT.timeout, until: () => writeFileSync(gate, '') })
  assert.equal((await drained).how, 'done')
  assert.equal(readFileSync(file, 'utf8'), 'first\nsecond\n')
})

test('queues the messages of several senders without dropping any', async (t) => {
  const [one, two] = await localPair(t)
  const reasons = new Set<string>()
  let received = 0
  two.on('handler-failed', ({ reason }) => reasons.add(reason))
  two.handle('message', 'hang', { module, export: 'hang', timeout: PATIENT.timeout })
  two.subscribe('hang', () => received++)
  for (let i = 0; i < 600; i++)
    for (const sender of [one, two]) await sender.publish('hang', '', { name: 'two' })
  await eventually('all messages', () => received === 1_200)
  assert.deepEqual([...reasons], [])
})

test('takes jobs, and says that it cannot stream', async (t) => {
  const [one, two] = await localPair(t)
  two.handle('message', 'stream', { module, export: 'stream' })
  const call = (kind: number) => one.requestAny('stream', Uint8Array.of(kind), { ...PATIENT, stream: true })
  await Promise.all(
    [0, 1, 2, 3, 5, 8].map((kind) => assert.rejects(call(kind), /To return a stream, use subscribe/)),
  )
  assert.equal((await (await call(4)).next()).value.text(), 'data')
  assert.deepEqual((await (await call(6)).next()).value.json(), { _readableState: 1 })
  for (const kind of [7, 9, 10, 13]) await assert.rejects(call(kind), /the handler threw(?!.*subscribe)/)
})

test('says that it cannot stream if an asynchronous handler returns an iterable', async (t) => {
  const [one, two] = await localPair(t)
  two.handle('message', 'stream', { module, export: 'streamLater' })
  const call = (kind: number) =>
    one.request('two', 'stream', Uint8Array.of(kind), { ...PATIENT, stream: true })
  for (const kind of [0, 1, 2, 3, 5])
    await assert.rejects(call(kind), (error: Error) => {
      assert.match(error.message, /can only return data. To return a stream, use subscribe/)
      return Object(error.cause).code === 'ERR_INVALID_ARGUMENT'
    })
  assert.equal((await (await call(4)).next()).value.text(), 'data')
})

test('explains a response that cannot leave its thread, also without stream: true', async (t) => {
  const [one, two] = await localPair(t)
  two.handle('message', 'stream', { module, export: 'stream' })
  for (const kind of [0, 8])
    await assert.rejects(one.request('two', 'stream', Uint8Array.of(kind), PATIENT), /can only return data/)
})

test('passes on a DOMException that a handler throws', async (t) => {
  const [one, two] = await localPair(t)
  two.handle('message', 'stream', { module, export: 'stream' })
  for (const [kind, message] of [
    [11, /the query took too long/],
    [12, /generate.* could not be cloned/s],
  ] as const)
    await assert.rejects(one.request('two', 'stream', Uint8Array.of(kind), PATIENT), (error: Error) => {
      assert.match(error.message, message)
      assert.notEqual(Object(error.cause).code, 'ERR_INVALID_ARGUMENT')
      return true
    })
})

const COUNTER =
  '((calls) => (message) => ({ calls: ++calls, message: process.getBuiltinModule(`node:util`).inspect(message) }))(0)'
for (const [file, code] of [
  ['module.mjs', `export default ${COUNTER}`],
  ['awaiting.mjs', `export default await ${COUNTER}`],
  ['common.cjs', `module.exports = ${COUNTER}`],
])
  test(`calls the same function of ${file} with the same message if the caller wants a stream`, async (t) => {
    const [one, two] = await localPair(t)
    const path = join(folderOf(t), file)
    writeFileSync(path, code)
    two.handle('message', 'count', { module: path })
    const options = { ...PATIENT, headers: { name: '"민준" `\\ \u2028' } }
    const { message } = (await one.request('two', 'count', '안녕', options)).json<{ message: string }>()
    const parts = await one.request('two', 'count', '안녕', { ...options, stream: true })
    assert.deepEqual((await parts.next()).value.json(), { calls: 2, message })
  })

test('names a missing export if the caller wants a stream', async (t) => {
  const [one, two] = await localPair(t)
  const path = join(folderOf(t), 'common.cjs')
  writeFileSync(path, 'module.exports = () => "the default"')
  two.handle('message', 'missing', { module: path, export: 'missing' })
  await assert.rejects(
    one.request('two', 'missing', '', { ...PATIENT, stream: true }),
    /has no function missing/,
  )
})

test('rejects an invalid topic and a second handler of a topic', async (t) => {
  const [one] = await localPair(t)
  assert.throws(() => one.handle('message', '', { module }), InvalidArgument)
  one.handle('message', 'topic', { module })
  assert.throws(() => one.handle('message', 'topic', { module }), InvalidArgument)
})

test('an iterable also fails without the file that calls the handler, as in a bundle', async (t) => {
  const folder = folderOf(t)
  const filter = (path: string) => !path.includes('call-handler')
  for (const path of ['lib', 'package.json'])
    cpSync(join(checkout, path), join(folder, path), { recursive: true, filter })
  symlinkSync(join(checkout, 'node_modules'), join(folder, 'node_modules'))
  const { Cluster } = await import(pathToFileURL(join(folder, 'lib/index.js')).href)
  const one = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => one.shutdown())
  one.handle('message', 'stream', { module, export: 'stream' })
  const call = (kind: number) =>
    one.request('one', 'stream', Uint8Array.of(kind), { ...PATIENT, stream: true })
  // Node.js 20 has a message of its own for a web stream.
  await assert.rejects(call(3), { reason: 'threw', message: /can only return data|needs transfer/ })
  for (const kind of [0, 1, 2, 8])
    await assert.rejects(call(kind), { reason: 'threw', message: /can only return data/ })
  assert.equal((await (await call(4)).next()).value.text(), 'data')
})

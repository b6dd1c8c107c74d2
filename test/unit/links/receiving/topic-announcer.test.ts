/** What a receiver tells publishers about its topics, and how long `ready` waits for them. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { InvalidArgument } from '../../../../src/errors/errors.ts'
import type { LinkEnvironment } from '../../../../src/links/context.ts'
import { MiB, never } from '../scene.ts'
import { accepted, hello, Script, watch } from '../scripted.ts'

const WATCH = [hello(), 'watch']

async function watched(environment?: Partial<LinkEnvironment>) {
  const scene = await accepted(environment)
  await scene.link.send('watch')
  scene.link.take()
  return scene
}

test('merges the changes of a turn, and answers each check once', async () => {
  const { a, link, run } = await watched()
  const first = a.record('t')
  a.record('t').close()
  a.record('brief').close()
  a.record('u')
  await link.send('watch #9')
  assert.equal(link.take(), 'subscribe t, subscribe u, checked #9')
  assert.equal(link.count('topics'), 2)
  assert.equal(a.timers.size, 1)
  first.close()
  await run()
  assert.equal(link.take(), 'unsubscribe t')
  assert.equal(link.count('topics'), 2)
  a.record('t')
  first.close()
  await link.send('message t =x')
  assert.equal(link.take(), 'subscribe t')
  assert.deepEqual(a.log, ['x'])
})

test('says whether the process of a share takes the requests of a topic', async () => {
  const { a, link, run } = await watched({ isShared: true })
  const iterator = a.links.receiver.messages('t')
  await run()
  assert.equal(link.take(), 'subscribe t #1')
  const handler = a.record('t')
  await run()
  assert.equal(link.take(), 'subscribe t')
  handler.close()
  await run()
  a.subscribe('t', never, { subject: 's' }).close()
  await run()
  assert.equal(link.take(), 'subscribe t #1')
  void iterator.return()
  const next = a.record('t')
  await run()
  assert.equal(link.take(), 'subscribe t')
  const last = a.subscribe('t', never, { prefix: '' })
  next.close()
  last.close()
  await run()
  assert.equal(link.take(), 'unsubscribe t')
})

test('tells only a publisher that has not confirmed, and says whether it can see all topics', async () => {
  const { a, link, run, timeOf, dial } = await watched()
  const prompt = await dial('c', 8, WATCH)
  link.isPaused = true
  const first = a.record('t')
  assert.equal(await timeOf(first.ready), 1_000)
  assert.equal(link.take(), 'subscribe t, overdue #1')
  assert.equal(prompt.take(), 'subscribe t')
  a.record('brief').close()
  await run()
  assert.equal(link.take(), 'overdue')
  first.close()
  await run()
  assert.equal(link.take(), 'unsubscribe t')
  await link.resume()
  await link.close()
  const next = await dial('b', 7, WATCH)
  next.isPaused = true
  assert.equal(next.take(), '')
  assert.equal(await timeOf(a.record('u').ready), 1_000)
})

test('reports a skipped topic only if its sender had not read an overdue frame', async () => {
  const { a, link, timeOf } = await watched()
  link.isPaused = true
  const { ready } = a.record('t')
  await link.send('skipped t')
  await timeOf(ready)
  await link.send('skipped t #1')
  assert.deepEqual(a.log, [])
  await link.send('skipped t')
  assert.deepEqual(a.log, ['lost'])
})

test('ends the wait when the link closes, and tells the next links until one confirms', async () => {
  const { a, link, run, dial } = await watched()
  link.isPaused = true
  const ready = watch(a.record('t').ready)
  await run()
  await link.close()
  assert.equal(ready.state, 'resolved')
  for (const [isPaused, expected] of [
    [true, 'overdue'],
    [false, 'overdue'],
    [true, ''],
    [true, ''],
  ] as const) {
    const next = await dial()
    next.isPaused = isPaused
    await next.send('watch')
    assert.deepEqual(next.take('overdue'), expected)
    await next.close()
  }
})

test('tells the next link of a subscription before the first confirmation', async () => {
  const { a, link, run, dial } = await accepted()
  link.isPaused = true
  await link.send('watch')
  a.record('t')
  await run()
  await link.close()
  assert.equal((await dial('b', 7, WATCH)).take(), 'subscribe t, overdue')
})

test('tells the next link of a subscription in the turn in which the link ends', async () => {
  const { a, dial } = await watched()
  a.record('t')
  a.links.receive({ type: 'link-closed', stream: 0 })
  assert.equal((await dial('b', 7, WATCH)).take(), 'subscribe t, overdue')
})

test('waits for the senders that gossip expects, and only once for one that does not come', async () => {
  const { a, run, timeOf, dial } = new Script()
  const expect = (...senders: number[]) =>
    a.links.receive({ type: 'link-processes', processes: [1], senders })
  expect(7)
  const ready = watch(a.record('t').ready)
  await run(100)
  assert.equal(ready.state, 'pending')
  assert.equal((await dial('b', 7, WATCH)).take(), 'subscribe t')
  assert.equal(ready.state, 'resolved')
  expect(8)
  assert.deepEqual([await timeOf(a.record('t').ready), await timeOf(a.record('t').ready)], [1_000, 0])
  for (let i = 0; i < 2; i++) {
    const late = await dial('c', 8)
    late.isPaused = true
    await late.send('watch')
    assert.equal(late.take(), 'subscribe t, overdue')
    expect(8)
    assert.equal(await timeOf(a.record('t').ready), 0)
  }
})

test('tells the senders that are expected only after its first subscription', async () => {
  const { a, timeOf, dial } = new Script()
  a.record('t')
  a.links.receive({ type: 'link-processes', processes: [1], senders: [7] })
  assert.equal(await timeOf(a.record('t').ready), 0)
  assert.equal((await dial('b', 7, WATCH)).take(), 'subscribe t, overdue')
})

test('ends the waits, the iterators and the listeners of signals at its shutdown', async () => {
  const { a, run, timeOf } = new Script()
  const { signal } = new AbortController()
  a.links.receive({ type: 'link-processes', processes: [1], senders: [7] })
  a.subscribe('t', never, { signal }).close()
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  const { ready } = a.subscribe('t', never, { signal })
  await run()
  const iterator = a.links.receiver.messages('u')
  await a.links.close(new Error())
  assert.equal(await timeOf(ready), 0)
  assert.equal(await timeOf(iterator.ready), 0)
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  assert.equal((await iterator.next()).done, true)
})

test('closes a subscription by its signal, also one that has aborted before', async () => {
  const { a, link, run } = await watched()
  const controller = new AbortController()
  const { signal } = controller
  a.subscribe('t', never, { signal })
  await run()
  controller.abort()
  a.subscribe('u', never, { signal })
  a.links.receiver.messages('v', { signal })
  await run()
  assert.equal(link.take(), 'subscribe t, unsubscribe t')
})

test('rejects invalid arguments of a subscription', () => {
  const { a } = new Script()
  for (const [topic, options] of [
    ['', {}],
    ['t', { signal: 1 }],
    ['t', { unknown: 1 }],
  ] as [string, object][]) {
    assert.throws(() => a.subscribe(topic, never, options), InvalidArgument)
    assert.throws(() => a.links.receiver.messages(topic, options), InvalidArgument)
  }
  assert.throws(() => a.subscribe('t', 1 as never), InvalidArgument)
  assert.equal(a.links.receiver.hasSubscriptions, false)
  a.record('t')
  assert.equal(a.links.receiver.hasSubscriptions, true)
})

test('closes a link that confirms a version from the future', async () => {
  const { a, link } = await watched()
  await link.send(`confirm #${link.numbersOf('topics')[0] + 1}`)
  assert.equal(link.isClosed, true)
  assert.equal(a.stats['links.violations'], 1)
})

test('delivers by subject and prefix while subscriptions end, and reports their running calls', async () => {
  const { a, link, hold } = await accepted()
  const filters = [
    { subject: 'ab' },
    { subject: 'ab' },
    { prefix: 'a' },
    { prefix: 'b' },
    { prefix: 'ab' },
    { prefix: 'abc' },
  ]
  const all = filters.map((filter, index) =>
    a.subscribe(
      't',
      () => {
        a.log.push(String(index))
        return never()
      },
      filter,
    ),
  )
  const reached = async () => {
    await link.send('headers ab ={}', 'message t', 'message t')
    return a.log.splice(0).join('')
  }
  await link.send('headers b ={}', 'message t')
  hold('u', { subject: 's' })
  await link.send('headers s ={}', 'message u')
  a.links.receiver.inbox.cut()
  assert.deepEqual(a.log.splice(0), ['3'])
  assert.equal(a.failures.length, 2)
  for (const [closed, expected] of [
    [3, '0124'],
    [0, '124'],
    [2, '14'],
    [1, '4'],
    [4, ''],
  ] as const) {
    all[closed].close()
    assert.deepEqual(await reached(), expected)
  }
})

test('is ready without a turn if nobody watches', async () => {
  const { a } = await accepted()
  const ready = watch(a.record('t').ready)
  await Promise.resolve()
  assert.equal(ready.state, 'resolved')
})

test('makes the frames of its topics only as the window allows', async () => {
  const { a, link, run, timeOf } = await watched()
  a.subscribe('fill', () => Buffer.alloc(MiB - 100))
  await run()
  await link.confirm()
  link.isPaused = true
  await link.send('request fill #1')
  link.take()
  const [, { close, ready }] = ['t', 'u'].map((topic) => a.record(topic))
  await timeOf(ready)
  await link.send('skipped t')
  await link.confirm(link.unconfirmed - MiB + 1)
  assert.equal(link.take(), 'subscribe t')
  assert.deepEqual(a.log, ['lost'])
  close()
  await link.confirm()
  assert.equal(link.take(), 'overdue')
})

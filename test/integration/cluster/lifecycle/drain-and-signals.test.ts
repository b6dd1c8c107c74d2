/** `drain`, `handleSignals` and `waitFor`. */

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { getEventListeners, once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Cluster,
  ClusterClosed,
  ClusterLeft,
  type ClusterOptions,
  handleSignals,
  InvalidArgument,
  type QueryEvent,
} from 'folkmoot'
import { HttpListener } from '../../../../src/agent/process/http-server.ts'
import { addressOf, folderOf } from '../../../support/local.ts'
import { until } from '../../../support/malformed-input.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freePort } from '../../../support/networks/addresses.ts'
import { onWindows } from '../../../support/platform.ts'

async function pair(t: TestContext, options: ClusterOptions = {}): Promise<[Cluster, Cluster]> {
  const [one, two] = [
    await tolerantMember(t, { nodeName: 'one' }),
    await tolerantMember(t, { nodeName: 'two', ...options }),
  ]
  await two.join([addressOf(one)])
  await one.waitFor({ name: 'two' }, 1)
  return [one, two]
}

test('publishes a tag in drain() before the member leaves', async (t) => {
  const folder = folderOf(t)
  const tagsFile = join(folder, 'tags')
  const [one, two] = await pair(t, { tags: { role: 'web' }, tagsFile })
  await two.setTags({ role: 'web', zone: 'b' })
  let finish: () => void = () => undefined
  const drained = two.drain({ until: new Promise<void>((resolve) => (finish = resolve)), deadline: 60_000 })
  const [seen] = await one.waitFor({ tags: { draining: 'true' } }, 1)
  assert.deepEqual([seen.name, { ...seen.tags }], ['two', { role: 'web', zone: 'b', draining: 'true' }])
  assert.equal(one.member('two')?.status, 'alive', 'it is still here')
  finish()
  const { told, ...rest } = await drained
  assert.deepEqual(rest, { how: 'done', error: undefined, isPublished: true })
  assert.equal(told, 1)
  await until(() => one.member('two')?.status === 'left', 'it has left')
  assert.deepEqual(await two.drain(), await drained, 'once is enough')
  assert.ok(!existsSync(tagsFile) || !readFileSync(tagsFile, 'utf8').includes('draining'))
  await assert.rejects(two.setTags({}), ClusterLeft)
})

test('leaves at the deadline of drain(), or after a failure', async (t) => {
  const [one, late] = await pair(t)
  const { how } = await late.drain({ until: new Promise(() => undefined), deadline: 50 })
  assert.equal(how, 'deadline')
  await until(() => one.member('two')?.status === 'left', 'it has left')
  const failing = await tolerantMember(t, { nodeName: 'failing' })
  const broken = new Error('broken')
  const failed = await failing.drain({
    until: () => {
      throw broken
    },
  })
  assert.deepEqual([failed.how, failed.error], ['failed', broken])
  assert.equal(failing.state, 'left')
  const idle = await tolerantMember(t, { nodeName: 'idle', tags: { full: 'x'.repeat(495) } })
  for (const deadline of [-1, Number.NaN, JSON.parse('"50"')]) {
    await assert.rejects(idle.drain({ deadline }), InvalidArgument)
  }
  assert.equal(idle.state, 'alive')
  const { how: done, isPublished } = await idle.drain()
  assert.deepEqual([done, isPublished], ['done', false], 'there was no room for the tag')
  await idle.shutdown()
  const closed = await tolerantMember(t, { nodeName: 'closed' })
  await closed.shutdown()
  await assert.rejects(closed.drain(), ClusterClosed)
})

test('leaves although the tag of drain() was not spread in time', async (t) => {
  const [one, two] = await pair(t, { gossipInterval: 400, broadcastTimeout: 401, retransmitMult: 10 })
  const { how, isPublished } = await two.drain()
  assert.deepEqual([how, isPublished], ['done', false])
  await until(() => one.member('two')?.status === 'left', 'it has left')
})

test('waits in drain() until every member has acknowledged the tag', async (t) => {
  const [one, two] = await pair(t)
  const third = await tolerantMember(t, { nodeName: 'three' })
  await third.join([addressOf(one)])
  await two.waitFor({ name: 'three' }, 1)
  let seen: unknown[] = []
  await two.drain({
    until: () => {
      seen = [one, third].map((peer) => peer.member('two')?.tags.draining)
    },
  })
  assert.deepEqual(seen, ['true', 'true'])
})

test('waits for acknowledgements of the drain tag for one second of a short deadline', async (t) => {
  const [one, two] = await pair(t, { restartGrace: 60_000 })
  // A peer that is still listed, but receives nothing: its actors have ended, and it may restart.
  await one.shutdown()
  const begunAt = performance.now()
  let after = 0
  const drained = two.drain({
    until: () => {
      after = performance.now() - begunAt
      return new Promise(() => undefined)
    },
    deadline: 1_500,
  })
  await until(() => two.state !== 'alive', 'it leaves')
  const leftAfter = performance.now() - begunAt
  assert.equal((await drained).how, 'deadline')
  assert.ok(after >= 900 && after < leftAfter, `until began after ${after} ms`)
  assert.ok(leftAfter >= 1_490, `the deadline was ${leftAfter} ms`)
})

test('counts members as ready that are alive and neither drain nor stall', async (t) => {
  const [one, two] = await pair(t)
  const names = (cluster: Cluster, ready: boolean) => cluster.members({ ready }).map(({ name }) => name)
  const three = await tolerantMember(t, { nodeName: 'three', tags: { full: 'x'.repeat(495) } })
  const four = await tolerantMember(t, { nodeName: 'four', tags: { 'host-stalled': 'true' } })
  for (const member of [three, four]) await member.join([addressOf(one)])
  assert.deepEqual(
    (await one.waitFor({ ready: true }, 3)).map(({ name }) => name),
    ['one', 'three', 'two'],
  )
  let finish: () => void = () => undefined
  const drained = two.drain({ until: new Promise<void>((resolve) => (finish = resolve)) })
  assert.deepEqual(await one.waitFor({ ready: false, name: 'two' }, 1), [one.member('two')])
  assert.deepEqual(
    [names(one, true), names(one, false)],
    [
      ['one', 'three'],
      ['four', 'two'],
    ],
  )
  finish()
  await drained
  const unfinished = assert.rejects(
    three.drain({ until: new Promise(() => undefined), deadline: 60_000 }),
    ClusterClosed,
  )
  assert.deepEqual(names(three, true), ['one'], 'it drains, although there is no room for the tag')
  await three.shutdown()
  await unfinished
  await assert.rejects(one.waitFor(JSON.parse('{"ready":"yes"}'), 1), InvalidArgument)
})

test('answers readiness over HTTP with 503 once a drain begins', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'web' })
  const port = await freePort('127.0.0.1')
  const listener = await HttpListener.start({ host: '127.0.0.1', port }, cluster, () => cluster.metrics(), 1)
  t.after(() => listener.close())
  const status = async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).status
  assert.equal(await status(), 200)
  let finish: () => void = () => undefined
  const drained = cluster.drain({ until: new Promise<void>((resolve) => (finish = resolve)) })
  assert.equal(await status(), 503)
  assert.equal(cluster.state, 'alive')
  finish()
  await drained
  assert.equal(await status(), 503)
})

const answered = async (asker: Cluster) => {
  const { how, answers } = await asker.query('work', '', { nodes: ['two'], timeout: 20_000 }).finished
  return [how, ...answers.map(({ payload }) => Buffer.from(payload).toString())]
}

for (const [what, listen] of [
  [
    'an async listener',
    async (query: QueryEvent) => {
      await sleep(1_000)
      await query.respond('done')
    },
  ],
  [
    'a listener that answers later',
    (query: QueryEvent) => void setTimeout(() => query.respond('done'), 1_000),
  ],
] as const) {
  test(`waits in drain() for the response of ${what}`, async (t) => {
    const [one, two] = await pair(t)
    const received = once(two, 'query')
    two.on('query', listen)
    const answer = answered(one)
    await received
    const { how } = await two.drain()
    await two.shutdown()
    assert.deepEqual([how, await answer], ['done', ['answered', 'done']])
  })
}

test('keeps queries open after leave() until the process has ended', async (t) => {
  const [one, two] = await pair(t)
  let left = false
  two.on('query', async (query) => {
    while (!left) await sleep(20)
    // The sender of the query knows for a while that the member has left.
    await sleep(700)
    await query.respond('done')
  })
  const received = once(two, 'query')
  const answer = answered(one)
  await received
  await two.leave()
  await until(() => one.member('two')?.status === 'left', 'it has left')
  left = true
  assert.deepEqual(await answer, ['answered', 'done'])
  const [three, four] = await pair(t)
  const asked = once(four, 'query')
  const silent = answered(three)
  await asked
  await four.leave()
  await four.shutdown()
  assert.deepEqual(await silent, ['gone'], 'long before the deadline')
})

const HANDLERS = new URL('../../../support/programs/handlers.js', import.meta.url)

test('lets a server accept the connections that wait before it calls until', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'one' })
  const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${Object(server.address()).port}`
  const statuses = Array.from({ length: 100 }, async () => {
    const [response] = await once(get(url, { agent: false }), 'response')
    return response.resume().statusCode
  })
  const drained = cluster.drain({ until: () => new Promise((resolve) => server.close(resolve)) })
  assert.deepEqual(new Set(await Promise.all(statuses)), new Set([200]))
  assert.equal((await drained).how, 'done')
})

test('waits in drain() for the handlers of handle()', async (t) => {
  const folder = folderOf(t)
  const file = join(folder, 'done')
  const failures: string[] = []
  const busy = async (name: string) => {
    const cluster = await tolerantMember(t, { nodeName: name })
    cluster.on('handler-failed', ({ kind, name: what, reason }) =>
      failures.push(`${name} ${kind} ${what} ${reason}`),
    )
    cluster.handle('user-event', 'job', { module: HANDLERS, export: 'record' })
    cluster.handle('user-event', 'endless', { module: HANDLERS, export: 'sleep' })
    return cluster
  }
  const patient = await busy('patient')
  for (let i = 0; i < 5; i++) await patient.userEvent('job', file)
  assert.equal((await patient.drain()).how, 'done')
  assert.equal(readFileSync(file, 'utf8'), 'done\n'.repeat(5))
  await patient.shutdown()
  assert.deepEqual(failures, [])

  const hurried = await busy('hurried')
  hurried.on('query', () => new Promise(() => undefined))
  hurried.query('ask', '', { timeout: 60_000 })
  for (let i = 0; i < 2; i++) await hurried.userEvent('endless')
  assert.equal((await hurried.drain({ deadline: 400 })).how, 'deadline')
  const cut = ['hurried query ask cut', 'hurried user-event endless cut', 'hurried user-event endless cut']
  assert.deepEqual(failures.splice(0).sort(), cut)
  await hurried.shutdown()
  assert.deepEqual(failures, [], 'once is enough')

  const leaving = await busy('leaving')
  const accepted = once(leaving, 'user-event')
  await leaving.userEvent('endless')
  await accepted
  await leaving.leave()
  await leaving.shutdown()
  assert.deepEqual(failures, ['leaving user-event endless cut'], 'a leave has no deadline, but says so too')
})

test('resolves waitFor() by filter or function, and rejects it by signal', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one', tags: { role: 'web' } })
  const [only] = await one.waitFor({ tags: { role: 'web' } }, 1)
  assert.equal(only.name, 'one')
  const three = one.waitFor({}, 3)
  const byName = one.waitFor(({ name, status }) => name === 'three' && status === 'alive', 1)
  const controller = new AbortController()
  const never = one.waitFor({}, 100, { signal: controller.signal })
  const gone = one.waitFor({ status: 'left' }, 1)
  const atTheEnd = one.waitFor({ name: 'nobody' }, 1)
  let asked = 0
  const throwsLater = one.waitFor(() => {
    asked += 1
    if (asked > 1) throw new Error('the host threw later')
    return false
  }, 1)
  const thrown = assert.rejects(throwsLater, /the host threw later/)
  const two = await tolerantMember(t, { nodeName: 'two' })
  const other = await tolerantMember(t, { nodeName: 'three' })
  for (const member of [two, other]) await member.join([addressOf(one)])
  assert.deepEqual(
    (await three).map(({ name }) => name),
    ['one', 'three', 'two'],
  )
  assert.equal((await byName)[0].name, 'three')
  await thrown
  await two.leave()
  assert.equal((await gone)[0].name, 'two')
  const late = one.waitFor({}, 3)
  await assert.rejects(
    Promise.race([
      late,
      new Promise((_, reject) => setTimeout(() => reject(new Error('two is not alive')), 200)),
    ]),
    /two is not alive/,
  )
  controller.abort(new Error('enough'))
  await assert.rejects(never, /enough/)
  await assert.rejects(one.waitFor({}, 1, { signal: controller.signal }), /enough/)
  await assert.rejects(
    one.waitFor(() => {
      throw new Error('the host threw')
    }, 1),
    /the host threw/,
  )
  for (const selector of ['null', '"two"']) {
    await assert.rejects(one.waitFor(JSON.parse(selector), 1), InvalidArgument)
  }
  for (const count of [0, 1.5, Number.NaN]) await assert.rejects(one.waitFor({}, count), InvalidArgument)
  await one.shutdown()
  await assert.rejects(atTheEnd, ClusterClosed)
  await assert.rejects(late, ClusterClosed)
  await assert.rejects(one.waitFor({}, 3), ClusterClosed, 'nothing will change any more')
})

test('allows 1,024 calls of waitFor() at a time, and removes their listeners', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const { signal } = new AbortController()
  for (let i = 0; i < 1_100; i++) await one.waitFor({}, 1, { signal })
  assert.equal(getEventListeners(signal, 'abort').length, 0)
  const waiting = Array.from({ length: 1_024 }, () => assert.rejects(one.waitFor({}, 2), ClusterClosed))
  await assert.rejects(one.waitFor({}, 2), /1024 calls are already waiting/)
  await one.shutdown()
  await Promise.all(waiting)
})

for (const [how, signal] of [
  ['leave', 'SIGTERM'],
  ['300', 'SIGINT'],
] as const) {
  test(`${how === 'leave' ? 'leaves' : 'drains and leaves'} on ${signal} with handleSignals()`, {
    skip: onWindows('POSIX signals'),
  }, async (t) => {
    const seed = await tolerantMember(t, { nodeName: 'seed' })
    const { child, output } = await signalled(t, seed, how)
    child.kill(signal)
    if (how !== 'leave') await seed.waitFor({ name: 'signalled', tags: { draining: 'true' } }, 1)
    const [code] = await once(child, 'exit')
    assert.equal(code, 0, output())
    assert.match(output(), /ended\n$/)
    await until(() => seed.member('signalled')?.status === 'left', 'it has left')
  })
}

test('ends the process at a second Ctrl-C', {
  skip: onWindows('POSIX signals'),
}, async (t) => {
  const seed = await tolerantMember(t, { nodeName: 'seed' })
  const { child } = await signalled(t, seed, '60000')
  child.kill('SIGINT')
  await seed.waitFor({ name: 'signalled', tags: { draining: 'true' } }, 1)
  // A signal that comes sooner is a copy of the first.
  await sleep(600)
  child.kill('SIGINT')
  const [code, signal] = await once(child, 'exit')
  assert.deepEqual([code, signal], [null, 'SIGINT'])
})

test('removes the handlers of handleSignals() on request', async (t) => {
  const before = process.listenerCount('SIGWINCH')
  let ended = 0
  const failing = {
    drain: () => Promise.reject(new Error('no drain')),
    leave: () => Promise.reject(new Error('no leave')),
    shutdown: async () => undefined,
  }
  const options = { signals: ['SIGWINCH' as const], drain: {}, ended: () => (ended += 1) }
  handleSignals(failing, options)()
  assert.equal(process.listenerCount('SIGWINCH'), before)
  const remove = handleSignals(failing, options)
  t.after(remove)
  process.emit('SIGWINCH', 'SIGWINCH')
  await until(() => ended === 1, 'it is over all the same')
  assert.equal(process.listenerCount('SIGWINCH'), before)
})

async function signalled(t: TestContext, seed: Cluster, how: string) {
  const script = join(import.meta.dirname, '..', '..', '..', 'support', 'programs', 'signalled.js')
  const child = spawn(process.execPath, [script, addressOf(seed), how], { stdio: ['ignore', 'pipe', 'pipe'] })
  t.after(() => child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  await until(() => output.includes('ready'), 'it is ready')
  await seed.waitFor({ name: 'signalled' }, 1)
  return { child, output: () => output }
}

/**
 * Neither a peer nor a promise without a handler ends the process. The test runner fails a test at
 * each unhandled rejection and each uncaught exception, so these tests need no checks for them.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import {
  type Cluster,
  ClusterClosed,
  type ClusterOptions,
  EventTooLarge,
  type HandlerFailed,
  InvalidPayload,
  typed,
} from 'folkmoot'
import { z } from 'zod'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import { textOf } from '../../../support/text.ts'

/** Options of a query whose deadline does not pass during a test, even on a busy machine. */
const NO_DEADLINE = { timeout: 120_000 }

async function lone(t: TestContext, options: ClusterOptions = {}, logs: 'logs' | 'silent' = 'logs') {
  const log: string[] = []
  const keep = (message: string) => log.push(message)
  const logger = { debug: () => undefined, info: () => undefined, warn: keep, error: keep }
  const cluster = await startMember(t, { nodeName: 'lone', ...(logs === 'logs' && { logger }), ...options })
  /** The first log line that contains all of these. */
  const logged = (...parts: string[]) =>
    eventually(
      () => `a line with ${parts} in ${log.join('\n')}`,
      () => log.find((line) => parts.every((part) => line.includes(part))),
      { every: 10 },
    )
  return { cluster, log, logged }
}

async function failures(cluster: Cluster, count: number): Promise<HandlerFailed[]> {
  const failed: HandlerFailed[] = []
  cluster.on('handler-failed', (failure) => failed.push(failure))
  await eventually(`${count} failures`, () => failed.length >= count, { every: 10 })
  return failed
}

test('logs responses that are late, too long or repeated', async (t) => {
  const { cluster, log, logged } = await lone(t)
  cluster.on('query', (query) => {
    if (query.name === 'long') query.respond('x'.repeat(2_000))
    if (query.name === 'twice') for (const answer of ['one', 'two']) query.respond(answer)
    if (query.name === 'late') {
      while (Date.now() <= query.deadline + 20) {
        // A busy main thread.
      }
      query.respond('late')
    }
  })
  for (const [name, reason] of [
    ['long', 'exceeds the limit'],
    ['twice', 'already sent'],
    ['late', 'deadline'],
  ]) {
    cluster.query(name, '', name === 'late' ? { timeout: 300 } : NO_DEADLINE)
    await logged(name, 'lone', reason)
  }
  assert.equal(log.filter((line) => line.startsWith('query ')).length, 3, log.join('\n'))
})

test('rejects respond() for a caller that awaits it, without a report', async (t) => {
  const { cluster, log, logged } = await lone(t)
  cluster.on('handler-failed', ({ reason }) => assert.fail(reason))
  let caught: unknown
  cluster.on('query', async (query) => {
    caught = await query.respond('x'.repeat(2_000)).catch((error: unknown) => error)
    await query.respond('x'.repeat(2_000))
  })
  cluster.query('long', '', NO_DEADLINE)
  await logged('long', 'lone')
  const lines = () => log.filter((line) => line.includes('query "long"')).length
  await eventually('it was rejected', () => caught instanceof Error && lines() === 2, { every: 10 })
})

test('reports a query listener that throws as handler-failed', async (t) => {
  const { cluster } = await lone(t)
  const broken = new Error('the database is away')
  cluster.on('query', () => {
    throw broken
  })
  cluster.on('query', async () => {
    throw broken
  })
  const seen = failures(cluster, 2)
  cluster.query('rows', '', NO_DEADLINE)
  for (const { lamportTime, ...failure } of await seen) {
    assert.deepEqual(failure, {
      type: 'handler-failed',
      kind: 'query',
      name: 'rows',
      reason: 'threw',
      error: broken,
    })
    assert.ok(lamportTime)
  }
})

test('reports a user event listener that throws as handler-failed', async (t) => {
  const { cluster } = await lone(t)
  cluster.on('user-event', ({ payload }) => {
    JSON.parse(textOf(payload))
  })
  const seen = failures(cluster, 1)
  await cluster.userEvent('config', '{ no json')
  const [{ kind, name, error }] = await seen
  assert.deepEqual([kind, name], ['user-event', 'config'])
  assert.ok(error instanceof SyntaxError)
})

test('logs a failed listener when handler-failed has no listener', async (t) => {
  const { cluster, logged } = await lone(t)
  cluster.on('query', () => {
    throw new Error('at once')
  })
  cluster.on('user-event', async () => {
    throw new Error('later')
  })
  cluster.on('member-update', async () => {
    throw new Error('no member')
  })
  cluster.query('rows', '', NO_DEADLINE)
  await cluster.userEvent('config')
  await cluster.setTags({ role: 'web' })
  await logged('query "rows"', 'at once')
  await logged('user-event "config"', 'later')
  await logged('member-update', 'no member')
})

test('emits a process warning when there is no logger', async (t) => {
  const { cluster } = await lone(t, {}, 'silent')
  cluster.on('query', () => {
    throw new Error('nobody hears this')
  })
  const warned = once(process, 'warning')
  cluster.query('rows', '', NO_DEADLINE)
  const [warning] = await warned
  assert.match(String(warning), /FolkmootWarning: a listener of query "rows" failed: nobody hears this/)
})

test('reports a typed handler that throws as handler-failed', async (t) => {
  const { cluster } = await lone(t)
  const pool = typed(cluster, {
    queries: {
      rows: { response: z.number() },
      load: { response: z.number() },
      text: { response: z.string() },
    },
  })
  pool.onQuery('rows', () => {
    throw new Error('the database is away')
  })
  pool.onQuery('load', () => JSON.parse('"much"'))
  pool.onQuery('text', () => 'x'.repeat(2_000))
  const seen = failures(cluster, 2)
  for (const name of ['rows', 'load', 'text'] as const) await pool.query(name, undefined, NO_DEADLINE)
  const failed = await seen
  assert.deepEqual(
    failed.map(({ kind, name, reason }) => [kind, name, reason]),
    [
      ['query', 'rows', 'threw'],
      ['query', 'load', 'unanswered'],
    ],
  )
  assert.ok(failed[1].error instanceof InvalidPayload)
})

test('logs the failure of a call that is not awaited', async (t) => {
  const { cluster, log, logged } = await lone(t)
  cluster.userEvent('large', 'x'.repeat(2_000))
  await logged('userEvent failed and was not awaited', 'limit')
  const pool = typed(cluster, { tags: z.object({ role: z.string() }), events: { load: z.number() } })
  pool.userEvent('load', JSON.parse('"much"'))
  await logged('userEvent failed', 'load')
  pool.setTags(JSON.parse('{}'))
  await logged('setTags failed', 'role')
  const lines = () => log.filter((line) => line.includes('was not awaited')).length
  const before = lines()
  await assert.rejects(cluster.userEvent('large', 'x'.repeat(2_000)), EventTooLarge)
  const [late] = await Promise.allSettled([cluster.userEvent('large', 'x'.repeat(2_000))])
  assert.equal(late.status, 'rejected')
  assert.equal(lines(), before, 'only whoever waits is told')
  // During a shutdown: calls of a signal handler, or of a timer that was not stopped.
  const shutdown = cluster.shutdown()
  cluster.userEvent('late')
  cluster.setTags({ role: 'web' })
  cluster.join(['127.0.0.1:1'])
  cluster.forceLeave('nobody')
  cluster.leave()
  cluster.drain()
  for (const call of ['userEvent', 'setTags', 'join', 'forceLeave', 'leave', 'drain'])
    await logged(`${call} failed`)
  await shutdown
  await assert.rejects(cluster.userEvent('late'), ClusterClosed)
})

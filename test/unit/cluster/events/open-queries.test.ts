/** Queries that the application may still answer: how long they are kept. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { QueryEvent } from '../../../../src/cluster/event-types.ts'
import { OpenQueries } from '../../../../src/cluster/events/open-queries.ts'
import {
  InvalidArgument,
  QueryAnswered,
  QueryExpired,
  ResponseTooLarge,
} from '../../../../src/errors/errors.ts'
import { withMethods } from '../../../../src/mail/payload.ts'

test('forgets a query that nobody has answered when its deadline has passed', async () => {
  let now = 0
  let wake: () => void = () => undefined
  const thread = {
    date: () => now,
    sleep: (milliseconds: number) =>
      new Promise<void>((resolve) => {
        wake = () => {
          now += milliseconds
          resolve()
        }
      }),
  }
  const queries = new OpenQueries(async () => undefined, undefined, {
    ...thread,
    showWarning: () => undefined,
  })
  const query: QueryEvent = withMethods({
    ...{ type: 'query', name: 'health', source: 'one', lamportTime: 1, deadline: 1_000 },
    payload: new Uint8Array(800),
    respond: async () => undefined,
  })
  queries.add(query)
  const [{ over }] = queries.list
  wake()
  // Nobody asks for the list meanwhile, which would forget the query too.
  await over
  assert.deepEqual(queries.list, [])
})

function scene(hasLogger = false) {
  const state = { now: 0, error: undefined as unknown }
  const warnings: string[] = []
  const sleeps: { wake(): void; signal: AbortSignal | undefined }[] = []
  const queries = new OpenQueries(
    async () => state.error === undefined || Promise.reject(state.error),
    hasLogger ? { warn: (text) => warnings.push(`log: ${text}`) } : undefined,
    {
      date: () => state.now,
      showWarning: (text) => warnings.push(text),
      sleep: (_ms, signal) => new Promise((wake) => sleeps.push({ wake, signal })),
    },
  )
  const add = (lamportTime = 1) => {
    const query = { name: 'q', source: 'one', lamportTime, deadline: 1_000 } as QueryEvent
    queries.add(query)
    return query
  }
  return { queries, state, warnings, sleeps, add }
}

for (const [error, open, shown] of [
  [undefined, 0, 0],
  [new QueryAnswered(), 0, 0],
  [new QueryExpired(), 0, 0],
  [new ResponseTooLarge(2, 1), 1, 1],
  [new InvalidArgument('x'), 1, 1],
  [null, 1, 0],
] as const)
  test(`has ${open} open queries and ${shown} warnings after a response ends with ${error?.name ?? error}`, async () => {
    const { queries, state, warnings, add } = scene()
    state.error = error
    assert.equal(queries.isLogged(error), false)
    assert.equal(await queries.respond(add(), 1, 'x').catch((thrown) => thrown), error)
    assert.deepEqual(
      [queries.list.length, warnings.length, queries.isLogged(error)],
      [open, shown, error instanceof Error],
    )
  })

test('logs every failed response if there is a logger', async () => {
  const { queries, state, warnings, add } = scene(true)
  for (state.error of [new Error('one'), 'two']) await queries.respond(add(), 1, 'x').catch(() => undefined)
  assert.deepEqual(warnings, ['log: query "q" of "one": one', 'log: query "q" of "one": two'])
})

test('ends a query with its listeners only if all are asynchronous', async () => {
  const { queries, add } = scene()
  const first = add()
  queries.onReturned(first, [Promise.resolve()])
  queries.onReturned(add(), [Promise.resolve(), undefined])
  assert.deepEqual(
    queries.list.map(({ state }) => state),
    ['running', 'unknown'],
  )
  await setImmediate()
  queries.onReturned(first, [])
  assert.deepEqual(
    queries.list.map(({ state }) => state),
    ['unknown'],
  )
})

test('keeps the newest 4,096 queries until their deadline, with one timer while there are any', async () => {
  const { queries, state, sleeps, add } = scene()
  for (let time = 0; time <= 4_096; time++) add(time)
  state.now = 1_000
  assert.deepEqual([queries.list[0].query.lamportTime, sleeps.length], [1, 1])
  state.now = 1_001
  assert.equal(queries.list.length, 0)
  sleeps[0].wake()
  await setImmediate()
  assert.equal(sleeps.length, 1)
  state.now = 0
  add()
  queries.close()
  assert.deepEqual([queries.list, sleeps[1].signal?.aborted], [[], true])
})

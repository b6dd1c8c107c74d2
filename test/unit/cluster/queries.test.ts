/** The handle of a query, and the checks of its options. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import {
  assertProtocolSupported,
  type QueryCommand,
  type QueryOptions,
  queryRequest,
  StartedQueries,
} from '../../../src/cluster/queries.ts'
import { InvalidArgument } from '../../../src/errors/errors.ts'

function start(reply: Promise<{ lasts: number }> = new Promise(() => undefined)) {
  const [queries, controller] = [new StartedQueries(), new AbortController()]
  const sent: QueryCommand[] = []
  const handle = queries.start(queryRequest('q', '', {}), controller.signal, (command) => {
    sent.push(command)
    return reply
  })
  const [{ query }] = sent
  const answer = (from: string) =>
    queries.receive({
      type: 'query-answers',
      query,
      answers: [{ from, payload: Uint8Array.of(1) }],
      acks: [from],
    })
  const end = () => queries.receive({ type: 'query-ended', query, how: 'deadline', silent: ['z'] })
  return { queries, controller, handle, answer, end, commands: () => sent.map(({ type }) => type) }
}

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list = []
  for await (const item of items) list.push(item)
  return list
}

test('gives every reader all responses, whenever it starts', async () => {
  const { handle, answer, end, commands, controller } = start(Promise.resolve({ lasts: 9 }))
  assert.deepEqual(await handle.started, { lasts: 9 })
  answer('a')
  const early = all(handle.acks())
  answer('b')
  end()
  answer('late')
  handle.close()
  const { answers, ...rest } = await handle.finished
  assert.deepEqual([await early, rest], [['a', 'b'], { how: 'deadline', acks: ['a', 'b'], silent: ['z'] }])
  answers[0].payload[0] = 7
  assert.deepEqual(
    (await all(handle.responses())).map(({ from, payload }) => from + payload),
    ['a1', 'b1'],
  )
  assert.deepEqual([commands(), getEventListeners(controller.signal, 'abort')], [['query'], []])
})

test('tells the actors once that a query was closed', async () => {
  const { handle, commands } = start()
  handle.close()
  handle.close()
  assert.deepEqual(
    [await handle.started, (await handle.finished).how, commands()],
    [{ lasts: 0 }, 'closed', ['query', 'query-close']],
  )
})

test('rejects at its signal, and ends its iterators without an error', async () => {
  const { handle, controller, commands } = start()
  controller.abort(new RangeError())
  for (const promise of [handle.started, handle.finished]) await assert.rejects(promise, RangeError)
  assert.deepEqual([await all(handle.acks()), commands()], [[], ['query', 'query-close']])
})

test('passes a refusal or the shutdown to all promises and iterators', async () => {
  const [refused, closed] = [start(Promise.reject(new RangeError())), start()]
  closed.queries.end(() => new RangeError())
  for (const { handle, commands } of [refused, closed]) {
    await Promise.all(
      [handle.started, handle.finished, all(handle.acks()), all(handle.responses())].map((one) =>
        assert.rejects(one, RangeError),
      ),
    )
    assert.deepEqual(commands(), ['query'])
  }
})

test('keeps the result of a closed query that is refused afterwards', async () => {
  const { handle } = start(Promise.reject(new RangeError()))
  handle.close()
  await setImmediate()
  assert.deepEqual(await all(handle.acks()), [])
})

test('accepts options up to their limits, and only the ping among the names of Serf', () => {
  const options = {
    nodes: ['a'],
    tags: { role: '^web$' },
    requestAck: true,
    relayFactor: 255,
    timeout: 86_400_000,
  }
  assert.deepEqual(queryRequest('_serf_ping', null, options), {
    name: '_serf_ping',
    payload: null,
    ...options,
  })
  assert.deepEqual(queryRequest('q', null, {}), {
    name: 'q',
    payload: new TextEncoder().encode('null'),
    nodes: [],
    tags: {},
    requestAck: false,
    relayFactor: 0,
    timeout: 0,
  })
  assert.throws(() => queryRequest('_serf_ping', 'x', {}), InvalidArgument)
  assert.throws(() => queryRequest('_serf_conflict', undefined, {}), InvalidArgument)
  const wrong = {
    nodes: ['a', [1]],
    tags: ['a', null, [], { a: 1 }],
    requestAck: [1],
    relayFactor: [-1, 0.5, 256, '1'],
    timeout: [86_400_001],
    unknown: [1],
  }
  for (const [name, values] of Object.entries(wrong))
    for (const value of values)
      assert.throws(() => queryRequest('q', '', { [name]: value } as QueryOptions), InvalidArgument)
  assertProtocolSupported(4)
  assert.throws(() => assertProtocolSupported(3), { name: 'FeatureNotSupported' })
})

test('forgets a query that has ended', () => {
  const { queries, end } = start()
  end()
  queries.end(() => assert.fail('a query is still open'))
})

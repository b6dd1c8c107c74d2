/** Queries of this node: which answers count, and when a query ends. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EVENT, STATUS } from '../../../../src/mail/event-records.ts'
import { DEFAULT_REQUEST } from '../../../../src/simulator/node/queries.ts'
import { answersOf, LoneDispatch } from '../../../support/actors/dispatch-alone.ts'
import fc from '../../../support/fast-check.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const pool = (lone: LoneDispatch, ...names: string[]) => lone.members(...names.map((name) => ({ name })))
const heard = (lone: LoneDispatch) =>
  lone.mail.flatMap((mail) =>
    mail.type === 'query-answers'
      ? mail.answers.map(({ from, payload }) => `${from} ${textOf(payload)}`)
      : [],
  )
const acks = (lone: LoneDispatch) =>
  lone.mail.flatMap((mail) => (mail.type === 'query-answers' ? [...mail.acks] : []))

test('ends when all members have answered', () => {
  const lone = new LoneDispatch()
  pool(lone, 'a', 'b')
  const time = lone.ask({ timeout: 10_000 })
  lone.answer(time, ['self', '1'], ['a', '2'])
  assert.equal(lone.ended(), undefined)
  lone.answer(time, ['b', '3'])
  assert.deepEqual(lone.ended(), { type: 'query-ended', query: 1, silent: [], how: 'answered' })
  lone.answer(time, ['c', 'late'])
  assert.deepEqual(heard(lone), ['self 1', 'a 2', 'b 3'])
  assert.equal(lone.dispatch.wakeAt, Number.POSITIVE_INFINITY)
})

test('names the silent members at the deadline', () => {
  const lone = new LoneDispatch()
  pool(lone, 'b', 'a')
  const time = lone.ask({ timeout: 10_000, requestAck: true })
  lone.answer(time, ['self', '1'], ['a', null], ['b', null], ['self', null])
  lone.advance(9_999)
  assert.equal(lone.ended(), undefined)
  lone.advance(1)
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['deadline', ['a', 'b']])
  assert.deepEqual(acks(lone), ['a', 'b', 'self'])
})

test('counts repeated answers and acks', () => {
  const lone = new LoneDispatch()
  pool(lone, 'a', 'b')
  const time = lone.ask({ requestAck: true })
  lone.answer(time, ['a', '1'], ['a', '1'], ['a', null], ['a', null])
  lone.answer(time, ['a', 'other'], ['a', null])
  assert.deepEqual([heard(lone), acks(lone)], [['a 1'], ['a']])
  const counted = ['acks', 'duplicate_acks', 'responses', 'duplicate_responses'].map((name) =>
    lone.counter(`serf.query_${name}`),
  )
  assert.deepEqual(counted, [1, 2, 1, 2])
})

test('drops answers to unknown queries', () => {
  const lone = new LoneDispatch()
  pool(lone, 'a')
  const time = lone.ask({})
  lone.answer(time, ['a', null])
  lone.answer(time + 1, ['a', 'x'])
  const mail = { type: 'query-responses', weight: 1, bytes: answersOf(time, [['a', 'x']], 12345) } as const
  lone.dispatch.receive(mail, lone.now)
  assert.deepEqual(lone.mail, [])
  assert.deepEqual(
    [lone.counter('drop.query-ack-unasked'), lone.counter('drop.query-answer-unknown')],
    [1, 2],
  )
})

test('stops waiting for failed and reaped members', () => {
  const lone = new LoneDispatch()
  pool(lone, 'fails', 'reaped', 'answers')
  const time = lone.ask({ timeout: 60_000 })
  lone.answer(time, ['self', ''], ['answers', ''])
  lone.members({ name: 'fails', kind: EVENT.memberFailed, status: STATUS.failed })
  assert.equal(lone.ended(), undefined)
  lone.members({ name: 'reaped', kind: EVENT.memberReap, status: STATUS.left })
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['answered', ['fails', 'reaped']])
})

const sought = (lone: LoneDispatch) =>
  lone.toGossip.flatMap((mail) =>
    mail.type === 'ping-process' ? [`${textOf(mail.name)} ${mail.ip}:${mail.port}`] : [],
  )

test('waits for a member that has left until its process ends', () => {
  const lone = new LoneDispatch()
  pool(lone, 'leaves', 'answers', 'late')
  const time = lone.ask({ timeout: 60_000 })
  lone.answer(time, ['self', ''], ['answers', ''])
  for (const name of ['leaves', 'answers', 'late'])
    lone.members({ name, kind: EVENT.memberLeave, status: STATUS.left })
  lone.advance(1_000)
  assert.deepEqual(sought(lone).slice(0, 2), ['leaves 10.0.0.1:7946', 'late 10.0.0.3:7946'])
  assert.equal(sought(lone).length, 4, 'twice a second each, and nobody who has answered')
  lone.answer(time, ['late', 'done'])
  assert.equal(lone.ended(), undefined)
  lone.dispatch.receive({ type: 'process-ended', name: utf8('leaves') }, lone.now)
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['answered', ['leaves']])
  lone.advance(1_000)
  assert.equal(lone.dispatch.wakeAt, Number.POSITIVE_INFINITY, 'nobody is sought any more')
})

test('stops waiting for a member that was restarted', () => {
  const lone = new LoneDispatch()
  pool(lone, 'restarted')
  const time = lone.ask({ timeout: 60_000 })
  lone.answer(time, ['self', ''])
  lone.members({ name: 'restarted', kind: EVENT.memberLeave, status: STATUS.left })
  assert.equal(lone.ended(), undefined)
  lone.members({ name: 'restarted' })
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['answered', ['restarted']])
})

test('checks 32 processes at a time', () => {
  const lone = new LoneDispatch()
  const names = Array.from({ length: 100 }, (_, i) => `m${i}`)
  pool(lone, ...names)
  lone.ask({ timeout: 60_000 })
  lone.members(...names.map((name) => ({ name, kind: EVENT.memberLeave, status: STATUS.left })))
  lone.advance(500)
  assert.equal(sought(lone).length, 32)
  lone.advance(1_500)
  assert.equal(new Set(sought(lone)).size, 100)
})

test('ends as gone without any answer', () => {
  const lone = new LoneDispatch()
  pool(lone, 'only')
  lone.ask({ nodes: ['only'], timeout: 60_000 })
  lone.members({ name: 'only', kind: EVENT.memberFailed, status: STATUS.failed })
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['gone', ['only']])
})

test('expects the live members that fit the filters', () => {
  const lone = new LoneDispatch({ tags: { role: 'db' } })
  lone.members(
    { name: 'web', tags: { role: 'web' } },
    { name: 'other', tags: { role: 'web-2' } },
    { name: 'dead', tags: { role: 'web' }, status: STATUS.failed },
  )
  const time = lone.ask({ tags: { role: '^web' } })
  lone.answer(time, ['web', ''], ['other', ''])
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['answered', []])
})

test('waits for unknown names', () => {
  const lone = new LoneDispatch()
  lone.members({ name: 'dead', status: STATUS.failed }, { name: 'a' })
  const time = lone.ask({ nodes: ['dead', 'a', 'stranger'], timeout: 500 })
  lone.answer(time, ['a', ''])
  assert.equal(lone.ended(), undefined)
  lone.advance(500)
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['deadline', ['dead', 'stranger']])
})

test('ends at once when no member fits', () => {
  const lone = new LoneDispatch()
  lone.ask({ tags: { role: 'nobody' } })
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['gone', []])
})

test('accepts the answer of an unknown member', () => {
  const lone = new LoneDispatch()
  const time = lone.ask({})
  lone.answer(time, ['newcomer', 'hello'])
  assert.deepEqual(heard(lone), ['newcomer hello'])
})

test('ends a ping when all have acknowledged it', () => {
  const lone = new LoneDispatch()
  pool(lone, 'a')
  const time = lone.ask({ name: '_serf_ping', requestAck: true, timeout: 60_000 })
  lone.answer(time, ['self', null], ['a', null])
  assert.deepEqual([lone.ended()?.how, lone.ended()?.silent], ['answered', []])
})

test('uses the default timeout of Serf', () => {
  const lone = new LoneDispatch()
  const waits = () =>
    lone.toGossip.flatMap((mail) => (mail.type === 'start-query' ? [mail.query.timeout] : []))
  lone.ask({})
  pool(lone, ...Array.from({ length: 8 }, (_, i) => `m${i}`))
  lone.ask({})
  lone.members({ name: 'dead', status: STATUS.failed })
  lone.ask({})
  pool(lone, 'm9')
  lone.ask({})
  assert.deepEqual(waits(), [3_200, 3_200, 3_200, 6_400])
})

test('encodes names and tags as filters', () => {
  const lone = new LoneDispatch()
  lone.ask({ nodes: ['foo', 'bar'], tags: { role: '^web', datacenter: 'aws$' } })
  const [ask] = lone.toGossip.flatMap((mail) => (mail.type === 'start-query' ? [mail.query.filters] : []))
  assert.deepEqual(
    ask?.map(([kind]) => kind),
    [0, 1, 1],
  )
  lone.ask({})
  assert.equal(
    lone.toGossip.findLast((mail) => mail.type === 'start-query')?.query.filters,
    null,
    'no filter is nil, as Serf writes it',
  )
})

test('refuses more than 1,024 queries', () => {
  const lone = new LoneDispatch()
  pool(lone, 'a')
  for (let i = 0; i < 1_024; i++) lone.ask({}, i)
  const refused = lone.command({ type: 'query', query: 2_000, request: { ...DEFAULT_REQUEST } })
  assert.equal(refused?.ok === false && refused.error.code, 'ERR_TOO_MANY_QUERIES')
  lone.command({ type: 'query-close', query: 3 })
  assert.equal(lone.counter('open_queries'), 1_023)
  lone.ask({}, 2_001)
})

test('answers both commands when a query is closed before it was broadcast', () => {
  const lone = new LoneDispatch()
  pool(lone, 'a')
  assert.equal(lone.command({ type: 'query', query: 7, request: { ...DEFAULT_REQUEST } }), undefined)
  lone.command({ type: 'query-close', query: 7 })
  const closed = { ok: true, value: null, after: 0 }
  assert.deepEqual([...lone.replies.values()], [{ ...closed, value: { lasts: 0 } }, closed])
})

test('limits the answers of invented members', () => {
  const lone = new LoneDispatch()
  pool(lone, 'a')
  const time = lone.ask({})
  lone.answer(time, ...Array.from({ length: 5_000 }, (_, i): [string, string] => [`invented ${i}`, 'x']))
  assert.equal(heard(lone).length, 2 + 64, 'members and so many strangers')
  assert.equal(lone.counter('drop.query-answer-full'), 5_000 - 66)
})

const NAMES = ['self', 'a', 'b', 'c', 'd']

test('accepts one answer of each member, in any order', () => {
  const arrival = fc.record({ from: fc.constantFrom(...NAMES), isAck: fc.boolean(), own: fc.boolean() })
  fc.assert(
    fc.property(fc.array(arrival, { maxLength: 40 }), fc.nat({ max: 3 }), (arrivals, perTurn) => {
      const lone = new LoneDispatch()
      pool(lone, 'a', 'b', 'c', 'd')
      const time = lone.ask({ requestAck: true, timeout: 1_000 })
      const first = new Set<string>()
      const acked = new Set<string>()
      while (arrivals.length > 0) {
        const turn = arrivals.splice(0, perTurn + 1)
        const isOver = first.size === NAMES.length
        const bytes = turn.map(({ from, isAck }): [string, string | null] => [
          from,
          isAck ? null : `by ${from}`,
        ])
        for (const [i, { own, from, isAck }] of turn.entries()) {
          lone.answer(own ? time : time + 7, bytes[i])
          if (!own || isOver || first.size === NAMES.length) continue
          if (isAck) acked.add(from)
          else first.add(from)
        }
      }
      assert.deepEqual(
        heard(lone),
        [...first].map((from) => `${from} by ${from}`),
      )
      assert.deepEqual(acks(lone), [...acked])
      assert.equal(lone.ended() !== undefined, first.size === NAMES.length)
      lone.advance(1_000)
      assert.deepEqual(lone.ended()?.silent, NAMES.filter((name) => !first.has(name)).sort())
      assert.equal(lone.mail.filter(({ type }) => type === 'query-ended').length, 1)
    }),
    { numRuns: 300 },
  )
})

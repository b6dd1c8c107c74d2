/**
 * Queries of other members: filters, acks, responses and their limits, relays, and
 * internal queries.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EVENT, STATUS } from '../../../../src/mail/event-records.ts'
import { encodeNameFilter, encodeTagFilter } from '../../../../src/wire/messages/query-filters.ts'
import { LoneDispatch, QUERY } from '../../../support/actors/dispatch-alone.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const respond = (lone: LoneDispatch, payload: string, { lamportTime, id } = QUERY) => {
  const outcome = lone.command({ type: 'respond', lamportTime, queryId: id, payload: utf8(payload) })
  return outcome?.ok === false ? outcome.error.code : 'sent'
}
/** The answer of another process that shares the member. */
const respondAs = (lone: LoneDispatch, processIndex: number, payload: string) => {
  const { lamportTime, id: queryId } = QUERY
  const reply = lone.command({ type: 'respond', lamportTime, queryId, payload: utf8(payload), processIndex })
  return reply?.ok === false ? reply.error.code : 'sent'
}
const names = (lone: LoneDispatch) => lone.queries.map(({ name }) => textOf(name))

test('delivers a query after sending the ack', () => {
  const lone = new LoneDispatch()
  lone.receive({ flags: 1, payload: utf8('please') })
  assert.deepEqual(lone.sent(), ['ack 5:77 self -> 10.0.0.9:7946'])
  assert.deepEqual(names(lone), ['uptime'])
  const [{ source, payload, timeout }] = lone.queries
  assert.deepEqual([textOf(source), textOf(payload), timeout], ['asker', 'please', 1_000])
  assert.equal(respond(lone, '42 days'), 'sent')
  assert.deepEqual(lone.sent(), ['answer 5:77 self 42 days -> 10.0.0.9:7946'])
})

test('sends the first answer of processes that share the member, and refuses none of the others', () => {
  const lone = new LoneDispatch()
  lone.receive({})
  assert.deepEqual(
    [respondAs(lone, 2, 'second'), respond(lone, 'own'), respondAs(lone, 1, 'first')],
    ['sent', 'sent', 'sent'],
  )
  assert.deepEqual(lone.sent(), ['answer 5:77 self second -> 10.0.0.9:7946'])
  assert.equal(respondAs(lone, 1, 'again'), 'ERR_QUERY_ANSWERED')
})

test('delivers only queries whose filters fit', () => {
  const tags = { role: 'webserver', datacenter: 'east-aws' }
  const web = encodeTagFilter('role', '^web')
  const aws = encodeTagFilter('datacenter', 'aws$')
  const cases: [string, Uint8Array[] | null, 'ours' | 'not ours'][] = [
    ['none', null, 'ours'],
    ['an empty list', [], 'ours'],
    ['names and tags', [encodeNameFilter(['foo', 'bar', 'zip', 'self']), web, aws], 'ours'],
    ['other names', [encodeNameFilter(['foo', 'bar']), web, aws], 'not ours'],
    ['no names at all', [encodeNameFilter([])], 'not ours'],
    ['a missing tag that should be something', [web, encodeTagFilter('other', 'cool')], 'not ours'],
    [
      'a missing tag that may be anything',
      [encodeTagFilter('other', '.*'), encodeTagFilter('none', '^$')],
      'ours',
    ],
    ['another role', [encodeTagFilter('role', 'db')], 'not ours'],
    ['somewhere inside', [encodeTagFilter('datacenter', 'st-a')], 'ours'],
    ['case folded by a flag', [encodeTagFilter('role', '(?i)WEB')], 'ours'],
    ['look-around, which RE2 has not', [encodeTagFilter('role', '(?=web)')], 'not ours'],
    ['a back-reference', [encodeTagFilter('role', '(w)\\1')], 'not ours'],
    ['an unfinished pattern', [encodeTagFilter('role', '(')], 'not ours'],
    ['an empty item', [web, new Uint8Array(0)], 'not ours'],
    ['an unknown kind', [Uint8Array.of(2, 0x80)], 'not ours'],
    ['half a filter', [web.subarray(0, 5)], 'not ours'],
    ['ten thousand', Array.from({ length: 10_000 }, () => web), 'not ours'],
    ['ten thousand names', [encodeNameFilter(Array.from({ length: 10_000 }, (_, i) => `n${i}`))], 'not ours'],
  ]
  for (const [what, filters, whose] of cases) {
    const lone = new LoneDispatch({ tags })
    lone.receive({ filters, flags: 1 })
    assert.deepEqual([names(lone).length, lone.sent().length], whose === 'ours' ? [1, 1] : [0, 0], what)
  }
})

test('warns once of an unusable filter', () => {
  const lone = new LoneDispatch({ tags: { role: 'web' } })
  const asker = { name: utf8('up\ntime'), source: utf8('db-1') }
  for (const id of [1, 2, 3])
    lone.receive({ ...asker, id, filters: [encodeTagFilter('role', '(.*web){200}')] })
  lone.receive({ ...asker, id: 4, filters: [encodeTagFilter('role', 'db')] })
  assert.deepEqual(lone.logged, [
    'warn query "up\\ntime" of "db-1" is not answered: its filter is not a valid RE2 pattern, or is too large',
  ])
})

test('applies filters to the present tags', () => {
  const lone = new LoneDispatch({ tags: { role: 'web' } })
  const filters = [encodeTagFilter('role', '^db$')]
  lone.receive({ filters, id: 1 })
  lone.members({ name: 'self', tags: { role: 'db' }, kind: EVENT.memberUpdate })
  lone.receive({ filters, id: 2 })
  assert.deepEqual(
    lone.queries.map(({ id }) => id),
    [2],
  )
})

test('applies filters to all tags with protocol 2', () => {
  const lone = new LoneDispatch({ protocolVersion: 2, tags: { role: 'web', dc: 'x' } })
  lone.members({ name: 'self', tags: { role: 'web' }, kind: EVENT.memberUpdate })
  const filters = [encodeTagFilter('dc', '^x$')]
  lone.receive({ filters, id: 1 })
  lone.command({ type: 'keep-tags', tags: { role: 'web', dc: 'y' } })
  lone.receive({ filters, id: 2 })
  assert.deepEqual(
    lone.queries.map(({ id }) => id),
    [1],
  )
})

test('sends nothing to a nameless origin with requireNodeNames', () => {
  const lone = new LoneDispatch({ requireNodeNames: true })
  lone.receive({ flags: 1, source: utf8('') })
  assert.deepEqual([names(lone), lone.sent()], [['uptime'], []])
  assert.equal(respond(lone, '42 days'), 'ERR_ORIGIN_UNNAMED')
  assert.deepEqual(lone.sent(), [])
  lone.receive({ flags: 1, id: 78 })
  assert.equal(respond(lone, '42 days', { ...QUERY, id: 78 }), 'sent')
  assert.equal(lone.sent().length, 2)
})

test('responds once, in time and within the limit', () => {
  const lone = new LoneDispatch({ queryResponseSizeLimit: 100 })
  lone.receive({})
  // 30 bytes of field names, 5 of the name, 1 each of flags, time and id, and 3 before the payload.
  assert.equal(respond(lone, 'x'.repeat(60)), 'ERR_RESPONSE_TOO_LARGE')
  assert.equal(respond(lone, 'x'.repeat(59)), 'sent')
  assert.equal(lone.sent().length, 1)
  assert.equal(respond(lone, 'again'), 'ERR_QUERY_ANSWERED')
  lone.receive({ id: 78 })
  lone.advance(1_001)
  assert.equal(respond(lone, 'late', { ...QUERY, id: 78 }), 'ERR_QUERY_EXPIRED')
  assert.equal(respond(lone, 'never asked', { ...QUERY, id: 79 }), 'ERR_QUERY_EXPIRED')
  lone.advance(2_000)
  assert.equal(lone.counter('unanswered_queries'), 0)
  assert.deepEqual(lone.sent(), [])
})

test('a response must fit into a packet, also if its own limit is higher', () => {
  const lone = new LoneDispatch({ queryResponseSizeLimit: 9_000, udpBufferSize: 1_400 })
  lone.receive({})
  assert.equal(respond(lone, 'x'.repeat(1_400)), 'ERR_PACKET_TOO_LARGE')
  assert.equal(respond(lone, 'x'.repeat(1_300)), 'sent')
})

test('separates queries with the same Lamport time', () => {
  const lone = new LoneDispatch()
  lone.receive({ id: 1 }, { id: 2 }, { id: 3 })
  assert.equal(lone.queries.length, 3)
  for (const id of [3, 1, 2]) assert.equal(respond(lone, `to ${id}`, { ...QUERY, id }), 'sent')
  assert.deepEqual(lone.sent(), [
    'answer 5:3 self to 3 -> 10.0.0.9:7946',
    'answer 5:1 self to 1 -> 10.0.0.9:7946',
    'answer 5:2 self to 2 -> 10.0.0.9:7946',
  ])
})

test('relays acks and answers through other members', () => {
  const lone = new LoneDispatch()
  lone.members(
    { name: 'one' },
    { name: 'two' },
    { name: 'old', protocolMax: 4 },
    { name: 'dead', status: STATUS.failed },
    { name: 'gone', status: STATUS.left },
    { name: 'leaving', status: STATUS.leaving },
  )
  lone.receive({ relayFactor: 3, flags: 1 })
  const ack = 'ack 5:77 self'
  assert.deepEqual(lone.sent().sort(), [
    `${ack} -> 10.0.0.9:7946`,
    `relay(${ack} for asker 10.0.0.9:7946) -> 10.0.0.1:7946`,
    `relay(${ack} for asker 10.0.0.9:7946) -> 10.0.0.2:7946`,
  ])
  assert.equal(respond(lone, 'x'), 'sent')
  assert.equal(lone.sent().length, 3)
})

test('relays nothing when too few members are known', () => {
  const lone = new LoneDispatch()
  lone.members({ name: 'one' }, { name: 'two' })
  lone.receive({ relayFactor: 3, flags: 1 })
  assert.equal(lone.sent().length, 1)
  lone.receive({ relayFactor: 2, flags: 1, id: 78 })
  assert.equal(lone.sent().length, 3)
})

test('chooses other relays each time', () => {
  const lone = new LoneDispatch()
  const members = Array.from({ length: 600 }, (_, i) => ({
    name: `m${i}`,
    status: i % 3 === 0 ? STATUS.alive : i % 3 === 1 ? STATUS.failed : STATUS.left,
  }))
  lone.members(...members)
  const picks = Array.from({ length: 20 }, (_, i) => {
    lone.receive({ relayFactor: 3, flags: 1, id: i })
    const targets = lone.sent().filter((message) => message.startsWith('relay'))
    const hosts = targets.map((message) => message.split(' -> ')[1])
    assert.equal(new Set(hosts).size, 3)
    // Rows 1, 4, 7 and so on are alive. Row 0 is this node.
    for (const host of hosts) {
      const [, , high, low] = host.split(':')[0].split('.').map(Number)
      assert.equal((high * 256 + low) % 3, 1)
    }
    return hosts.sort().join()
  })
  assert.ok(new Set(picks).size > 15)
})

test('reports an answer that is too large to relay', () => {
  const lone = new LoneDispatch({ queryResponseSizeLimit: 100 })
  lone.members({ name: 'one' })
  lone.receive({ relayFactor: 1 })
  assert.equal(respond(lone, 'x'.repeat(59)), 'ERR_RELAY_TOO_LARGE')
  assert.equal(lone.sent().length, 1)
  assert.equal(respond(lone, 'x'), 'ERR_QUERY_ANSWERED')
})

test('keeps internal queries from the application', () => {
  const lone = new LoneDispatch()
  lone.receive({ name: utf8('_serf_ping'), flags: 1 })
  assert.deepEqual(lone.sent(), ['ack 5:77 self -> 10.0.0.9:7946'])
  lone.receive({ name: utf8('_serf_unheard-of'), flags: 1, id: 78 })
  lone.receive({ name: utf8('_serf_'), id: 79 })
  assert.equal(lone.counter('drop.query-internal-unknown'), 2)
  assert.deepEqual(lone.queries, [])
})

test('calls a vote of its own when another member of its name does', () => {
  const lone = new LoneDispatch()
  const votes = () => lone.toGossip.filter((mail) => mail.type === 'start-query').length
  const called = (id: number) => lone.receive({ name: utf8('_serf_conflict'), payload: utf8('self'), id })
  called(1)
  assert.equal(votes(), 1)
  called(2)
  assert.equal(votes(), 1, 'the own query comes back too')
  const indifferent = new LoneDispatch({ nameConflictResolution: false })
  indifferent.receive({ name: utf8('_serf_conflict'), payload: utf8('self') })
  assert.deepEqual(indifferent.toGossip, [])
})

test('answers how it sees the owner of a name', () => {
  const lone = new LoneDispatch()
  lone.members({ name: 'peer', tags: { role: 'web' } })
  const ask = (name: string, id: number) =>
    lone.receive({ name: utf8('_serf_conflict'), payload: utf8(name), id })
  ask('self', 1)
  assert.deepEqual(lone.sent(), [])
  ask('nobody', 2)
  const [nil] = lone.toGossip.flatMap((mail) => (mail.type === 'send-direct' ? [mail.bytes] : []))
  assert.deepEqual([...nil.subarray(-2)], [0x06, 0xc0])
  lone.sent()
  ask('peer', 3)
  const [known] = lone.toGossip.flatMap((mail) => (mail.type === 'send-direct' ? [mail.bytes] : []))
  assert.ok(textOf(known).includes('Name\xa4peer') || textOf(known).includes('peer'))
  assert.deepEqual([lone.queries.length, lone.counter('drop.query-internal-unknown')], [0, 0])
})

test('forgets the oldest open queries beyond the limit', () => {
  const lone = new LoneDispatch()
  for (let i = 0; i < 10_000; i++) {
    lone.receive({ name: utf8(`name ${i}`), id: i, timeout: Number.MAX_SAFE_INTEGER / 2 ** 20 })
  }
  assert.equal(lone.counter('unanswered_queries'), 4_096)
  assert.equal(lone.counter('drop.query-open'), 10_000 - 4_096)
  lone.advance(3_700_000)
  assert.equal(
    lone.counter('unanswered_queries'),
    0,
    'whatever they said, none is kept for more than an hour',
  )
})

test('answers a query that an earlier host process received, and only once', () => {
  const lone = new LoneDispatch()
  const { lamportTime, id, port } = QUERY
  const asker = { address: Uint8Array.of(10, 0, 0, 9), port, source: utf8('asker') }
  const origin = { lamportTime, id, ...asker, relayFactor: 0, timeout: 1_000 }
  const command = { type: 'respond', lamportTime, queryId: id, payload: utf8('late'), origin } as const
  assert.equal(lone.command(command)?.ok, true)
  assert.deepEqual(lone.sent(), ['answer 5:77 self late -> 10.0.0.9:7946'])
  const again = lone.command(command)
  assert.equal(again?.ok === false && again.error.code, 'ERR_QUERY_ANSWERED')
})

/** Work that must not grow faster than the cluster: counted, since times depend on the machine. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReaderFolding } from '../../src/cluster/events/reader-folding.ts'
import { MemberSelection } from '../../src/cluster/members/member-selection.ts'
import { Cluster, EventTooLarge, TagsTooLarge } from '../../src/index.ts'
import { EventReader, STATUS } from '../../src/mail/event-records.ts'
import { PackedMembers } from '../../src/mail/packed-members.ts'
import { Fifo } from '../../src/util/fifo.ts'
import { LoneDispatch } from '../support/actors/dispatch-alone.ts'
import { memberRecord } from '../support/member-record.ts'

test('a filter that is asked again looks at no member again', () => {
  let looks = 0
  const members = Array.from({ length: 100 }, (_, i) => ({
    ...memberRecord(`web-${i}`),
    get status() {
      looks += 1
      return 'alive' as const
    },
  }))
  const selection = new MemberSelection()
  const first = selection.select(members, { status: 'alive' })
  const before = looks
  assert.equal(selection.select(members, { status: 'alive' }), first)
  assert.equal(looks, before)
  assert.equal(selection.select(members, { status: 'failed' }).length, 0)
  assert.equal(selection.select(members, { tags: { a: 'b' } }).length, 0)
})

test('a queue returns its items in order under any sequence of operations', () => {
  const queue = new Fifo<number>()
  const plain: number[] = []
  for (let i = 0; i < 10_000; i++) {
    if (i % 3 === 2) assert.equal(queue.shift(), plain.shift())
    else {
      queue.push(i)
      plain.push(i)
    }
    assert.equal(queue.length, plain.length)
  }
  queue.keep((item) => item % 2 === 0)
  assert.deepEqual(
    [...queue],
    plain.filter((item) => item % 2 === 0),
  )
  while (queue.length > 0) queue.shift()
  assert.deepEqual([queue.first, queue.shift()], [undefined, undefined])
})

test('folded events come in the order of their last changes', () => {
  const folded = new ReaderFolding()
  const add = (name: string, order: number) =>
    folded.add({ type: 'member-join', members: [memberRecord(name)] }, [undefined], order)
  const take = () => folded.take()?.members[0].name
  add('a', 1)
  add('b', 2)
  add('c', 3)
  assert.equal(folded.oldest, 1)
  add('a', 4)
  assert.deepEqual([folded.oldest, take(), take(), take(), take()], [2, 'b', 'c', 'a', undefined])
  assert.equal(folded.oldest, Number.POSITIVE_INFINITY)
  add('d', 5)
  assert.deepEqual([folded.oldest, take()], [5, 'd'])
})

test('queries at once read the names of the members once, and again after a change', (t) => {
  const alone = new LoneDispatch()
  alone.members(...Array.from({ length: 100 }, (_, i) => ({ name: `web-${i}` })))
  const { mock: names } = t.mock.getter(EventReader.prototype, 'name')
  const first = alone.ask({}, 1)
  const before = names.callCount()
  for (let query = 2; query <= 10; query++) alone.ask({}, query)
  assert.equal(names.callCount(), before)
  alone.members({ name: 'new' })
  alone.answer(first, ['web-1', 'yes'])
  const last = alone.ask({}, 11)
  for (const query of [first, last]) alone.answer(query, ['self', 'yes'])
  alone.advance(60_000)
  const silent = alone.mail.flatMap((mail) => (mail.type === 'query-ended' ? [mail.silent.length] : []))
  assert.deepEqual(silent, [99, ...Array(9).fill(101), 101])
})

test('a query reads no record of a failed member, also with a filter and after a change', (t) => {
  const alone = new LoneDispatch()
  alone.members(
    { name: 'web' },
    ...Array.from({ length: 500 }, (_, i) => ({ name: `old-${i}`, status: STATUS.failed })),
  )
  alone.ask({}, 1)
  alone.members({ name: 'new' })
  const { mock: reads } = t.mock.method(PackedMembers.prototype, 'at')
  alone.ask({}, 2)
  alone.ask({ nodes: ['web'] }, 3)
  alone.ask({ tags: { role: 'web' } }, 4)
  alone.advance(60_000)
  assert.equal(alone.mail.filter(({ type }) => type === 'query-ended').length, 4)
  assert.ok(reads.calls.every(({ result }) => result?.status === STATUS.alive))
})

test('what is far too large is refused before it is copied to another thread', async (t) => {
  const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => cluster.shutdown())
  const huge = 'x'.repeat(10_000_000)
  await assert.rejects(
    cluster.userEvent('a', huge),
    (error) => error instanceof EventTooLarge && error.bytes === huge.length && error.limit === 512,
  )
  await assert.rejects(cluster.setTags({ a: huge }), TagsTooLarge)
  await assert.rejects(cluster.query('a', huge).finished, { code: 'ERR_QUERY_TOO_LARGE' })
})

test('a text that is far too long is refused before it is encoded', async (t) => {
  const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => cluster.shutdown())
  const encode = t.mock.method(TextEncoder.prototype, 'encode')
  const huge = 'x'.repeat(100_000)
  await assert.rejects(cluster.userEvent('a', huge), EventTooLarge)
  await assert.rejects(cluster.query('a', huge).finished, { code: 'ERR_QUERY_TOO_LARGE' })
  assert.equal(encode.mock.calls.filter(({ arguments: [text] }) => text === huge).length, 0)
})

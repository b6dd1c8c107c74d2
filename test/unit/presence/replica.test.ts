/** How a reader applies the pages of an owner, which the tests play. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { InvalidEntry } from '../../../src/presence/index.ts'
import type { StandardSchema } from '../../../src/typed/standard-schema.ts'
import { changesOf, range, scripted, TOPIC, valuesOf } from './scene.ts'

const FIRST = '[7,1,2]\n[0,5000,"key","a"]'
const pageOf = (header: string, slots: number[], value = '0') =>
  [header, ...slots.map((slot) => `[${slot},1,"key",${value}]`)].join('\n')

test('loads page after page, and acknowledges each', async (t) => {
  const replies = [
    '[7,1,1]\n[0,5000,"key","a"]\n[2,-1000,"key","b"]',
    '[7,2,3]\n[1,7000,"key","c"]\n\n[7,3,2]\n3',
  ]
  const { scene, reader, online, polls } = await scripted(t, replies)
  const entry = { key: 'key', name: 'owner', process: 1 }
  assert.deepEqual(online.get('key'), [
    { ...entry, value: 'b', since: 4 },
    { ...entry, value: 'a', since: 5 },
    { ...entry, value: 'c', since: 7 },
  ])
  await scene.advance(1_000)
  assert.deepEqual(polls, ['[0,0,0]', '[7,1,3]', '[7,3,3]'])
  const metrics = ['entries', 'entries.own', 'peers', 'unreachable', 'loads', 'pages.received']
  assert.deepEqual(
    metrics.map((name) => reader.metric(name)),
    [3, 0, 1, 0, 1, 3],
  )
  assert.equal(reader.metric('dropped', 'malformed'), 0)
})

test('applies a published page once, with one event for each key', async (t) => {
  const { online, polls, publish } = await scripted(t, [FIRST])
  const [a] = online.get('key')
  const changes = changesOf(online)
  const page = '[7,2,2]\n0\n[1,6000,"key","b"]\n[2,1,"key","c"]\n[3,1,"other","d"]'
  for (const text of [page, page, FIRST]) await publish(text)
  assert.deepEqual(changes, [
    { key: 'key', added: online.get('key'), removed: [a] },
    { key: 'other', added: online.get('other'), removed: [] },
  ])
  assert.deepEqual([valuesOf(online), polls.length], [['b', 'c'], 1])
})

for (const [what, page] of Object.entries({
  'a gap': '[7,3,2]\n0',
  'a page of another session': '[8,2,2]\n0',
}))
  test(`polls after ${what}, instead of applying it`, async (t) => {
    const { online, polls, publish } = await scripted(t, [FIRST, '[7,2,2]\n[1,6000,"key","b"]'])
    await publish(page)
    assert.deepEqual([valuesOf(online), polls[1]], [['a', 'b'], '[7,1,1]'])
  })

test('polls at once when a page asks for it', async (t) => {
  const { polls, publish } = await scripted(t, [FIRST])
  await publish('[7,2,3]')
  assert.deepEqual(polls, ['[0,0,0]', '[7,2,1]'])
})

test('takes a repeated first page for no new session', async (t) => {
  const { scene, reader, online, publish } = await scripted(t, [FIRST, FIRST])
  await publish('[7,2,2]\n[0,5000,"key","b"]')
  await scene.advance(5_000)
  assert.deepEqual([valuesOf(online), reader.metric('loads'), online.unreachable], [['b'], 1, []])
})

test('keeps the entries visible while a new session replaces them', async (t) => {
  const replies = [`${FIRST}\n[1,1,"key","b"]`, '[8,1,0]\n[0,5000,"key","a"]', '[8,2,2]\n1']
  const { scene, reader, online, polls } = await scripted(t, replies)
  const changes = changesOf(online)
  await scene.advanceTo(5_100)
  assert.deepEqual([changes, online.unreachable, reader.metric('unreachable')], [[], ['owner'], 1])
  await scene.advanceTo(10_100)
  assert.deepEqual([valuesOf(online), online.unreachable, polls[2]], [['a'], [], '[8,1,2]'])
  assert.equal(reader.metric('loads'), 2)
})

test('asks for another session if a late page has filled a slot that the new one does not cover', async (t) => {
  const replies = [FIRST, '[8,1,2]\n0', '[9,1,2]\n0\n1']
  const { scene, owner, online, polls, reader } = await scripted(t, replies)
  await scene.advanceTo(5_000)
  await owner.publish(TOPIC, '[7,2,2]\n[1,6000,"key","late"]', reader.id)
  await scene.advance(100)
  assert.deepEqual([polls.slice(1), online.size], [['[7,1,1]', '[0,2,2]'], 0])
})

for (const reply of ['nonsense', '[7,3,2]', '[8,2,2]', '[7,2,2]\n\n[7,4,2]'])
  test(`takes the response ${JSON.stringify(reply)} for silence`, async (t) => {
    const { scene, online, polls } = await scripted(t, [FIRST, ...Array(20).fill(reply)])
    await scene.advanceTo(5_100)
    assert.deepEqual([online.size, online.unreachable, polls.length], [1, ['owner'], 2])
    await scene.advanceTo(30_100)
    assert.equal(online.size, 0)
  })

for (const reply of ['', '[0,1,2]\n[0,1,"key",1]'])
  test(`has no session after the response ${JSON.stringify(reply)}`, async (t) => {
    const { online } = await scripted(t, Array(5).fill(reply))
    assert.deepEqual([online.size, online.unreachable], [0, ['owner']])
  })

test('stays unreachable if a hidden process responds without a page', async (t) => {
  const { scene, owner, online } = await scripted(t, [FIRST])
  owner.failure = 'no-subscriber'
  await scene.advanceTo(5_010)
  owner.failure = undefined
  await scene.advance(1_000)
  assert.deepEqual([online.size, online.unreachable], [0, ['owner']])
})

test('drops a malformed page whole, and accepts the largest valid ones', async (t) => {
  const { reader, online, publish } = await scripted(t, [FIRST])
  const long = (bytes: number) => `[1,5,"key","é${'x'.repeat(bytes - 16)}"]`
  const lines = [
    ...['', '{', '{}', '-1', '0.5', '1000000', '[1]', '[1,5,"key"]', '[1,5,7,1]', '["1",5,"key",1]'],
    ...['[1,-5,"key",1]', '[1,8000000000000001,"key",1]', '[1,"5","key",1]', '[1000000,5,"key",1]'],
    long(16_417),
    Array(1_000).fill('1').join('\n'),
  ]
  const padded = (length: number) => '[7,2,2]'.padEnd(length)
  const pages = [
    ...lines.map((line) => `[7,2,2]\n0\n${line}`),
    ...['null', '[]', '[6]', '[-1]', '["1"]', '7'].map((leads) => `[7,2,2,${leads}]\n[0,5,"key",1]`),
    ...['null', '[7,2]', '[7,"2",2]', '["7",2,2]', padded(512 * 1024 + 1)],
  ]
  for (const page of pages) await publish(page)
  assert.deepEqual([reader.metric('dropped', 'malformed'), valuesOf(online)], [pages.length, ['a']])
  await publish(padded(512 * 1024))
  await publish(['[7,3,2]', long(16_416), ...Array(998).fill('999999'), '[999999,1,"key",0]'].join('\n'))
  await publish('[7,4,2,[0,5]]\n3\n[2,5,"zero",1]')
  assert.deepEqual([online.size, online.get('zero')[0].since], [4, 0])
})

test('hides and reports an entry that the schema refuses', async (t) => {
  const issues = [{ message: 'no' }]
  const validate = (value: unknown) => (value === 'bad' ? { issues } : { value: undefined })
  const schema: StandardSchema = { '~standard': { version: 1, vendor: 'test', validate } }
  const { reader, online, publish } = await scripted(t, [FIRST], { schema })
  assert.deepEqual(valuesOf(online), [undefined])
  const invalid: InvalidEntry[] = []
  online.on('invalid', (entry) => invalid.push(entry))
  await publish('[7,2,2]\n[0,5000,"key","bad"]')
  assert.deepEqual([online.size, invalid], [0, [{ key: 'key', name: 'owner', process: 1, issues }]])
  assert.equal(reader.metric('dropped', 'invalid'), 1)
})

test('keeps 256 MiB for one process, of which updates and removals free their share', async (t) => {
  const validate = () => ({ value: 0 })
  const schema: StandardSchema = { '~standard': { version: 1, vendor: 'test', validate } }
  const { owner, reader, online, publish } = await scripted(t, ['[7,1,2]'], { schema })
  // With a slot of five digits, each line has 16 KiB.
  const value = `"${'€'.repeat(5_455)}x"`
  let number = 1
  const write = async (first: number, count: number) => {
    const slots = range(count).map((i) => 10_000 + first + i)
    await publish(pageOf(`[7,${++number},2]`, slots, value))
    owner.sent.length = 0
    return [online.size, reader.metric('dropped', 'full')]
  }
  for (let first = 0; first < 16_384; first += 64) await write(first, 64)
  assert.deepEqual(await write(16_384, 1), [16_384, 1])
  assert.deepEqual(await write(1, 64), [16_384, 1])
  await publish(`[7,${++number},2]\n10000\n26383\n10000\n5`)
  assert.deepEqual(await write(16_384, 3), [16_384, 2])
})

test('removes the entries of a process in parts of 1,000, each in a turn of its own', async (t) => {
  const replies = [0, 1, 2].map((i) =>
    pageOf(
      `[7,${i + 1},${i < 2 ? 1 : 2}]`,
      range(i < 2 ? 1_000 : 500).map((slot) => i * 1_000 + slot),
    ),
  )
  const { scene, owner, online } = await scripted(t, replies)
  const parts: number[][] = []
  const before = scene.turns
  online.on('change', ({ removed }) => {
    if (parts.push([scene.turns - before, removed.length]) === 2) online.close()
  })
  owner.isListed = false
  scene.announce()
  await scene.advance(10)
  assert.deepEqual(parts, [
    [1, 1_000],
    [2, 1_000],
  ])
  assert.equal(online.size, 0)
})

test('applies no further page after a listener has closed the presence', async (t) => {
  const { scene, online } = await scripted(t, [FIRST, '[7,2,2]\n0\n\n[7,3,2]\n[1,1,"key",1]'])
  online.once('change', () => online.close())
  await scene.advance(5_100)
  assert.equal(online.size, 0)
})

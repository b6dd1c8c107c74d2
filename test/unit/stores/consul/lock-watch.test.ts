/** How a process waits for few and for many locks, and what it reads meanwhile. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { StoreUnavailable } from '../../../../src/errors/stores.ts'
import { listAt, textAt } from '../../../../src/stores/lead/requests.ts'
import { answerOf, ModelStore } from '../model-store.ts'
import { outcomeOf } from '../virtual-time.ts'

/** One session holds the locks `0`, `1` and so on. `wait()` makes another process wait for them. */
async function setUp(t: TestContext, count: number, oldNames = 0, prefix = '') {
  const store = new ModelStore(t, 'consul')
  const lockOf = store.connect()
  const Session = await lockOf({ ttl: 3_600_000 }).open()
  const change = (Verb: string, names: readonly (string | number)[]) => {
    const body = names.map((name) => ({ KV: { Verb, Key: `folkmoot/lead/${name}`, Session } }))
    store.model.answer({ path: '/v1/txn', body, timeout: 0 }, store.time.now())
  }
  /** A real leader has a session for each name, and ends it after the release. */
  const endSession = () => {
    const ask = (path: string) => store.model.answer({ path, timeout: 0 }, store.time.now())
    ask(`/v1/session/destroy/${textAt(ask('/v1/session/create')?.body, 'ID')}`)
  }
  const names = Array.from({ length: count }, (_, n) => `${prefix}${n}`)
  change('lock', names)
  change(
    'set',
    Array.from({ length: oldNames }, (_, n) => `${prefix}old-${n}`),
  )
  const wait = async () => {
    const stop = new AbortController()
    const outcomes = names.map((name) => outcomeOf(lockOf({ name }).whenFree(stop.signal)))
    await store.time.advance(1)
    return { stop, outcomes, freed: () => names.filter((_, n) => outcomes[n].state === 'resolved') }
  }
  return { store, time: store.time, change, endSession, wait }
}

async function writeAsOtherLeader({ model, time }: ModelStore, durationMs: number): Promise<void> {
  for (let ms = 0; ms < durationMs; ms += 100) {
    const body = [{ KV: { Verb: 'set', Key: 'folkmoot/lead-writes/other', Flags: time.now() } }]
    model.answer({ path: '/v1/txn', body, timeout: 0 }, time.now())
    await time.advance(100)
  }
}

test('watches four keys without a listing, also after earlier waits', async (t) => {
  const { store, time, change, wait } = await setUp(t, 4, 1_000)
  const earlier = await wait()
  earlier.stop.abort()
  await time.advance(1)
  const { freed } = await wait()
  change('set', [1])
  await time.advance(12_000)
  assert.deepEqual(freed(), [], 'a query that times out is no release')
  change('unlock', [2])
  await time.advance(100)
  assert.deepEqual(freed(), ['2'])
  assert.deepEqual(store.requestsTo(/recurse|txn/), [])
  const isBlocking = store.requestsTo(/lead\/0/).map(({ path }) => path.includes('index='))
  assert.deepEqual(isBlocking.slice(2), [false, true, false, true, false, true])
})

test('does not repeat a query that cannot block, because a proxy has removed the index', async (t) => {
  const { store, wait } = await setUp(t, 1)
  store.intercept = () => answerOf(200, [{ Key: 'folkmoot/lead/0', Session: 'other' }])
  assert.deepEqual((await wait()).freed(), ['0'])
})

test('watches further keys with one listing', async (t) => {
  const { store, time, change, wait } = await setUp(t, 40, 400)
  const { freed } = await wait()
  await time.advance(1_000)
  change('unlock', [30])
  await time.advance(100)
  assert.deepEqual(freed(), ['30'])
  assert.deepEqual(store.requestsTo(/txn/), [])
  assert.equal(store.requestsTo(/\?index=/).length, 4)
})

test('gives up the connections of the first four keys while it waits for more', async (t) => {
  const { store, time, change, wait } = await setUp(t, 5)
  const { freed } = await wait()
  store.requests.length = 0
  await time.advance(12_000)
  assert.equal(store.requestsTo(/recurse/).length, store.requests.length)
  assert.deepEqual(freed(), [])
  change('unlock', [0])
  await time.advance(100)
  assert.deepEqual(freed(), ['0'])
})

for (const cause of ['too large', 'refused'])
  test(`polls further keys if their listing is ${cause}, and the query for changes too`, async (t) => {
    const { store, time, change, wait } = await setUp(t, 130, cause === 'refused' ? 0 : 4_000)
    store.intercept = ({ path }) => {
      if (cause === 'refused')
        return /recurse|keys/.test(path) ? answerOf(403, 'Permission denied') : undefined
      return path.includes('keys') ? answerOf(200, Array(1_000).fill('folkmoot/leader'), 1) : undefined
    }
    const { freed, stop } = await wait()
    await time.advance(6_000)
    store.requests.length = 0
    store.responseChars = 0
    await time.advance(2_000)
    assert.ok(store.responseChars < 1_000, `${store.responseChars} characters`)
    assert.deepEqual(
      store.requestsTo(/txn/).map(({ body }) => listAt(body).length),
      Array(4).fill([64, 64, 5]).flat(),
    )
    change('unlock', [10, 11, 69])
    await time.advance(500)
    assert.deepEqual(freed(), ['10', '11', '69'])
    change('unlock', [12])
    await time.advance(500)
    assert.ok(freed().includes('12'))
    stop.abort()
    await time.advance(1)
    assert.equal(time.timerCount, 1, 'only the store has a timer')
  })

test('tries a listing again after ten minutes', async (t) => {
  const { store, time, change, wait } = await setUp(t, 6, 1_000)
  for (const [elapsed, isListed] of [
    [0, true],
    [599_000, false],
    [600_000, true],
  ] as const) {
    time.elapsed = elapsed
    store.requests.length = 0
    change('lock', [5])
    const { stop, freed } = await wait()
    assert.equal(store.requestsTo(/recurse/).length > 0, isListed)
    change('unlock', [5])
    await time.advance(500)
    assert.deepEqual(freed(), ['5'])
    stop.abort()
    await time.advance(1)
  }
})

test('a poll that is refused lets each candidate try its own lock', async (t) => {
  const { store, time, change, wait } = await setUp(t, 6, 1_000)
  const { freed } = await wait()
  store.intercept = ({ path }) => (path === '/v1/txn' ? answerOf(403, 'Permission denied') : undefined)
  change('set', ['other'])
  await time.advance(500)
  assert.deepEqual(freed(), ['4', '5'])
})

test('a poll that a proxy responds to is an outage', async (t) => {
  const { store, time, change, wait } = await setUp(t, 6, 1_000)
  const { outcomes } = await wait()
  store.intercept = ({ path }) => (path === '/v1/txn' ? answerOf(200, {}) : undefined)
  change('set', ['other'])
  await time.advance(500)
  assert.ok(outcomes[5].result instanceof StoreUnavailable)
})

test('sends no further poll while one is under way', async (t) => {
  const { store, time, change, wait } = await setUp(t, 6, 1_000)
  await wait()
  store.requests.length = 0
  store.responseDelayOf = ({ path }) => (path === '/v1/txn' ? 3_000 : 0)
  for (let n = 0; n < 29; n++) {
    change('set', [`other-${n}`])
    await time.advance(100)
  }
  assert.equal(store.requestsTo(/txn/).length, 1)
})

test('notices each release at once without a listing', async (t) => {
  const { time, change, wait } = await setUp(t, 10, 1_000)
  const { freed } = await wait()
  await time.advance(6_000)
  for (let n = 0; n < 10; n++) {
    change('unlock', [n])
    await time.advance(100)
    assert.equal(freed().length, n + 1)
  }
  assert.equal(time.timerCount, 1, 'only the store has a timer')
})

test('notices a release that came before its call joined the poll', async (t) => {
  const { store, time, change, wait } = await setUp(t, 6, 1_000)
  store.responseDelayOf = ({ path }) => (path.endsWith('lead/5') ? 700 : 0)
  const { freed } = await wait()
  change('unlock', [5])
  await time.advance(710)
  assert.deepEqual(freed(), ['5'])
})

test('limits its reads while other names change all the time', async (t) => {
  const { store, time, change, wait } = await setUp(t, 6, 1_000)
  await wait()
  store.responseChars = 0
  for (let n = 0; n < 100; n++) {
    change('set', [`other-${n}`])
    await time.advance(100)
  }
  const polls = store.requestsTo(/txn/).length
  assert.ok(polls <= 50, `${polls} polls`)
  assert.ok(store.responseChars < 5_000, `${store.responseChars} characters`)
})

for (const obstacle of ['other keys change all the time', 'it may not list any keys'])
  test(`notices each release at once while ${obstacle}`, async (t) => {
    const { store, time, change, endSession, wait } = await setUp(t, 10, 1_000)
    if (obstacle === 'it may not list any keys')
      store.intercept = ({ path }) =>
        /recurse|keys/.test(path) ? answerOf(403, 'Permission denied') : undefined
    const { freed } = await wait()
    for (let n = 0; n < 60; n++) {
      change('set', [`other-${n}`])
      await time.advance(100)
    }
    for (let n = 0; n < 10; n++) {
      change('unlock', [n])
      endSession()
      await time.advance(100)
      assert.equal(freed().length, n + 1)
    }
    assert.equal(time.timerCount, 1, 'only the store has a timer')
  })

for (const [sessions, answerTo, maxPolls] of [
  ['change all the time', (n: number) => answerOf(200, [], n), 200],
  ['cannot be watched', () => answerOf(403, 'Permission denied'), 23],
  ['have no index', () => answerOf(200, []), 23],
] as const)
  test(`polls at a limited rate if sessions ${sessions}`, async (t) => {
    const { store, time, wait } = await setUp(t, 6, 1_000)
    store.intercept = ({ path }) => {
      if (path.includes('session/node')) return answerTo(store.requests.length)
      return path.includes('keys') ? answerOf(403, 'Permission denied') : undefined
    }
    await wait()
    await time.advance(10_000)
    const polls = store.requestsTo(/txn/).length
    assert.ok(polls >= 19 && polls <= maxPolls, `${polls} polls`)
    assert.ok(time.timerCount < 10, `${time.timerCount} timers`)
  })

for (const [permission, prefix, refused] of [
  ['may list only the inside of the folder of locks', '', /lead\?/],
  ['may list only the inside of its own folder', 'shop/', /(lead|shop)\?/],
  ['may list nothing', '', /recurse|keys/],
  ...['shop-', 'shard', 'my job ', 'café/', '.x', '🌱'].map(
    (prefix) => [`may list everything, and its names begin with "${prefix}"`, prefix, /^$/] as const,
  ),
] as const)
  test(`makes no request for the sessions and locks of others if it ${permission}`, async (t) => {
    const { store, time, change, endSession, wait } = await setUp(t, 10, 1_000, prefix)
    store.intercept = ({ path }) => (refused.test(path) ? answerOf(403, 'Permission denied') : undefined)
    const { freed } = await wait()
    await time.advance(6_000)
    store.requests.length = 0
    for (let n = 0; n < 30; n++) {
      if (prefix !== '') change('lock', [`other-${n}`])
      endSession()
      await time.advance(100)
    }
    assert.equal(store.requests.length, 0)
    change('unlock', [`${prefix}7`])
    await time.advance(100)
    assert.deepEqual(freed(), [`${prefix}7`])
  })

test('polls by its timer if the prefix that should have no keys has one', async (t) => {
  const { store, time, change, wait } = await setUp(t, 10, 1_000)
  change('set', [',odd'])
  store.intercept = ({ path }) => (path.includes('lead?') ? answerOf(403, 'Permission denied') : undefined)
  const { freed } = await wait()
  await time.advance(6_000)
  change('unlock', [7])
  await time.advance(500)
  assert.deepEqual(freed(), ['7'])
})

for (const [sessions, maxPolls, maxDelayMs] of [
  ['can', 15, 100],
  ['cannot', 85, 300],
] as const)
  test(`limits its polls beside the writes of other leaders if sessions ${sessions} be watched`, async (t) => {
    const { store, change, endSession, wait } = await setUp(t, 10, 1_000)
    if (sessions === 'cannot')
      store.intercept = ({ path }) => (path.includes('session/node') ? answerOf(200, []) : undefined)
    const { freed } = await wait()
    await writeAsOtherLeader(store, 6_000)
    store.requests.length = 0
    await writeAsOtherLeader(store, 20_000)
    const polls = store.requestsTo(/txn/).length
    assert.ok(polls <= maxPolls, `${polls} polls`)
    for (let n = 0; n < 10; n++) {
      change('unlock', [n])
      endSession()
      await writeAsOtherLeader(store, maxDelayMs)
      assert.equal(freed().length, n + 1)
      await writeAsOtherLeader(store, 3_300)
    }
  })

test('notices a lock that is freed by hand at once, beside the writes of other leaders', async (t) => {
  const { store, time, change, wait } = await setUp(t, 10, 1_000)
  const { freed } = await wait()
  await writeAsOtherLeader(store, 6_000)
  for (let n = 0; n < 10; n++) {
    change('unlock', [n])
    await time.advance(100)
    assert.equal(freed().length, n + 1)
    await writeAsOtherLeader(store, 3_300)
  }
})

test('limits its polls if a cache responds to each query at once', async (t) => {
  const { store, time, wait } = await setUp(t, 6, 1_000)
  store.intercept = ({ path }) => (path.includes('keys') ? answerOf(404, '', 7) : undefined)
  store.responseDelayOf = () => 5
  await wait()
  await time.advance(5_000)
  const polls = store.requestsTo(/txn/).length
  assert.ok(polls >= 15 && polls <= 35, `${polls} polls`)
})

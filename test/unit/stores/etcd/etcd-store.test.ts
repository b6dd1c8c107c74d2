/** `etcd()` with a model of etcd, in virtual time. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, type TestContext, test } from 'node:test'
import { ClusterLeft, InvalidArgument, InvalidOption } from '../../../../src/errors/errors.ts'
import { JoinFailed, JoinRefused, JoinUnconfirmed } from '../../../../src/errors/joins.ts'
import { etcd, StoreRefused, StoreUnavailable } from '../../../../src/stores/etcd/index.ts'
import { textAt } from '../../../../src/stores/lead/requests.ts'
import { FakeMember } from '../fake-member.ts'
import { answerOf, ModelStore, SILENCE_MS, USER } from '../model-store.ts'
import { outcomeOf } from '../virtual-time.ts'

const [OWN, OTHER] = ['127.0.0.1:7946', '127.0.0.2:7946']

function setUp(t: TestContext) {
  const server = new ModelStore(t, 'etcd')
  const member = new FakeMember()
  const open = (options: object = {}) =>
    etcd({ url: server.url, user: USER, logger: server.log.logger, ...options })
  const store = open()
  const send = (path: string, body: object) =>
    server.model.answer(
      { path, body, timeout: 0, authorization: { authorization: 'a token of 1' } },
      server.time.now(),
    )
  return {
    server,
    time: server.time,
    lines: server.log.lines,
    member,
    open,
    store,
    send,
    seeds: store.seeds('shop'),
    meet: (options = {}) => server.time.settled(store.meet(member.cluster, 'shop', options)),
    register: (cluster = 'shop') =>
      send('/v3/kv/put', { key: btoa(`/folkmoot/members/${cluster}/other`), value: btoa(OTHER) }),
    respond(pattern: RegExp, status: number, body: unknown) {
      server.intercept = ({ path }) => (pattern.test(path) ? answerOf(status, body) : undefined)
    },
  }
}

describe('meet()', () => {
  test('starts a cluster, keeps its address with one lease, and ends it and all terms at a drain', async (t) => {
    const { server, time, member, store, seeds, meet, register } = setUp(t)
    for (const cluster of ['shop0', 'shop-2']) register(cluster)
    const join = t.mock.method(member, 'join')
    await meet()
    await time.advance(65_000)
    assert.equal(server.requestsTo(/range/).length, 3)
    assert.deepEqual(await seeds(), [OWN])
    assert.equal(server.requestsTo(/grant|revoke/).length, 1)
    assert.equal(join.mock.callCount(), 0)
    const led = store.lead('job', ({ signal }) => once(signal, 'abort'))
    await time.advance(1)
    assert.equal(textAt(server.requestsTo(/txn/)[0].body, 'success', 0, 'requestPut', 'value'), btoa('web'))
    member.become('draining')
    await time.settled(led)
    assert.equal(server.requestsTo(/keepalive/).length, 6)
    assert.deepEqual(await seeds(), [])
  })

  test('registers again when its lease has ended', async (t) => {
    const { time, seeds, meet, send } = setUp(t)
    await meet()
    send('/v3/lease/revoke', { ID: '1' })
    await time.advance(10_000)
    assert.deepEqual(await seeds(), [OWN])
  })

  test('joins only the addresses that it does not list', async (t) => {
    const { time, member, meet, register } = setUp(t)
    register()
    member.others = [{ name: 'other', address: '127.0.0.2', port: 7946 }]
    await meet()
    await time.advance(30_000)
    member.others = []
    await time.advance(30_000)
    assert.deepEqual(member.joined, [OTHER])
  })

  for (const [before, addresses] of [
    [7, [OWN]],
    [8, []],
  ] as const)
    test(`keeps ${addresses.length} addresses with ${before} members before it`, async (t) => {
      const { server, time, member, seeds, meet } = setUp(t)
      await meet()
      member.others = Array.from({ length: before }, (_, port) => ({
        name: `a${port}`,
        address: '127.0.0.2',
        port,
      }))
      await time.advance(30_000)
      assert.equal(server.requestsTo(/range/).length, 1 + addresses.length)
      assert.deepEqual(await seeds(), addresses)
    })

  for (const error of [
    new JoinFailed([]),
    new JoinUnconfirmed('silent', '', []),
    new JoinRefused('busy', '', []),
  ])
    test(`warns and tries again after ${error.name}`, async (t) => {
      const { time, lines, member, meet, register } = setUp(t)
      register()
      t.mock.method(member, 'join', () => Promise.reject(error), { times: 1 })
      await meet()
      assert.ok(time.elapsed > 0)
      assert.deepEqual(member.joined, [OTHER])
      assert.match(lines.join(), /cannot be joined yet/)
    })

  test('rejects a permanent refusal, and removes its address', async (t) => {
    const { member, seeds, meet, register } = setUp(t)
    register()
    member.join = () => Promise.reject(new JoinRefused('key', '', []))
    await assert.rejects(meet(), JoinRefused)
    assert.deepEqual(await seeds(), [OTHER])
  })

  test('tries again until its signal if its address was not stored', async (t) => {
    const { time, lines, meet, respond } = setUp(t)
    respond(/put/, 404, 'requested lease not found')
    const stop = new AbortController()
    time.start(2_000, () => stop.abort(new Error('enough')))
    await assert.rejects(meet({ signal: stop.signal }), /enough/)
    assert.deepEqual(lines, [])
  })

  test('warns once of a lasting problem with later joins, and again after a success', async (t) => {
    const { time, lines, member, meet, register } = setUp(t)
    await meet()
    register()
    const refusal = new JoinRefused('key', '', [])
    const counts: number[] = []
    for (const error of [new JoinFailed([]), refusal, refusal, undefined, refusal]) {
      member.join = () => (error === undefined ? Promise.resolve() : Promise.reject(error))
      await time.advance(30_000)
      counts.push(lines.length)
    }
    assert.deepEqual(counts, [0, 1, 1, 1, 2])
  })
})

test('disposal waits until its address and its locks are gone, and closes the connections', async (t) => {
  const { server, time, store, seeds, meet } = setUp(t)
  await meet()
  const led = outcomeOf(store.lead('job', ({ signal }) => once(signal, 'abort')))
  await time.advance(1)
  server.requestDelayOf = ({ body }) => (textAt(body, 'ID') === '1' ? 200 : 0)
  await time.settled(store[Symbol.asyncDispose]())
  assert.equal(led.state, 'resolved')
  assert.equal(server.http.connections, 0)
  assert.deepEqual(await seeds(), [])
})

test('rejects invalid arguments', async (t) => {
  const { open, store, meet } = setUp(t)
  assert.throws(() => open({ address: '' }), InvalidArgument)
  assert.throws(() => open({ url: [5] }), InvalidOption)
  await assert.rejects(meet({ timeout: 1 }), InvalidArgument)
  const [longest, work] = ['x'.repeat(128), () => undefined]
  store.seeds(longest)
  for (const name of ['', 'a/b', `${longest}x`, ['a']])
    assert.throws(() => Reflect.apply(store.seeds, store, [name]), InvalidArgument)
  for (const ttl of [2_000, 3_600_000]) await store.lead(longest, work, { ttl })
  const options = [
    ...[1_999, 3_600_001, 2_000.5, '2000'].map((ttl) => ({ ttl })),
    ...[null, { waitFor: work }, { localMember: work }].map((cluster) => ({ cluster })),
    { signal: {} },
    { timeout: 1 },
  ]
  for (const call of [
    ['', work],
    [5, work],
    [`${longest}x`, work],
    ['job'],
    ...options.map((one) => ['job', work, one]),
  ])
    await assert.rejects(Reflect.apply(store.lead, store, call), InvalidArgument)
})

describe('lead()', () => {
  test('shares three waits of its member among all calls, and ends them', async (t) => {
    const { server, member, store } = setUp(t)
    server.responseDelayOf = () => SILENCE_MS
    const leads = ['a', 'b'].map((name) => store.lead(name, () => undefined, { cluster: member.cluster }))
    assert.equal(member.waits.size, 3)
    member.become('leaving')
    await Promise.all(leads.map((led) => assert.rejects(led, ClusterLeft)))
    assert.equal(member.waits.size, 0)
  })

  test('leads again after the member of meet() has left', async (t) => {
    const { time, member, store, meet } = setUp(t)
    await meet()
    member.become('left')
    await time.advance(1)
    assert.equal(await store.lead('job', () => 'led'), 'led')
  })
})

describe('requests', () => {
  test('go to addresses as etcdctl takes them', async (t) => {
    const { server, open } = setUp(t)
    assert.deepEqual(await open({ url: `127.0.0.1:9, ${new URL(server.url).host}` }).seeds('shop')(), [])
    const tls = () => assert.fail('no certificates')
    await assert.rejects(open({ url: '127.0.0.1:9', tls }).seeds('shop')(), /https:.*no certificates/)
  })

  test('end at the signal of a seed function', async (t) => {
    await assert.rejects(setUp(t).seeds({ signal: AbortSignal.abort(new Error('enough')) }), /enough/)
  })

  test('share one new token when the old one is refused', async (t) => {
    const { server, time, seeds } = setUp(t)
    await seeds()
    server.model.disturb(time.now())
    server.responseDelayOf = () => 10 * server.requests.length
    await time.settled(Promise.all([seeds(), seeds()]))
    assert.equal(server.requestsTo(/authenticate/).length, 2)
  })

  test('count a new token that is refused as an outage, and a missing permission as a refusal', async (t) => {
    const { server, seeds, respond } = setUp(t)
    respond(/range/, 401, 'invalid auth token')
    await assert.rejects(seeds(), StoreUnavailable)
    const answers = [answerOf(401, 'invalid auth token')]
    server.intercept = ({ path }) =>
      path.endsWith('range') ? (answers.pop() ?? answerOf(403, 'permission denied')) : undefined
    for (let n = 0; n < 2; n++) await assert.rejects(seeds(), StoreRefused)
    assert.equal(server.requestsTo(/authenticate/).length, 3)
  })

  test('are refused without a user, if etcd needs one', async (t) => {
    await assert.rejects(setUp(t).open({ user: undefined }).seeds('shop')(), StoreRefused)
  })

  test('have no token if etcd needs none', async (t) => {
    const { server, seeds } = setUp(t)
    server.intercept = ({ path }) =>
      path.endsWith('range')
        ? answerOf(200, { header: { revision: '1' } })
        : answerOf(400, 'authentication is not enabled')
    await seeds()
    assert.equal(server.requests[1].headers.authorization, undefined)
  })

  test('explain a failed login, and log in again afterwards', async (t) => {
    const { open, seeds, respond } = setUp(t)
    respond(/auth/, 400, 'authentication failed')
    await assert.rejects(seeds(), { message: 'etcd refused the user "shop" (400): authentication failed' })
    await assert.rejects(
      open({ user: { ...USER, password: 'secret\n' } }).seeds('shop')(),
      /ends with a line break/,
    )
    respond(/auth/, 200, 'It works')
    await assert.rejects(seeds(), { name: 'StoreUnavailable', message: /not a response from etcd/ })
  })

  for (const [status, error] of [
    [404, /enable-grpc-gateway/],
    [503, StoreUnavailable],
  ] as const)
    test(`tell a missing gateway from an outage: ${status}`, async (t) => {
      const { server, seeds } = setUp(t)
      server.intercept = ({ path }) =>
        path === '/version' ? answerOf(200, { etcdserver: '3.5' }) : answerOf(status, '')
      await assert.rejects(seeds(), error)
    })
})

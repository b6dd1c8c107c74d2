/** Members through the public API, over real sockets, with each choice of threads. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import {
  BindFailed,
  Cluster,
  type ClusterEvent,
  type ClusterOptions,
  EventTooLarge,
  InvalidArgument,
  InvalidOption,
  JoinFailed,
  TagsTooLarge,
  type Threads,
} from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'

const PLACEMENTS: Threads[] = ['per-actor', 'one', 'none']

const start = (t: TestContext, options: ClusterOptions) =>
  tolerantMember(t, { threads: 'per-actor', leavePropagateDelay: 100, ...options })

const until = (what: string, holds: () => boolean) => eventually(what, holds, { every: 20 })

for (const threads of PLACEMENTS) {
  test(`starts as the only member, with TCP and UDP on one port (threads: ${threads})`, async (t) => {
    const cluster = await start(t, { nodeName: 'alone', threads, tags: { role: 'web' } })
    const [member] = cluster.members()
    assert.equal(cluster.memberCount, 1)
    assert.equal(member, cluster.localMember())
    assert.deepEqual(
      [member.name, member.status, member.address, member.tags.role],
      ['alone', 'alive', '127.0.0.1', 'web'],
    )
    assert.ok(member.port > 0)
    assert.deepEqual([member.delegate.current, member.protocol.max], [5, 5])
  })

  test(`delivers its own join to listeners added after create() (threads: ${threads})`, async (t) => {
    const cluster = await start(t, { nodeName: 'alone', threads })
    const received: string[] = []
    cluster.on('member-join', ({ members }) => received.push(...members.map(({ name }) => name)))
    await until('own join', () => received.length > 0)
    assert.deepEqual(received, ['alone'])
  })

  test(`shares events, tags and leaves after a join (threads: ${threads})`, async (t) => {
    const one = await start(t, { nodeName: 'one', threads })
    const two = await start(t, { nodeName: 'two', threads })
    const received: string[] = []
    for (const type of ['member-join', 'member-update', 'member-leave', 'member-failed'] as const) {
      one.on(type, ({ members }) =>
        received.push(...members.map(({ name, status }) => `${type} ${name} ${status}`)),
      )
    }
    one.on('user-event', ({ name, payload, lamportTime, coalesce }) => {
      received.push(`${name} ${Buffer.from(payload)} ${lamportTime} ${coalesce}`)
    })
    const joined = await two.join([addressOf(one)])
    assert.equal(joined.reached, 1)
    assert.equal(two.member('one')?.status, 'alive')
    assert.deepEqual(
      two.members().map(({ name }) => name),
      ['one', 'two'],
    )
    await two.userEvent('deploy', Buffer.from('1.2.3'), { coalesce: true })
    await two.setTags({ role: 'db' })
    assert.equal(two.localMember().tags.role, 'db', 'at once in our own view')
    await until('tags', () => one.member('two')?.tags.role === 'db')
    const { told } = await two.leave()
    assert.equal(told, 1)
    await until('leave', () => one.member('two')?.status === 'left')
    await until(
      'all events',
      () => received.filter((event) => event.includes('two') || event.includes('deploy')).length === 4,
    )
    const [join, ...rest] = received.filter((event) => event !== 'member-join one alive')
    assert.equal(join, 'member-join two alive')
    assert.deepEqual(rest.sort(), ['deploy 1.2.3 1 true', 'member-leave two left', 'member-update two alive'])
  })

  test(`rejects a join without any reached seed (threads: ${threads})`, async (t) => {
    const cluster = await start(t, { nodeName: 'alone', threads })
    await assert.rejects(
      cluster.join(['127.0.0.1:1', 'no.such.host.invalid', 'a:b:c:d', addressOf(cluster)]),
      (error) => {
        assert.ok(error instanceof JoinFailed)
        assert.equal(error.code, 'ERR_JOIN_FAILED')
        assert.deepEqual(
          error.outcomes.map(({ reached }) => reached),
          [false, false, false, false],
        )
        assert.match(error.outcomes[0].error, /ECONNREFUSED/)
        assert.match(error.outcomes[1].error, /ENOTFOUND|EAI_AGAIN|no address/)
        assert.match(error.outcomes[3].error, /our own address/)
        return true
      },
    )
    assert.equal(cluster.state, 'alive')
  })

  test(`rejects events above the size limit (threads: ${threads})`, async (t) => {
    const cluster = await start(t, { nodeName: 'alone', threads })
    const { lamportTime } = await cluster.userEvent('n', new Uint8Array(481))
    assert.equal(lamportTime, 1)
    await assert.rejects(cluster.userEvent('n', new Uint8Array(482)), (error) => {
      assert.ok(error instanceof EventTooLarge)
      assert.deepEqual([error.bytes, error.limit], [513, 512])
      return true
    })
    await assert.rejects(cluster.setTags({ role: 'x'.repeat(600) }), TagsTooLarge)
  })

  test(`rejects calls after leave() and shutdown() (threads: ${threads})`, async (t) => {
    const cluster = await start(t, { nodeName: 'alone', threads })
    const left = cluster.leave()
    assert.equal(cluster.leave(), left)
    assert.deepEqual(await left, { told: 0 })
    assert.equal(cluster.state, 'left')
    for (const call of [
      () => cluster.join(['127.0.0.1:1']),
      () => cluster.userEvent('x'),
      () => cluster.setTags({}),
    ]) {
      await assert.rejects(call, { code: 'ERR_CLUSTER_LEFT' })
    }
    assert.equal((await cluster.stats()).gossip.left, 1)
    const closed = cluster.shutdown()
    assert.equal(cluster.shutdown(), closed)
    await closed
    assert.equal(cluster.state, 'shutdown')
    for (const call of [
      () => cluster.join(['127.0.0.1:1']),
      () => cluster.userEvent('x'),
      () => cluster.setTags({}),
      () => cluster.stats(),
    ]) {
      await assert.rejects(call, { code: 'ERR_CLUSTER_CLOSED' })
    }
    await cluster.leave()
    const events: ClusterEvent[] = []
    for await (const event of cluster.events()) events.push(event)
    assert.deepEqual(events, [], 'an iterator of a closed cluster is at its end')
  })

  test(`rejects create() with BindFailed if the port is taken (threads: ${threads})`, async (t) => {
    const cluster = await start(t, { nodeName: 'first', threads })
    await assert.rejects(
      Cluster.create({ nodeName: 'second', bind: addressOf(cluster), threads }),
      (error) => {
        assert.ok(error instanceof BindFailed)
        assert.ok(error.message.includes(addressOf(cluster)))
        return true
      },
    )
  })

  test(`ends an iteration by signal, break or shutdown (threads: ${threads})`, async (t) => {
    const cluster = await start(t, { nodeName: 'alone', threads })
    const ending = new AbortController()
    const received: string[] = []
    const reading = (async () => {
      for await (const event of cluster.events({ types: ['user-event'], signal: ending.signal })) {
        // The compiler knows that only these types come.
        const type: 'user-event' | 'members' | 'lagged' = event.type
        received.push(type)
      }
    })()
    await cluster.userEvent('one')
    await until('the event', () => received.length === 1)
    ending.abort()
    await reading
    const last = cluster.events()[Symbol.asyncIterator]()
    const waiting = (async () => {
      for (let result = await last.next(); !result.done; result = await last.next())
        received.push(result.value.type)
    })()
    await cluster.shutdown()
    await waiting
  })
}

test('keeps the newest events for a slow reader, and counts the lost ones', async (t) => {
  const cluster = await start(t, { nodeName: 'alone', threads: 'none' })
  const events = cluster.events({ types: ['user-event'], buffer: 10 })
  let delivered = 0
  cluster.on('user-event', () => delivered++)
  for (let i = 0; i < 25; i++) await cluster.userEvent('n', String(i))
  await until('delivery', () => delivered === 25)
  assert.deepEqual((await events.next()).value, { type: 'lagged', count: 15, members: cluster.members() })
  const { value } = await events.next()
  assert.ok(value.type === 'user-event')
  assert.equal(Buffer.from(value.payload).toString(), '15')
  await events.return?.()
})

test('rejects invalid arguments, and names what was expected', async (t) => {
  const cluster = await start(t, { nodeName: 'alone', threads: 'none' })
  const { join, userEvent, setTags } = cluster
  const refusals: [call: () => Promise<unknown>, error: typeof InvalidArgument | typeof InvalidOption][] = [
    [() => cluster.join([]), InvalidArgument],
    [() => Reflect.apply(join, cluster, ['127.0.0.1']), InvalidArgument],
    [() => Reflect.apply(join, cluster, [[7]]), InvalidArgument],
    [() => Reflect.apply(userEvent, cluster, [7]), InvalidArgument],
    [() => cluster.userEvent('n', new Map()), InvalidArgument],
    [() => Reflect.apply(setTags, cluster, [{ role: 7 }]), InvalidOption],
    [() => Reflect.apply(setTags, cluster, [null]), InvalidOption],
    [() => Reflect.apply(join, cluster, [['127.0.0.1'], { timeout: 1 }]), InvalidArgument],
    [() => Reflect.apply(userEvent, cluster, ['n', '', { coalesced: true }]), InvalidArgument],
    [() => Reflect.apply(userEvent, cluster, ['n', '', null]), InvalidArgument],
    [() => Reflect.apply(cluster.forceLeave, cluster, ['n', { force: true }]), InvalidArgument],
    [() => Reflect.apply(cluster.waitFor, cluster, [{ status: 'dead' }, 1]), InvalidArgument],
    [() => Reflect.apply(cluster.waitFor, cluster, [{}, 9, { timeout: 1 }]), InvalidArgument],
    [() => Reflect.apply(cluster.drain, cluster, [{ until: 5 }]), InvalidArgument],
  ]
  for (const [call, error] of refusals) await assert.rejects(call, error)
  // Misspelt filters, which would otherwise select every member.
  const { members, query, events } = cluster
  assert.throws(() => Reflect.apply(members, cluster, [{ role: 'db' }]), /there is no option role, only name/)
  assert.throws(
    () => Reflect.apply(members, cluster, [{ status: 'dead' }]),
    /there is no status dead, only alive/,
  )
  for (const tags of ['web', ['web'], new Map([['role', 'web']])])
    assert.throws(() => Reflect.apply(members, cluster, [{ tags }]), /tags must be an object/)
  for (const tags of [null, false])
    assert.equal(Reflect.apply(members, cluster, [{ tags }]).length, cluster.memberCount)
  assert.throws(() => Reflect.apply(query, cluster, ['n', '', { filter: {} }]), /there is no option filter/)
  assert.throws(() => Reflect.apply(events, cluster, [{ types: 'member-join' }]), /types must be a list/)
  assert.equal(cluster.state, 'alive')
})

test('rejects an aborted join with the reason of its signal', async (t) => {
  const cluster = await start(t, { nodeName: 'alone', threads: 'one' })
  await assert.rejects(
    cluster.join(['127.0.0.1:1'], { signal: AbortSignal.abort(new Error('enough')) }),
    /enough/,
  )
  // A TCP server that accepts connections on this port and never reads.
  const { createServer } = await import('node:net')
  const silent = createServer().listen(0, '127.0.0.1')
  t.after(() => silent.close())
  await new Promise((resolve) => silent.once('listening', resolve))
  const address = silent.address()
  assert.ok(address !== null && typeof address === 'object')
  silent.on('connection', (socket) => t.after(() => socket.destroy()))
  await assert.rejects(cluster.join([`127.0.0.1:${address.port}`], { signal: AbortSignal.timeout(100) }), {
    name: 'TimeoutError',
  })
})

test('drains and shuts down at the end of an await using block', async (t) => {
  const one = await start(t, { nodeName: 'one', threads: 'none' })
  {
    await using two = await Cluster.create({
      nodeName: 'two',
      bind: '127.0.0.1:0',
      threads: 'none',
      ...LOAD_TOLERANT,
      leavePropagateDelay: 100,
    })
    await two.join([addressOf(one)])
  }
  await until('left', () => one.member('two')?.status === 'left')
})

test('joins members over IPv6', async (t) => {
  const one = await start(t, { nodeName: 'one', threads: 'none', bind: '[::1]:0' })
  const two = await start(t, { nodeName: 'two', threads: 'one', bind: '[::1]:0' })
  const { address, port } = one.localMember()
  assert.equal(address, '::1')
  await two.join([`[${address}]:${port}`])
  await eventually('an ack', async () => (await two.stats()).detector['probe.acked-direct'] > 0)
  assert.equal(two.member('one')?.status, 'alive')
})

test('leaves no timer for a pending seed function after shutdown()', async () => {
  const program = `
    const { Cluster } = await import(${JSON.stringify(import.meta.resolve('folkmoot'))})
    const seeds = [() => new Promise(() => {})]
    await (await Cluster.create({ bind: '127.0.0.1:0', threads: 'none', seeds })).shutdown()
    await new Promise(setImmediate)
    console.log(process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length + ' timers')`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])
  assert.equal(stdout.trim(), '0 timers')
})

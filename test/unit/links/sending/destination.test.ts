/** How long a sender remembers a member, and what it tells members that return or are new. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Member } from '../../../../src/mail/member.ts'
import { memberRecord } from '../../../support/member-record.ts'
import { numbers } from '../scene.ts'
import { linked, Script, watch } from '../scripted.ts'

/** Publishes to nobody, for the members whose tag `role` has this value. */
function publishFor({ links }: Script['a'], role: string, topic = 't'): void {
  const audience = { key: role, includes: ({ tags }: Member) => tags.role === role }
  void links.sender.publish(topic, '', [], { audience })
}

test('keeps an idle link for a request of 400 s', async () => {
  const { link, run, request } = await linked()
  const reply = await request('t', { timeout: 500_000 })
  await run(400_000)
  await link.send('response #last =late')
  assert.equal(reply.state, 'late')
})

for (const use of ['publish', 'request', 'subscribers'])
  test(`closes a link 5 minutes after the last ${use}(), and dials a new one for the next`, async () => {
    const { world, a, b, link, run, timeUntil, publish, request } = await linked()
    await publish('t')
    await run(2_000)
    if (use === 'subscribers') void a.links.subscribers.list('t', { key: '', members: () => world.alive })
    else await (use === 'publish' ? publish('t') : request())
    assert.equal(await timeUntil(() => link.isClosed, 400_000), 300_500)
    await publish('t', 'again')
    assert.equal(b.link.take(), 'message t =again')
  })

for (const topic of ['t', 'skipped'])
  test(`remembers a message on "${topic}" for as long as a live member is unreachable`, async () => {
    const { b, link, run, publish } = await linked()
    await publish(topic)
    b.answer = 'reset'
    await link.close()
    await run(310_000)
    b.answer = 'hello'
    b.topics = [topic]
    await run(5_000)
    assert.equal(b.link.take('gap'), 'gap')
  })

test('forgets a member that has left when its link ends', async () => {
  const { a, b, link, run } = await linked()
  b.list('left')
  await run(1_000)
  assert.equal(link.isClosed, false)
  await link.close()
  await run(500)
  assert.equal(a.links.isActive, false)
  assert.deepEqual(a.probed, [])
  assert.equal(a.timers.size, 0)
})

test('closes the link to a member that has left after 5 minutes', async () => {
  const { b, link, timeUntil } = await linked()
  b.list('left')
  assert.equal(await timeUntil(() => link.isClosed, 400_000), 300_500)
})

test('replaces the link for a successor and for a new address, but not for new tags', async () => {
  const { b, link, run, request } = await linked()
  b.list('alive', { tags: { a: '1' } })
  await run()
  assert.equal(link.isClosed, false)
  b.list('left')
  b.list('alive')
  await request()
  assert.equal(link.isClosed, true)
  assert.equal(b.link.isClosed, false)
  b.list('alive', { address: '127.0.0.2' })
  await run()
  assert.equal(b.link.isClosed, true)
})

test('holds a request for an unknown name for exactly a second, or until the member is listed as gone', async () => {
  const { world, a, run, timeUntil } = await linked()
  await run(120)
  const [one, other] = ['c', 'd'].map((name) => watch(a.request(name, 't')))
  world.list('d', 'left')
  await run()
  assert.equal(other.state, 'not-alive')
  assert.equal(await timeUntil(() => one.state === 'not-alive'), 1_000)
})

test('holds a named message for a member that has failed, also while that changes', async () => {
  const { a, b, run, publish } = await linked()
  b.list('failed')
  await publish('t', 'held', 'b')
  b.list('left')
  await run(900)
  assert.equal(a.links.ending.mayLackSince(0), true)
  b.list('alive')
  await run()
  assert.equal(b.link.take(), 'message t =held')
})

test('dials no member without links', async () => {
  const { b, run, publish } = new Script()
  b.list('alive', { delegate: { min: 2, max: 5, current: 5 } })
  await publish('t', '', 'b')
  await run(2_000)
  assert.deepEqual(b.dials, [])
})

for (const [topic, isConfirmed, hasGap] of [
  ['t', true, false],
  ['t', false, true],
  ['skipped', true, true],
] as const)
  test(`keeps only a mark a minute after a failure: topic ${topic}, confirmed ${isConfirmed}`, async () => {
    const { a, b, link, run, timeUntil, publish } = await linked()
    await run(1_000)
    await publish(topic)
    if (isConfirmed) await link.confirm()
    await link.close()
    b.answer = 'reset'
    await run(1_000)
    b.list('failed')
    assert.equal(await timeUntil(() => !a.links.isActive, 70_000), 60_500)
    b.list('failed')
    b.answer = 'hello'
    b.list('alive')
    await run(500)
    assert.equal(b.link.take(), hasGap ? 'gap' : '')
    assert.equal(a.links.ending.mayLackSince(60_000), hasGap)
  })

for (const [name, before, during, dials] of [
  ['only earlier messages', ['web'], [], 0],
  ['messages for others', ['web'], ['db'], 0],
  ['a repeated filter', ['web'], ['web'], 1],
  ['one of several filters', ['web', 'db'], ['web', 'db'], 1],
  ['1,024 other filters', [], numbers(1_024), 0],
  ['1,025 other filters', [], numbers(1_025), 1],
  ['new filters that displace only earlier ones', ['db', 'old'], ['db', ...numbers(1_023)], 0],
] as const)
  test(`reports ${dials} gaps to a member that returns after ${name}`, async () => {
    const { a, b, run } = new Script()
    void a.links.sender.publish('t', '', [])
    for (const role of before) publishFor(a, role)
    b.list('failed', { tags: { role: 'web' } })
    for (const role of during) publishFor(a, role)
    b.list('failed')
    b.list('alive')
    await run()
    assert.deepEqual(
      b.dials.map((one) => one.link.take()),
      dials === 0 ? [] : ['gap'],
    )
  })

const JOINED = { joined: () => ['b'], failures: new Map() }

for (const [afterMs, joinedForMs, expected] of [
  [100, 100, ['gap']],
  [100, 99, ['']],
  [60_000, 60_000, ['gap']],
  [60_001, 70_000, []],
] as const)
  test(`sends [${expected}] to a member that is listed ${afterMs} ms after a message, and ${joinedForMs} ms after its join`, async () => {
    const { a, b, run } = new Script()
    for (const ms of [10, afterMs]) {
      void a.links.sender.publish('t', '', [])
      await run(ms)
    }
    b.hello = { joinedForMs }
    a.links.onMembersChanged(JOINED)
    await run(500)
    assert.deepEqual(
      b.dials.map((one) => one.link.take()),
      expected,
    )
    assert.equal(a.links.ending.mayLackSince(0), false)
    await b.dials.at(0)?.link.close()
    await run(500)
    assert.deepEqual(b.dials.length, expected.length)
  })

for (const [name, roles, topics, expected] of [
  ['an older filter', ['web', 'db', 'x'], ['t'], ['gap']],
  ['8 other filters', [...numbers(8), '3', '4'], ['t'], []],
  ['9 other filters', numbers(9), ['t'], ['gap']],
  ['1,024 other topics', ['web', 'db'], numbers(1_024), ['']],
  ['1,025 other topics', ['web'], numbers(1_025), ['gap']],
] as const)
  test(`sends [${expected}] to a new member after messages with ${name}`, async () => {
    const { a, b, run } = new Script()
    for (const role of roles) for (const topic of topics) publishFor(a, role, topic)
    b.list('alive', { tags: { role: 'web' } })
    a.links.onMembersChanged(JOINED)
    await run()
    assert.deepEqual(
      b.dials.map((one) => one.link.take()),
      expected,
    )
  })

test('tells a new member nothing of named messages, or of those before its own join', async () => {
  const { a, b, run, publish } = new Script({ joinedAt: () => 1 })
  void a.links.sender.publish('t', '', [])
  await run(1)
  await publish('t', '', 'c')
  a.links.onMembersChanged(JOINED)
  await run()
  assert.deepEqual(b.dials, [])
})

test('keeps no state for itself, an agent or a departed member as newcomers', () => {
  const { world, a, b } = new Script()
  b.list('left')
  world.list('a', 'alive')
  const agent = { delegate: { min: 2, max: 5, current: 5 } }
  world.list('c', 'failed')
  world.list('d', 'failed', agent)
  void a.links.sender.publish('t', '', [])
  world.list('c', 'alive', agent)
  world.list('d', 'alive')
  a.links.onMembersChanged({
    joined: () => ['a', 'b', 'c', 'gone'],
    failures: new Map([['gone', undefined]]),
  })
  assert.equal(a.links.isActive, false)
})

test('holds nothing more for a member that was alive in between', async () => {
  const { b, link, run, publish, request } = await linked()
  b.list('left')
  await publish('t', '', 'b')
  b.answer = 'greeting'
  await link.close()
  b.list('alive')
  const reply = await request()
  b.list('failed')
  await run()
  assert.equal(reply.state, 'not-alive')
})

test('drops what it holds for an unknown member at the shutdown', async () => {
  const { a, publish } = new Script()
  await publish('t', '', 'unknown')
  await a.links.close(new Error())
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('does not take a member that returns after a short failure for a newcomer', async () => {
  const listed = { member: { ...memberRecord('b'), address: '127.0.0.1', port: 10_001 } }
  const { a, b, link, run, publish } = await linked({
    member: (name) => (name === 'b' ? listed.member : undefined),
  })
  await publish('t')
  await link.confirm()
  for (const status of ['failed', 'alive'] as const) {
    listed.member = { ...listed.member, status }
    a.links.onMembersChanged(JOINED)
  }
  await run()
  assert.equal(b.link.take(), 'complete')
})

test('keeps what a new member has missed until a link has brought its topics', async () => {
  const { a, b, run } = new Script()
  void a.links.sender.publish('t', '', [])
  b.answer = 'reset'
  a.links.onMembersChanged(JOINED)
  await run()
  b.answer = 'hello'
  b.hello = { joinedForMs: 50 }
  b.topics = ['t', ...numbers(300)]
  await run(50)
  assert.equal(b.link.take(), 'gap')
})

test('keeps an old topic apart when 1,024 are remembered', async () => {
  const { a, b, run } = new Script()
  for (const topic of numbers(1_024)) publishFor(a, 'db', topic)
  publishFor(a, 'web', '0')
  b.list('alive', { tags: { role: 'web' } })
  a.links.onMembersChanged(JOINED)
  await run()
  assert.equal(b.link.take(), '')
})

test('keeps an idle link whose message is unconfirmed', async () => {
  const { b, link, run, publish } = await linked()
  link.isPaused = true
  b.answer = 'greeting'
  await publish('t')
  await run(302_000)
  assert.equal(link.isClosed, false)
})

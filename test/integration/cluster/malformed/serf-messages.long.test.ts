/**
 * Malformed Serf messages on the sockets of a live member: Lamport times near 2^64, a prune of
 * a live member, empty and broken filters and payloads, 10,000 names, slow regular
 * expressions, and names with line feeds. All are counted or dropped. The member, its cluster
 * and its clocks stay as before.
 */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { type Body, encodeTree } from 'folkmoot/wire'
import { SnapshotContent } from '../../../../src/dispatch/files/snapshot-format.ts'
import type { QueryFields } from '../../../../src/wire/messages/queries.ts'
import { encodeNameFilter, encodeTagFilter } from '../../../../src/wire/messages/query-filters.ts'
import { queryMessage } from '../../../support/actors/dispatch-alone.ts'
import { leaveIntent, userEvent } from '../../../support/actors/gossip-alone.ts'
import { folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { assertAnswersPing, listener, until } from '../../../support/malformed-input.ts'
import { ipv4Bytes } from '../../../support/messages.ts'
import { utf8 } from '../../../support/text.ts'

/** The number of names in each flood. */
const NAMES = 10_000
/** Names that a metric lists. All others are counted together. */
const MAX_LISTED_NAMES = 100
/** The number of packets between two pauses. */
const BURST = 200

interface Fixture {
  alpha: Cluster
  beta: Cluster
  received: Buffer[]
  /** User events that alpha's application received; its queries are below. */
  events: string[]
  queries: string[]
  send(...messages: Uint8Array[]): Promise<void>
  ask(words: Partial<QueryFields>): Uint8Array
  count(name: string): Promise<number>
  snapshot(): SnapshotContent
}

async function startFixture(t: TestContext): Promise<Fixture> {
  const folder = folderOf(t)
  const snapshotPath = join(folder, 'snapshot')
  // A prune takes effect after the sum of these two.
  const times = { broadcastTimeout: 800, leavePropagateDelay: 200 }
  const options = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', threads: 'one', ...times } as const
  const tags = { role: `${'a'.repeat(60)}!` }
  const alpha = await Cluster.create({ ...options, nodeName: 'alpha', snapshotPath, tags })
  const beta = await Cluster.create({ ...options, nodeName: 'beta' })
  t.after(() => Promise.all([alpha.shutdown(), beta.shutdown()]))
  const { address, port } = alpha.localMember()
  await beta.join([`${address}:${port}`])
  await until(() => (alpha.member('beta')?.statusTime ?? 0) > 0, 'two members, and the word of the join')
  const { socket, received } = await listener(t)
  const own = socket.address()
  const events: string[] = []
  const queries: string[] = []
  alpha.on('user-event', ({ name }) => events.push(name))
  alpha.on('query', ({ name }) => queries.push(name))
  return {
    ...{ alpha, beta, received, events, queries },
    send: async (...messages) => {
      for (const [i, message] of messages.entries()) {
        socket.send(message, port, address)
        if (i % BURST === BURST - 1) await sleep(10)
      }
      await sleep(100)
    },
    ask: (words) =>
      queryMessage({
        address: ipv4Bytes(own.address),
        port: own.port,
        source: utf8('beta'),
        lamportTime: 5,
        flags: 1,
        ...words,
      }),
    count: async (name) => {
      const { gossip, dispatch } = await alpha.stats()
      return (gossip[name] ?? 0) + (dispatch[name] ?? 0)
    },
    snapshot: () => SnapshotContent.read(readFileSync(snapshotPath), 'forget').content,
  }
}

/**
 * Checks that both members are alive, a ping is answered, and a new event and query still arrive.
 */
async function assertUnharmed(t: TestContext, { alpha, beta, events }: Fixture): Promise<void> {
  const listed = (cluster: Cluster) => cluster.members().map(({ name, status }) => `${name} ${status}`)
  for (const cluster of [alpha, beta]) assert.deepEqual(listed(cluster), ['alpha alive', 'beta alive'])
  await assertAnswersPing(t, alpha.localMember())
  await beta.userEvent('true')
  await until(() => events.includes('true'), 'a real event')
  beta.on('query', (query) => query.respond('yes'))
  const { answers } = await alpha.query('real', '', { nodes: ['beta'], timeout: 30_000 }).finished
  assert.equal(answers.length, 1)
}

const serf = (name: string, fields: Body): Uint8Array =>
  encodeTree({ type: 'user', payload: { type: 'message', name, fields } })

test('refuses Lamport times near 2^64 in every message', async (t) => {
  const fixture = await startFixture(t)
  const before = (await fixture.alpha.stats()).serf
  // The last time can be read, but is refused as too far ahead.
  for (const LTime of [2n ** 64n - 1n, 2n ** 64n - 2n, 2n ** 63n, 2n ** 53n + 1n, 2n ** 50n]) {
    await fixture.send(
      serf('userEvent', { CC: false, LTime, Name: 'far', Payload: null }),
      serf('join', { LTime, Node: 'beta' }),
      serf('leave', { LTime, Node: 'beta', Prune: true }),
      serf('leave', { LTime, Node: 'nobody', Prune: false }),
      serf('queryResponse', { Flags: 0, From: 'beta', ID: 1, LTime, Payload: null }),
    )
  }
  await until(
    async () => (await fixture.count('drop.intent')) + (await fixture.count('drop.lamport-time')) > 0,
    'counted',
  )
  const after = (await fixture.alpha.stats()).serf
  for (const clock of ['member_time', 'event_time', 'query_time'])
    assert.equal(after[clock], before[clock], clock)
  assert.deepEqual(fixture.events, [])
  await assertUnharmed(t, fixture)
})

test('keeps a live member that is pruned', async (t) => {
  const fixture = await startFixture(t)
  const { member_time: time } = (await fixture.alpha.stats()).serf
  const lie = serf('leave', { LTime: Number(time) + 3, Node: 'beta', Prune: true })
  await fixture.send(lie)
  // The member refutes the prune when it receives it, or is asked when the time of the
  // prune is over.
  await until(() => fixture.alpha.member('beta')?.status === 'alive', 'alive again')
  await sleep(1_500)
  await until(() => fixture.alpha.member('beta')?.status === 'alive', 'alive after the time of the prune')
  await assertUnharmed(t, fixture)
})

test('ignores empty names, payloads and filters, and invalid filters', async (t) => {
  const fixture = await startFixture(t)
  const filters: (readonly Uint8Array[])[] = [
    [new Uint8Array(0)],
    [encodeNameFilter([])],
    [Uint8Array.of(0)],
    [Uint8Array.of(1)],
    [Uint8Array.of(7, 0x90)],
    [Uint8Array.of(1, 0xc1)],
    [encodeTagFilter('role', '(?=a)')],
    [encodeTagFilter('role', '(')],
  ]
  await fixture.send(
    ...filters.map((list, id) => fixture.ask({ id, filters: [...list] })),
    ...['_serf_install-key', '_serf_use-key', '_serf_remove-key', '_serf_conflict', '_serf_nothing'].map(
      (name, i) =>
        fixture.ask({
          id: 100 + i,
          name: utf8(name),
          payload: i % 2 === 0 ? null : new Uint8Array(0),
          flags: 0,
        }),
    ),
    Uint8Array.of(8),
    ...[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 255].map((type) => Uint8Array.of(8, type)),
    fixture.ask({ id: 200, name: new Uint8Array(0), filters: [], flags: 0 }),
    userEvent('', 2),
  )
  await until(
    () => fixture.queries.length > 0 && fixture.events.length > 0,
    'what is empty but whole is heard',
  )
  assert.deepEqual([fixture.queries, fixture.events], [[''], ['']])
  await until(async () => (await fixture.count('drop.query-filter')) >= 5, 'the filters are counted')
  assert.ok((await fixture.count('drop.serf-type')) >= 5)
  // Members outside a filter acknowledge nothing. The responses are those about keys and the name.
  await until(() => fixture.received.length >= 4, 'answers to the queries of Serf itself')
  await assertUnharmed(t, fixture)
})

test('stays responsive under slow regular expressions', async (t) => {
  const fixture = await startFixture(t)
  const patterns = [
    '(a+)+$',
    '(a|aa)+$',
    '(.*a){25}$',
    '(a*)*b',
    '((a{1,100}){1,100}){1,100}',
    `${'(a?)'.repeat(90)}!`,
  ]
  const flood = Array.from({ length: 300 }, (_, id) =>
    fixture.ask({ id, filters: [encodeTagFilter('role', patterns[id % patterns.length])] }),
  )
  await fixture.send(...flood)
  await until(async () => (await fixture.count('serf.queries')) >= 250, 'they are read')
  await assertUnharmed(t, fixture)
})

test('counts 20,000 names of events and queries within a bound', async (t) => {
  const fixture = await startFixture(t)
  const forged = '\nclock: 900\nevent-clock: 900000\nalive: ghost 127.0.0.1:1'
  const flood = [
    ...Array.from({ length: NAMES }, (_, i) => userEvent(`e${i}`, 2 + (i >> 4))),
    ...Array.from({ length: NAMES }, (_, id) =>
      fixture.ask({ id, lamportTime: 5 + (id >> 4), name: utf8(`q${id}`), flags: 0, timeout: 60_000 }),
    ),
  ]
  // A full socket drops packets, so each part waits until the member has read the one before.
  for (let at = 0; at < flood.length; at += 5 * BURST) {
    await fixture.send(...flood.slice(at, at + 5 * BURST))
    await assertAnswersPing(t, fixture.alpha.localMember())
  }
  const last = [
    userEvent(forged, 700),
    fixture.ask({ id: 1, lamportTime: 700, name: utf8(forged), flags: 0 }),
    leaveIntent(`beta${forged}`, 20),
  ]
  // On a busy machine the socket is full at the end of a flood, so these are sent until
  // they arrive.
  await until(async () => {
    await fixture.send(...last)
    return fixture.events.includes(forged) && fixture.queries.includes(forged)
  }, 'the last of each')
  // Bounded queues drop some. More names than the metrics may list have arrived all the same.
  assert.ok(Math.min(fixture.events.length, fixture.queries.length) > 2 * MAX_LISTED_NAMES)
  for (const metric of await fixture.alpha.metrics()) {
    const { name, values } = metric
    if (name === 'serf.events.name' || name === 'serf.queries.name')
      assert.ok(values.length <= MAX_LISTED_NAMES + 1, name)
  }
  assert.ok((await fixture.count('unanswered_queries')) <= 4_096)
  await assertUnharmed(t, fixture)
  await fixture.alpha.shutdown()
  const { alive, failed, clocks } = fixture.snapshot()
  assert.deepEqual([[...alive.keys()].sort(), [...failed.keys()]], [['alpha', 'beta'], []])
  assert.ok(clocks.event < 900 && clocks.member < 900 && clocks.query < 900, JSON.stringify(clocks))
})

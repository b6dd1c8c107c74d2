/**
 * Supervision: a member stays a member when one of its actors throws or its thread ends,
 * whichever threads it uses.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster, ClusterEvent, ClusterOptions } from 'folkmoot'
import type { ActorName } from '../../../../src/errors/errors.ts'
import { ActorExited } from '../../../../src/errors/errors.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Fault, type Faults, plant } from '../../../support/faults/faults.ts'
import { tolerantMember } from '../../../support/members.ts'
import { textOf } from '../../../support/text.ts'

let last = 0

interface Subject {
  cluster: Cluster
  faults: Faults
  events: ClusterEvent[]
}

async function member(t: TestContext, options: ClusterOptions = {}): Promise<Subject> {
  last += 1
  const nodeName = options.nodeName ?? `crash-${process.pid}-${last}`
  const faults = plant(nodeName)
  const cluster = await tolerantMember(t, { threads: 'per-actor', ...options, nodeName })
  const events: ClusterEvent[] = []
  const reading = (async () => {
    for await (const event of cluster.events()) events.push(event)
  })()
  t.after(() => reading)
  return { cluster, faults, events }
}

function endpointOf({ address, port }: { address: string; port: number }): string {
  return `${address}:${port}`
}

function restarts(events: ClusterEvent[]) {
  return events.filter((event) => event.type === 'restarted')
}

/** The member events, each as its type and the name of the member. */
function membersIn(events: ClusterEvent[]): string[] {
  return events.flatMap((event) =>
    'members' in event ? event.members.map(({ name }) => `${event.type} ${name}`) : [],
  )
}

// With one thread for all actors, their start itself can reject.
for (const threads of ['per-actor', 'none'] as const)
  test(`is created although an actor crashes at the start (threads: ${threads})`, async (t) => {
    const nodeName = `start-${threads}`
    plant(nodeName, { crashesAtStart: true })
    const cluster = await tolerantMember(t, { nodeName, threads })
    await once(cluster, 'restarted', { signal: AbortSignal.timeout(60_000) })
    assert.equal(cluster.localMember().name, nodeName)
    assert.equal((await cluster.userEvent('hello')).lamportTime > 0, true)
  })

const CASES: { threads: 'per-actor' | 'one' | 'none'; actor: ActorName; fault: Fault }[] = [
  { threads: 'per-actor', actor: 'detector', fault: 'throw' },
  { threads: 'per-actor', actor: 'gossip', fault: 'throw' },
  { threads: 'per-actor', actor: 'dispatch', fault: 'throw' },
  { threads: 'per-actor', actor: 'gossip', fault: 'exit' },
  { threads: 'one', actor: 'dispatch', fault: 'throw' },
  { threads: 'one', actor: 'gossip', fault: 'exit' },
  { threads: 'none', actor: 'detector', fault: 'throw' },
  { threads: 'none', actor: 'gossip', fault: 'throw' },
  { threads: 'none', actor: 'dispatch', fault: 'throw' },
]

describe('after a crash', { concurrency: 2 }, () => {
  for (const { threads, actor, fault } of CASES) {
    test(`keeps its membership after ${fault} in ${actor} (threads: ${threads})`, async (t) => {
      const peer = await member(t, { threads: 'one', tags: { role: 'peer' } })
      const subject = await member(t, { threads, tags: { role: 'web' } })
      const { cluster, faults, events } = subject
      await cluster.join([endpointOf(peer.cluster.localMember())])
      await cluster.setTags({ role: 'web', version: '2' })
      const before = cluster.localMember()
      const own = before.name
      await eventually('the peer sees it', () => peer.cluster.member(own)?.tags.version === '2')
      const first = await cluster.userEvent('deploy', 'one')
      await eventually('both have received the event', () =>
        [events, peer.events].every((list) => list.some(({ type }) => type === 'user-event')),
      )
      const heardBefore = events.length

      const pending = cluster.query('nobody-answers', 'x', { timeout: 60_000 }).finished
      const refused = assert.rejects(pending, { code: 'ERR_ACTOR_EXITED', actor })
      faults.inject(actor, fault)
      await eventually('it restarted', () => restarts(events).length === 1)
      await refused

      const [restarted] = restarts(events)
      if (fault === 'throw') {
        assert.equal(restarted.actor, actor)
        assert.ok(restarted.error instanceof TypeError, String(restarted.error))
      }
      const now = cluster.localMember()
      assert.ok(now.incarnation > before.incarnation, `${now.incarnation} > ${before.incarnation}`)
      assert.equal(endpointOf(now), endpointOf(before))
      assert.deepEqual({ ...now.tags }, { role: 'web', version: '2' })
      assert.equal(cluster.member(peer.cluster.localMember().name)?.status, 'alive')
      await eventually('the peer sees the new incarnation', () => {
        return (peer.cluster.member(own)?.incarnation ?? 0) >= now.incarnation
      })
      const second = await cluster.userEvent('deploy', 'two')
      assert.ok(second.lamportTime > first.lamportTime)
      await eventually('both have received the second event', () =>
        [events, peer.events].every((list) => payloads(list).includes('two')),
      )
      const gone = ['member-failed', 'member-leave'].map((type) => `${type} ${own}`)
      for (const word of gone) assert.ok(!membersIn(peer.events).includes(word), word)
      assert.deepEqual(payloads(events), ['one', 'two'])
      assert.deepEqual(payloads(peer.events), ['one', 'two'])
      assert.deepEqual(membersIn(events.slice(heardBefore)), [], 'no member was reported again')
      const changes = events.filter(({ type }) => type === 'connection')
      assert.deepEqual(
        [cluster.connection, changes.length],
        ['joined', 1],
        'the cluster was left for no moment',
      )
      const answers = cluster.query('_serf_ping', undefined, { timeout: 60_000, requestAck: true })
      assert.ok((await answers.finished).acks.length >= 1)
    })
  }

  test('shuts down at the fourth crash within a minute', async (t) => {
    const { cluster, faults, events } = await member(t, { threads: 'none' })
    const fatal = new Promise<Error>((resolve) => cluster.once('fatal', resolve))
    for (let round = 1; round <= 3; round++) {
      faults.inject('gossip', 'throw')
      await eventually(`restart ${round}`, () => restarts(events).length === round)
    }
    faults.inject('gossip', 'throw')
    const error = await fatal
    assert.ok(error instanceof ActorExited && error.cause instanceof TypeError)
    assert.equal(cluster.state, 'shutdown')
    await cluster.shutdown()
    await assert.rejects(cluster.stats(), { code: 'ERR_ACTOR_EXITED' })
  })

  test('delays calls while the actors restart, but not shutdown()', async (t) => {
    const { cluster, faults, events } = await member(t, { threads: 'one' })
    const exited = assert.rejects(cluster.query('q', 'x', { timeout: 60_000 }).finished, ActorExited)
    faults.inject('dispatch', 'throw')
    await exited
    const stats = await cluster.stats()
    assert.equal(stats.gossip.members, 1)
    await eventually('restarted', () => restarts(events).length === 1)
    faults.inject('dispatch', 'exit')
    await cluster.shutdown()
  })
})

function payloads(events: ClusterEvent[]): string[] {
  return events.flatMap((event) => (event.type === 'user-event' ? [textOf(event.payload)] : []))
}

/**
 * Members of a LAN and a WAN cluster in one process: members, events and shutdown of one do not
 * affect the other, with each choice of threads. With threads of their own, both keep their
 * guarantees while the main thread is busy.
 */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Cluster, type ClusterEvent, type ClusterOptions, SubscriptionOverflow } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { plant } from '../../../support/faults/faults.ts'
import { startMember, tolerantMember } from '../../../support/members.ts'
import { THREADS } from '../../../support/scale.ts'
import { textOf } from '../../../support/text.ts'

const LAN: ClusterOptions = { label: 'lan', profile: 'lan', encryptionKeys: [new Uint8Array(16).fill(1)] }
const WAN: ClusterOptions = { label: 'wan', profile: 'wan', encryptionKeys: [new Uint8Array(32).fill(2)] }

for (const threads of THREADS) {
  test(`keeps two clusters in one process apart (threads: ${threads})`, async (t) => {
    const create = (nodeName: string, pool: ClusterOptions) => startMember(t, { nodeName, threads, ...pool })
    const lan = [await create('gate', LAN), await create('lan-2', LAN)]
    const wan = [await create('gate', WAN), await create('wan-2', WAN)]
    const seedOf = (cluster: Cluster) => `127.0.0.1:${cluster.localMember().port}`
    await Promise.all([lan[1].join([seedOf(lan[0])]), wan[1].join([seedOf(wan[0])])])
    const names = (cluster: Cluster) => cluster.members().map(({ name }) => name)
    // The joined member gets the state of this one a moment later.
    const both = [...lan, ...wan]
    await eventually('two members everywhere', () => both.every((cluster) => cluster.memberCount === 2))
    assert.deepEqual(both.map(names), [
      ['gate', 'lan-2'],
      ['gate', 'lan-2'],
      ['gate', 'wan-2'],
      ['gate', 'wan-2'],
    ])
    await assert.rejects(lan[0].join([seedOf(wan[1])]), { code: 'ERR_JOIN_REFUSED' })

    const received: string[] = []
    const told = new Promise<void>((resolve) => wan[1].on('user-event', () => resolve()))
    for (const [i, cluster] of [...lan, ...wan].entries()) {
      cluster.on('user-event', ({ name }) => received.push(`${i} ${name}`))
    }
    await wan[0].userEvent('far')
    await told
    assert.deepEqual(
      received.filter((line) => /^[01]/.test(line)),
      [],
    )

    await Promise.all(lan.map((cluster) => cluster.shutdown()))
    assert.deepEqual(names(wan[1]), ['gate', 'wan-2'])
    assert.equal(
      (
        await wan[0].query('_serf_ping', undefined, { nodes: ['wan-2'], requestAck: true, timeout: 60_000 })
          .finished
      ).acks.length,
      1,
    )
  })
}

/**
 * Two members with their own label, and the events that both received since the join. Faults are
 * injected into the member `gate`.
 */
async function pool(t: TestContext, name: string, options: ClusterOptions) {
  const create = (nodeName: string, more: ClusterOptions = {}) =>
    tolerantMember(t, { threads: 'per-actor', label: name, nodeName, ...more })
  const faults = plant(`${name}-gate`)
  const gate = await create(`${name}-gate`, options)
  const peer = await create(`${name}-peer`)
  await peer.join([`127.0.0.1:${gate.localMember().port}`])
  await gate.waitFor({ name: `${name}-peer` }, 1)
  const received: ClusterEvent[] = []
  for (const cluster of [gate, peer]) {
    const listening = (async () => {
      for await (const event of cluster.events({ initial: 'none' })) received.push(event)
    })()
    t.after(() => listening)
  }
  const count = (type: ClusterEvent['type']) => received.filter((event) => event.type === type).length
  return { gate, peer, faults, count }
}

test('isolates the faults of two clusters in one process', async (t) => {
  const lan = await pool(t, 'lan', { hostStall: { after: 1_000, action: 'tag' } })
  const wan = await pool(t, 'wan', { hostStall: { after: 1_500, action: 'report' } })
  const both = [lan, wan]

  // Isolation: the main thread hangs. Each cluster applies its own `hostStall`.
  const sawTag = lan.peer.waitFor(
    ({ name, tags }) => name === 'lan-gate' && tags['host-stalled'] === 'true',
    1,
  )
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4_000)
  await Promise.all([
    sawTag,
    ...both.map(({ gate }) => gate.waitFor(({ tags }) => !('host-stalled' in tags), 2)),
  ])
  await eventually('both are told that it is over', () =>
    both.every(({ count }) => count('host-recovered') > 0),
  )
  assert.deepEqual(
    both.map(({ count }) => count('member-failed')),
    [0, 0],
  )
  assert.deepEqual([lan.count('member-update') > 0, wan.count('member-update')], [true, 0])

  // Delivery: a slow reader of one cluster does not slow down a reader of the other.
  const slow = lan.gate.events({ types: ['user-event'], policy: 'lossless', buffer: 10 })
  const steady = wan.gate.events({ types: ['user-event'], policy: 'lossless', buffer: 100 })
  for (let i = 0; i < 50; i++) {
    await Promise.all(both.map(({ gate }) => gate.userEvent('deploy', String(i))))
  }
  const read: string[] = []
  for await (const event of steady) {
    if (event.type === 'user-event') read.push(textOf(event.payload))
    if (read.length === 50) break
  }
  assert.deepEqual(
    read,
    Array.from({ length: 50 }, (_, i) => String(i)),
  )
  await assert.rejects(async () => {
    for await (const _ of slow);
  }, SubscriptionOverflow)

  // Supervision: a crash in one cluster restarts its three actors, and none of the other.
  const { incarnation } = wan.gate.localMember()
  lan.faults.inject('gossip', 'throw')
  await eventually('it is restarted', () => lan.count('restarted') === 1)
  await lan.gate.waitFor({ name: 'lan-peer' }, 1)
  const { how } = await wan.gate.query('_serf_ping', undefined, {
    nodes: ['wan-peer'],
    requestAck: true,
    timeout: 60_000,
  }).finished
  assert.equal(how, 'answered')
  assert.deepEqual([wan.count('restarted'), wan.gate.localMember().incarnation], [0, incarnation])

  // End: one member drains and leaves, and the other cluster stays complete.
  await lan.gate.drain()
  await lan.gate.shutdown()
  await lan.peer.waitFor({ name: 'lan-gate', status: 'left' }, 1)
  await wan.gate.userEvent('still', 'here')
  await eventually('both heard it', () => wan.count('user-event') >= 2)
  assert.deepEqual([wan.count('member-leave'), wan.count('member-failed'), wan.gate.state], [0, 0, 'alive'])
  assert.equal(lan.count('member-failed'), 0)
})

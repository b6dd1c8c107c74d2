/**
 * The metrics of Serf by their names: two members do everything that Serf counts, and `metrics()`
 * then shows exactly these. Where Serf puts a name into the name of a metric, here it is a label,
 * and the number of its values is bounded.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Cluster, Metric } from 'folkmoot'
import { LoneGossip } from '../../../support/actors/gossip-alone.ts'
import { folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { until } from '../../../support/malformed-input.ts'
import { startMember } from '../../../support/members.ts'

/** The metrics of Serf. Its samples and timers are histograms here. */
const SERF: Record<string, Metric['type']> = {
  'serf.coordinate.adjustment-ms': 'histogram',
  'serf.events': 'counter',
  'serf.events.name': 'counter',
  'serf.member.failed': 'counter',
  'serf.member.flap': 'counter',
  'serf.member.join': 'counter',
  'serf.member.left': 'counter',
  'serf.member.update': 'counter',
  'serf.msgs.received': 'histogram',
  'serf.msgs.sent': 'histogram',
  'serf.queries': 'counter',
  'serf.queries.name': 'counter',
  'serf.query_acks': 'counter',
  'serf.query_duplicate_acks': 'counter',
  'serf.query_duplicate_responses': 'counter',
  'serf.query_responses': 'counter',
  'serf.snapshot.appendLine': 'histogram',
  'serf.snapshot.compact': 'histogram',
}
/** Sampled every half minute, so tested in virtual time. */
const SAMPLED = ['serf.queue.Event', 'serf.queue.Intent', 'serf.queue.Query']
/**
 * These need false coordinates or a coarse clock. They are tested with the coordinates of
 * the detector.
 */
const RARE = ['serf.coordinate.rejected', 'serf.coordinate.zero-rtt']

test("shows exactly Serf's metrics under Serf's names", async (t) => {
  const folder = folderOf(t)
  const options = {
    ...LOAD_TOLERANT,
    threads: 'none',
    probeInterval: 50,
    probeTimeout: 25,
    suspicionMult: 40,
  } as const
  const start = (nodeName: string, more: object = {}) => startMember(t, { nodeName, ...options, ...more })
  // A damaged snapshot is replaced, like one that has grown too long.
  writeFileSync(join(folder, 'snapshot'), 'clock: many\n')
  const one = await start('one', { snapshotPath: join(folder, 'snapshot') })
  const seedOf = (cluster: Cluster) => `${cluster.localMember().address}:${cluster.localMember().port}`
  const two = await start('two')
  const bind = seedOf(two)
  await two.join([seedOf(one)])
  await two.setTags({ role: 'b' })
  for (const cluster of [one, two]) cluster.on('query', (query) => query.respond('x'))
  // With the other member as a relay, every response comes twice.
  for (let i = 0; i < 3; i++) {
    const query = one.query('q', '', { requestAck: true, relayFactor: 1, timeout: 30_000 })
    await query.finished
  }
  const received = once(one, 'user-event')
  await two.userEvent('deploy', 'y'.repeat(300))
  await received
  await two.shutdown()
  await until(() => one.member('two')?.status === 'failed', 'two has failed')
  const again = await start('two', { bind })
  await again.join([seedOf(one)])
  await until(() => one.member('two')?.status === 'alive', 'two is back')
  await again.leave()
  await until(() => one.member('two')?.status === 'left', 'two has left')
  const metrics = (await one.metrics()).filter(({ name }) => name.startsWith('serf.'))
  const shown = Object.fromEntries(metrics.map(({ name, type }) => [name, type]))
  for (const name of [...RARE, ...SAMPLED]) delete shown[name]
  assert.deepEqual(shown, SERF)
  assert.deepEqual(
    metrics.filter(({ help }) => help === ''),
    [],
  )
  const sent = metrics.find(({ name }) => name === 'serf.msgs.sent')
  assert.ok(sent?.type === 'histogram')
  // The shortest message is a join intent: 13 bytes and its name.
  assert.ok(sent.values[0].min >= 13 && sent.values[0].max < 1_024, JSON.stringify(sent.values[0]))
})

test('samples the lengths of the queues every half minute', () => {
  const lone = new LoneGossip()
  lone.advance(29_000)
  const sampled = () =>
    Object.keys(lone.stats())
      .filter((name) => /^serf\.queue\.\w+\.count$/.test(name))
      .map((name) => name.replace('.count', ''))
      .sort()
  assert.deepEqual(sampled(), [])
  lone.advance(6_000)
  assert.deepEqual(sampled(), SAMPLED)
})

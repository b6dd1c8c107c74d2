/**
 * The watchdog of the main thread: when a stall begins and ends, and what each value of
 * `hostStall.action` does.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { heartbeatInterval, MainThreadWatchdog } from '../../../src/detector/main-thread-watchdog.ts'
import { STALL_TAG } from '../../../src/options/reserved-tags.ts'
import type { SimulatedNode } from '../../../src/simulator/node/node.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { writePing } from '../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { World } from '../../support/simulated/simulator.ts'
import { utf8 } from '../../support/text.ts'

const AFTER = 2_000

/** Looks at the counter until `until`, and returns each change with its time. */
function watching(
  watch: MainThreadWatchdog,
  beatsAt: (now: number) => number,
  until: number,
  from = 0,
): string[] {
  const changes: string[] = []
  if (from === 0) watch.begin(0, beatsAt(0))
  for (let now = from; now <= until; now += 10) {
    const change = watch.sample(now, beatsAt(now))
    if (change !== undefined) changes.push(`${change} at ${now}`)
    if (change === 'recovered') watch.reset()
  }
  return changes
}

test('finds a stall, and its end after half a second of heartbeats', () => {
  const watch = new MainThreadWatchdog({ after: AFTER }, 'beside')
  // The main thread is blocked from 1,000 to 6,000.
  const beats = (now: number) => Math.floor((now < 1_000 ? now : now < 6_000 ? 1_000 : now - 5_000) / 50)
  assert.deepEqual(watching(watch, beats, 10_000), ['stalled at 3000', 'recovered at 6600'])
})

test('a threshold below half a second also shortens the recovery', () => {
  const watch = new MainThreadWatchdog({ after: 100 }, 'beside')
  const beats = (now: number) => (now < 1_000 ? now : now < 2_000 ? 1_000 : now - 999)
  assert.deepEqual(watching(watch, beats, 3_000), ['stalled at 1100', 'recovered at 2100'])
})

test('samples five times within the threshold, but at intervals of 10 ms to a second', () => {
  assert.deepEqual([20, AFTER, 60_000].map(heartbeatInterval), [10, 400, 1_000])
})

test('finds no stall when the count of heartbeats wraps', () => {
  const watch = new MainThreadWatchdog({ after: AFTER }, 'beside')
  const beats = (now: number) => (2 ** 31 - 20 + Math.floor(now / 50)) | 0
  assert.deepEqual(watching(watch, beats, 10_000), [])
})

test('keeps a main thread stalled that has few heartbeats', () => {
  const watch = new MainThreadWatchdog({ after: AFTER }, 'beside')
  // After 1,000 there is one heartbeat in 1,500 ms.
  const beats = (now: number) => (now < 1_000 ? Math.floor(now / 50) : 20 + Math.floor((now - 1_000) / 1_500))
  assert.deepEqual(
    watching(watch, (now) => (now < 4_000 ? Math.min(20, beats(now)) : beats(now)), 20_000),
    ['stalled at 3000'],
  )
})

test('ignores time in which the whole process was stopped', () => {
  const watch = new MainThreadWatchdog({ after: AFTER }, 'beside')
  assert.deepEqual(
    watching(watch, (now) => Math.floor(now / 50), 1_000),
    [],
  )
  // 30 seconds later the main thread has not run yet.
  assert.equal(watch.sample(31_000, 20), undefined)
  assert.deepEqual(
    watching(watch, () => 20, 32_800, 31_010),
    [],
  )
  assert.deepEqual(
    watching(watch, () => 20, 40_000, 32_810),
    ['stalled at 33000'],
    'from then on it counts',
  )
})

test('takes a late look for a stall when it runs in the main thread', () => {
  const watch = new MainThreadWatchdog({ after: AFTER }, 'inside')
  watch.begin(0, 0)
  assert.equal(watch.sample(100, 1), undefined)
  assert.equal(watch.sample(5_100, 1), 'stalled')
  assert.ok(watch.stalledFor(5_100) >= 4_600)
  assert.deepEqual(
    watching(watch, (now) => now, 6_500, 5_200),
    ['recovered at 5720'],
  )
})

function ping(lone: LoneDetector, seqNo: number): number[] {
  const node = utf8('self')
  lone.packets.length = 0
  lone.receive(writePing({ seqNo, node, sourceAddress: null, sourcePort: 0, sourceNode: new Uint8Array(0) }))
  return lone.sent().map(({ type }) => type)
}

test('sends nothing during a stall with the action fail', () => {
  const lone = new LoneDetector({ hostStall: { after: AFTER, action: 'fail' } })
  lone.peers(3)
  lone.advance(3_000)
  assert.deepEqual(ping(lone, 1), [MESSAGE.ack])
  lone.stalledAt = lone.now
  lone.advance(AFTER + 500)
  lone.packets.length = 0
  assert.deepEqual(ping(lone, 2), [])
  const { length } = lone.failed
  lone.advance(10_000)
  assert.deepEqual(lone.sent(), [], 'nothing leaves')
  assert.equal(lone.failed.length, length, 'and nobody is accused for what we no longer look at')
  assert.ok(lone.stats()['drop.host-stalled'] > 0)
  assert.equal(lone.stats()['host.is-stalled'], 1)

  lone.stalledAt = undefined
  lone.advance(1_000)
  assert.deepEqual(ping(lone, 3), [MESSAGE.ack])
  lone.packets.length = 0
  lone.advance(1_500)
  assert.ok(lone.sent().some(({ type }) => type === MESSAGE.ping))
  assert.deepEqual(
    lone.mainThreadChanges.map(({ state }) => state),
    ['stalled', 'recovered'],
  )
  const [{ stalledFor }] = lone.mainThreadChanges.slice(-1)
  assert.ok(Math.abs(stalledFor - 12_300) < 300, `${stalledFor}`)
  assert.deepEqual(
    lone.toGossip.filter(({ type }) => type === 'main-thread'),
    [
      { type: 'main-thread', state: 'stalled' },
      { type: 'main-thread', state: 'recovered' },
    ],
  )
})

test('only reports a stall with the action report', () => {
  const lone = new LoneDetector({ hostStall: { after: AFTER } })
  lone.stalledAt = lone.now
  lone.advance(5_000)
  assert.deepEqual(ping(lone, 2), [MESSAGE.ack])
  assert.deepEqual(lone.toGossip, [])
  assert.deepEqual(
    lone.mainThreadChanges.map(({ state }) => state),
    ['stalled'],
  )
})

function pool(action: 'report' | 'tag' | 'fail' | 'leave'): { world: World; nodes: SimulatedNode[] } {
  const world = new World({
    seed: 11,
    options: { hostStall: { after: AFTER, action }, tags: { role: 'web' } },
  })
  const nodes = world.pool(5)
  assert.ok(Number.isFinite(world.runUntil(() => world.isOneView(), 30_000)))
  return { world, nodes }
}

function tagsOf(observer: SimulatedNode, name: string): Record<string, string> {
  return { ...observer.members.get(name)?.tags }
}

test('shows the stall tag until the main thread has recovered', () => {
  const { world, nodes } = pool('tag')
  const [, victim, ...others] = nodes
  victim.blockMainThread()
  world.run(AFTER + 2_000)
  for (const other of others)
    assert.deepEqual(tagsOf(other, victim.name), { role: 'web', [STALL_TAG]: 'true' })
  world.run(20_000)
  victim.unblockMainThread()
  world.run(2_000)
  for (const other of others) {
    assert.deepEqual(tagsOf(other, victim.name), { role: 'web' })
    assert.deepEqual(
      world.historyOf(other, victim).filter((kind) => kind === 'failed' || kind === 'leave'),
      [],
    )
  }
  assert.deepEqual(victim.mainThreadChanges, ['stalled', 'recovered'])
})

test('keeps the stall tag when the application sets other tags', () => {
  const { world, nodes } = pool('tag')
  const [observer, victim] = nodes
  victim.blockMainThread()
  world.run(AFTER + 2_000)
  victim.command({ type: 'set-tags', tags: { role: 'db' } })
  world.run(2_000)
  assert.deepEqual(tagsOf(observer, victim.name), { role: 'db', [STALL_TAG]: 'true' })
  victim.unblockMainThread()
  world.run(2_000)
  assert.deepEqual(tagsOf(observer, victim.name), { role: 'db' })
})

test('makes a stalled member fail until its main thread has recovered', () => {
  const { world, nodes } = pool('fail')
  const [observer, victim, ...others] = nodes
  victim.blockMainThread()
  const failed = () =>
    [observer, ...others].every((node) => node.members.get(victim.name)?.status === 'failed')
  assert.ok(Number.isFinite(world.runUntil(failed, 60_000)))
  world.run(120_000)
  assert.ok(failed(), 'push/pulls and attempts to reach it do not revive it')
  for (const other of [observer, ...others]) {
    const endings = world.historyOf(other, victim).filter((kind) => kind === 'join' || kind === 'failed')
    assert.deepEqual(endings, ['join', 'failed'], 'and it does not come and go')
  }
  // The member gets suspicions as before, and refutes none.
  assert.ok(
    world.transitions.every(({ name, member }) => name !== victim.name || (member?.incarnation ?? 0) <= 1),
  )
  for (const other of others) assert.equal(observer.members.get(other.name)?.status, 'alive')
  victim.unblockMainThread()
  assert.ok(Number.isFinite(world.runUntil(() => world.isOneView(), 90_000)))
})

test('makes a stalled member leave', () => {
  const { world, nodes } = pool('leave')
  const [observer, victim] = nodes
  victim.blockMainThread()
  assert.ok(
    Number.isFinite(world.runUntil(() => observer.members.get(victim.name)?.status === 'left', 30_000)),
  )
  world.run(10_000)
  assert.ok(!world.historyOf(observer, victim).includes('failed'))
  victim.unblockMainThread()
  world.run(1_000)
  const reply = victim.command({ type: 'leave' })
  world.run(1_000)
  assert.deepEqual(reply.outcome?.ok, true)
})

/** The periodic push/pull notices that TCP fails to members that are alive. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { alive, dead, LoneGossip } from '../../../support/actors/gossip-alone.ts'

const WARNING = /cannot exchange state with 127\.0\.0\.2:8001, though it is alive: .*TCP/
const FAILING = 'paths.without-tcp'

/** A node whose connections to its only peer are refused. */
function cutOff(error = 'connect ETIMEDOUT'): LoneGossip {
  const lone = new LoneGossip({ profile: 'lan' })
  lone.receive(alive({ incarnation: 1, name: 'peer', port: 8001 }))
  for (let waited = 0; lone.dialled.length === 0 && waited < 60; waited++) lone.advance(1_000)
  const [{ stream }] = lone.dialled.splice(0)
  lone.gossip.receive({ type: 'stream-closed', stream, error }, lone.now)
  return lone
}

test('reports a member that is alive and cannot be reached over TCP', () => {
  const lone = cutOff()
  lone.advance(2_000)
  assert.deepEqual(
    lone.logged.filter((line) => WARNING.test(line)),
    [],
    'it may just have died',
  )
  // Another one that fails meanwhile does not put off the report.
  for (let i = 0; i < 12; i++) {
    lone.gossip.antiEntropy.catchUpNow()
    lone.advance(1_000)
    for (const { stream } of lone.dialled.splice(0))
      lone.gossip.receive({ type: 'stream-closed', stream, error: 'connect ETIMEDOUT' }, lone.now)
  }
  assert.equal(lone.logged.filter((line) => WARNING.test(line)).length, 1)
  assert.equal(lone.stats()[FAILING], 1)
})

test('does not blame the network if this process has no file descriptors left', () => {
  const lone = cutOff('connect EMFILE 127.0.0.2:8001 - Local (undefined:undefined)')
  lone.advance(15_000)
  assert.match(lone.logged.join(), /EMFILE.*run out of file descriptors/)
  assert.doesNotMatch(lone.logged.join(), /TCP blocked/)
  assert.equal(lone.stats()[FAILING], 0)
})

test('does not report a member that has died', () => {
  const lone = cutOff()
  lone.receive(dead('peer', 1, 'other'))
  lone.advance(20_000)
  assert.deepEqual(
    lone.logged.filter((line) => WARNING.test(line)),
    [],
  )
  assert.equal(lone.stats()[FAILING], 0)
})

test('postpones a fourth catch-up until a period after the first', () => {
  const lone = new LoneGossip({ profile: 'lan', pushPullInterval: 60_000 })
  lone.receive(alive({ incarnation: 1, name: 'peer', port: 8001 }))
  const dialsWithin = (ms: number) => {
    lone.advance(ms)
    return lone.dialled.splice(0).length
  }
  // Begin just after a periodic push/pull, so that the next one comes before the postponed one.
  while (dialsWithin(1_000) === 0);
  const dialsAfterPause = () => {
    lone.gossip.receive({ type: 'resumed', suspendedMs: 5_000 }, lone.now)
    return dialsWithin(1_000)
  }
  assert.deepEqual([1, 2, 3, 4].map(dialsAfterPause), [1, 1, 1, 0])
  assert.equal(dialsWithin(58_000), 2, 'the periodic push/pull, and the catch-up')
})

for (const [who, pushPulls] of [
  ['a newcomer', 1],
  ['a bystander', 0],
] as const)
  test(`starts ${pushPulls} extra push/pulls as ${who} among members without digests`, () => {
    const lone = new LoneGossip({ pushPullInterval: 3_600_000 })
    for (let i = 0; i < 60; i++)
      lone.receive(alive({ incarnation: 1, name: `peer-${i}`, address: [127, 0, 1, i + 1] }))
    if (who === 'a newcomer') lone.gossip.antiEntropy.onJoined()
    lone.advance(3_000)
    assert.equal(lone.dialled.length, pushPulls)
  })

test('begins its first period after the random wait, with the size that the cluster has by then', () => {
  const lone = new LoneGossip({ profile: 'lan' })
  for (let i = 1; i < 100; i++) lone.receive(alive({ incarnation: 1, name: `m${i}`, port: 8_000 + i }))
  const pushPullsWithin = (ms: number) => {
    const { antiEntropy } = lone.gossip
    const started = mock.method(antiEntropy.comparison, 'onPushPullStarted')
    lone.advance(ms)
    return started.mock.callCount()
  }
  // The period of 100 members is 90 s, and the wait at most 30 s.
  assert.equal(pushPullsWithin(90_000), 0)
  assert.equal(pushPullsWithin(30_000), 1)
})

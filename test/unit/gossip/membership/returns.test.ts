/** Members that were forgotten after their death, and return. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, dead, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'

const OLD = 7_001
const old = (incarnation: number) => alive({ incarnation, name: 'pod', port: OLD })

function withPod(options: ConstructorParameters<typeof LoneGossip>[0] = {}): LoneGossip {
  // Only returns dial.
  const lone = new LoneGossip({ reconnectInterval: 0, ...options })
  lone.receive(old(5), alive({ incarnation: 1, name: 'third', address: [127, 0, 0, 3] }))
  lone.newEvents()
  return lone
}

for (const [what, end] of [
  ['failed', [dead('pod', 5, 'third')]],
  ['failed after a suspicion', [suspect('pod', 5, 'third'), dead('pod', 5, 'third')]],
  ['left', [dead('pod', 5, 'pod')]],
] as const) {
  test(`pings a forgotten member that ${what} before it revives it`, () => {
    const lone = withPod()
    lone.receive(...end)
    lone.advance(40_000)
    assert.equal(lone.stats().listed, 2, 'forgotten')
    lone.newEvents()
    lone.receive(old(5))
    assert.deepEqual([lone.answerMemberPings(), lone.dialled], [[OLD], []])
    lone.advance(500)
    assert.deepEqual(lone.answerPings(), [OLD])
    assert.deepEqual(lone.newEvents(), [], 'its old state came back, and it does not answer')
    assert.equal(lone.stats()['drop.revival'], 1)
    lone.advance(2_000)
    lone.receive(old(5))
    lone.answerMemberPings(OLD)
    lone.advance(1_000)
    assert.deepEqual([lone.newEvents(), lone.dialled], [['join pod alive'], []])
  })
}

for (const isConnected of [true, false])
  test(`${isConnected ? 'waits for the late ack' : 'repeats the unanswered dial'} of a returning member`, () => {
    const lone = withPod({ pushPullInterval: 0 })
    lone.receive(dead('pod', 5, 'third'))
    lone.advance(40_000)
    lone.newEvents()
    lone.receive(old(5))
    lone.advance(500)
    const [{ stream }] = lone.dialled
    if (isConnected) lone.gossip.receive({ type: 'stream-connected', stream }, lone.now)
    else lone.dialled.length = 0
    lone.advance(3_000)
    lone.receive(old(5))
    lone.advance(500)
    assert.deepEqual(lone.answerPings(OLD), [OLD])
    assert.deepEqual([lone.newEvents(), lone.dialled], [['join pod alive'], []])
    assert.equal(lone.stats()['folkmoot.verified'], isConnected ? 1 : 2)
  })

/** The other side of a long partition is claimed to be alive again. Only this causes dials. */
function healing(members: number, pushPullInterval = 0) {
  const lone = withPod({ pushPullInterval })
  const ports = Array.from({ length: members }, (_, i) => 10_000 + i)
  const claims = ports.map((port) => alive({ incarnation: 1, name: `n${port}`, port }))
  lone.receive(...claims, ...ports.map((port) => dead(`n${port}`, 1, 'third')))
  // By then, the push/pulls after their joins have timed out.
  lone.advance(60_000)
  lone.answerPings()
  lone.receive(...claims)
  const answerAfter = (ms: number) => {
    lone.advance(ms)
    return lone.answerMemberPings(...ports).length + lone.answerPings(...ports).length
  }
  return { lone, answerAfter }
}

test('pings returning members faster while their acks are prompt', () => {
  const { lone, answerAfter } = healing(100)
  assert.deepEqual(
    [1, 1, 1, 1, 1, 1_100, 1, 1].map(answerAfter),
    [2, 4, 8, 16, 32, 64, 2, 4],
    'slow ones are dialled too',
  )
  assert.equal(lone.stats().active, 103)
})

for (const [members, exchanges] of [
  [3, 0],
  [4, 1],
])
  test(`starts ${exchanges} push/pulls after ${members} members have returned`, () => {
    const { lone, answerAfter } = healing(members, 3_600_000)
    assert.equal(answerAfter(1) + answerAfter(1), members)
    lone.advance(9_000)
    assert.equal(lone.dialled.length, exchanges)
  })

test('revives a forgotten member at a newer incarnation without a ping', () => {
  const lone = withPod()
  lone.receive(dead('pod', 5, 'third'))
  lone.advance(40_000)
  lone.newEvents()
  lone.receive(old(6))
  assert.deepEqual(lone.newEvents(), ['join pod alive'])
})

test('pings a new member that was declared dead before it was known', () => {
  const lone = new LoneGossip()
  lone.receive(dead('pod', 5, 'third'))
  lone.newEvents()
  lone.receive(old(5))
  assert.deepEqual(lone.answerPings(), [OLD])
  assert.deepEqual(lone.newEvents(), [])
})

test('dials more returning members with each round if only TCP works', () => {
  const { lone } = healing(30)
  const ports = Array.from({ length: 30 }, (_, i) => 10_000 + i)
  const dialsAfterTimeout = () => {
    lone.advance(510)
    return lone.answerPings(...ports).length
  }
  assert.deepEqual([1, 2, 3].map(dialsAfterTimeout), [2, 4, 8])
})

/** What a member forwards while many others arrive or are suspected. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  alive,
  joinIntent,
  LoneGossip,
  OLD_VERSIONS,
  suspect,
  userEvent,
  VERSIONS,
} from '../../support/actors/gossip-alone.ts'

const namesOf = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const arrivalsOf = (names: string[]) => names.map((name) => alive({ incarnation: 1, name }))

/** A member at rest. The first of its peers has these versions. */
function clusterOf(peers: number, versions = VERSIONS): LoneGossip {
  const lone = new LoneGossip({ extraGossipRounds: 500, pushPullInterval: 3_600_000 })
  lone.receive(alive({ incarnation: 1, name: 'first', versions }), ...arrivalsOf(namesOf('m', peers - 1)))
  lone.advance(60_010)
  lone.logged.length = 0
  return lone
}

/** Whether a message is forwarded before the next tick. */
function forwardsAtOnce(lone: LoneGossip, message: Uint8Array): boolean {
  lone.advance(20)
  lone.toDetector.length = 0
  lone.receive(message)
  return lone.hasGossiped(message)
}

const NEWCOMER = alive({ incarnation: 1, name: 'newcomer' })

for (const [peers, arrivals, isAtOnce] of [
  [40, 0, true],
  [40, 9, false],
  [20, 9, true],
] as const)
  test(`forwards a join among ${peers} ${isAtOnce ? 'at once' : 'at a tick'} after ${arrivals} others`, () => {
    const lone = clusterOf(peers)
    lone.receive(...arrivalsOf(namesOf('n', arrivals)))
    assert.equal(forwardsAtOnce(lone, NEWCOMER), isAtOnce)
  })

test('forwards a user event at once in a burst', () => {
  const lone = clusterOf(40)
  lone.receive(...arrivalsOf(namesOf('n', 12)))
  assert.ok(forwardsAtOnce(lone, userEvent('deploy', 1)))
})

test('forwards a join at once two seconds after a burst', () => {
  const lone = clusterOf(40)
  lone.receive(...arrivalsOf(namesOf('n', 100)))
  lone.advance(2_500)
  assert.ok(forwardsAtOnce(lone, NEWCOMER))
})

test('forwards the eighth suspicion at a tick', () => {
  const lone = clusterOf(40)
  lone.receive(...namesOf('m', 7).map((name) => suspect(name, 1, 'first')))
  assert.ok(!forwardsAtOnce(lone, suspect('m7', 1, 'first')))
})

test('forwards a join at a tick while its own timers run late', () => {
  const lone = clusterOf(40)
  lone.wakeLate(300)
  assert.ok(!forwardsAtOnce(lone, NEWCOMER))
})

for (const [peer, versions, isDropped] of [
  ['Folkmoot', VERSIONS, true],
  ['Serf', OLD_VERSIONS, false],
] as const)
  test(`${isDropped ? 'drops' : 'keeps'} a backlog of arrivals beside a ${peer} member`, () => {
    const lone = clusterOf(40, versions)
    lone.receive(...arrivalsOf(namesOf('n', 300)))
    lone.advance(1_500)
    assert.equal(lone.stats().membership_queue <= 8, isDropped)
  })

test('logs no warning for a mass join', () => {
  const lone = clusterOf(40)
  const names = namesOf('n', 300)
  lone.receive(...arrivalsOf(names), ...names.map((name) => joinIntent(name, 5)))
  assert.deepEqual(lone.logged, [])
})

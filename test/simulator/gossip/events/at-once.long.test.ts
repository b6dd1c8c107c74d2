/**
 * Broadcasts that do not wait for the next gossip interval, in virtual time: how soon all members
 * receive them, and that this costs nothing elsewhere. The baseline is Serf's timing: a cluster
 * without extra rounds of gossip.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { quantile } from '../../../support/report/statistics.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { Meter, type Pool, restingPool } from '../../../support/simulated/pool.ts'
import { CALM, type SimulatedNode } from '../../../support/simulated/simulator.ts'
import { utf8 } from '../../../support/text.ts'

const BEFORE = { extraGossipRounds: 0 }
const NOW = {}

type Options = typeof BEFORE | typeof NOW

/** A figure with Serf's timing. It hardly changes, so only a release measures it again. */
function baseline(stored: number, measure: () => number): number {
  if (!IS_FULL_MATRIX) return stored
  const measured = measure()
  console.log(`baseline: stored ${stored}, measured ${measured}`)
  return measured
}

const median = (values: readonly number[]) => quantile(values, 0.5)

function pool(members: number, options: Options, seed = 1): Pool {
  return restingPool(members, { seed, options, keep: ({ kind }) => kind !== 'query' })
}

/**
 * Lets something happen at random moments, and returns for each the milliseconds until the last of
 * `observers` has seen it.
 */
function timesOf(
  { world, nodes }: Pool,
  observers: number,
  happen: (node: SimulatedNode, number: number) => string,
): number[] {
  return Array.from({ length: 9 }, (_, i) => {
    world.run(3_000 + world.faults.next() * 400)
    world.transitions.length = 0
    const from = world.now
    const name = happen(nodes[world.faults.below(nodes.length)], i)
    world.run(2_000)
    const seen = world.transitions.filter((one) => one.name === name && one.observer !== name)
    const times = seen.map(({ at }) => at - from).sort((a, b) => a - b)
    return times[observers - 1] ?? Number.POSITIVE_INFINITY
  })
}

test('spreads events and tags to 30 members within 30 ms', () => {
  const event = (cluster: Pool) =>
    timesOf(cluster, 30, (node, i) => {
      cluster.world.event(node, `event-${i}`)
      return `event-${i}`
    })
  const tags = (cluster: Pool) =>
    timesOf(cluster, 29, (node, i) => {
      node.command({ type: 'set-tags', tags: { version: String(i) } })
      return node.name
    })
  const now = pool(30, NOW)
  for (const measure of [event, tags]) {
    const time = median(measure(now))
    assert.ok(time <= 30, `${time} ms`)
    if (IS_FULL_MATRIX)
      assert.ok(median(measure(pool(30, BEFORE))) > 250, 'it is as fast without extra rounds')
  }
})

test('spreads a join to 30 members within 30 ms', () => {
  const times = [1, 2, 3].map((seed) => {
    const { world, nodes } = pool(30, NOW, seed)
    const joining = world.startOne()
    world.run(100)
    world.join(joining, nodes[world.faults.below(30)])
    const isKnown = () => nodes.every(({ inside }) => inside?.gossip.context.members.aliveCount === 31)
    return world.runUntilEvery(1, isKnown, 5_000)
  })
  assert.ok(median(times) <= 30, times.join())
})

test('has the answers of 30 members to a query within 50 ms', () => {
  const { world, nodes } = pool(30, NOW)
  for (const node of nodes) node.queries.answer = () => utf8(node.name)
  const times = Array.from({ length: 9 }, () => {
    world.run(3_000 + world.faults.next() * 400)
    const query = nodes[world.faults.below(30)].queries.ask({ timeout: 5_000 })
    return world.runUntilEvery(1, () => query.answers.length === 30, 5_000)
  })
  assert.ok(median(times) <= 50, times.join())
})

/** The deliveries that are missed of events that are sent while all packets are lost for a moment. */
function missedWhileDeaf(members: number, deafFor: number): number {
  const { world, nodes } = pool(members, NOW, members + deafFor)
  const events = IS_FULL_MATRIX ? 80 : 20
  for (let i = 0; i < events; i++) {
    world.run(1_000 + world.faults.next() * 400)
    const sentAfter = world.faults.next() * deafFor
    world.network.weather = { ...CALM, loss: 1 }
    world.run(sentAfter)
    world.event(nodes[world.faults.below(members)], `event-${i}`)
    world.run(deafFor - sentAfter)
    world.network.weather = CALM
    world.run(1_500)
  }
  world.run(15_000)
  return events * members - world.transitions.filter(({ kind }) => kind === 'user').length
}

test('misses no event when no packet arrives for a moment', () => {
  for (const members of [3, 8])
    for (const deafFor of [50, 200, 500])
      assert.equal(missedWhileDeaf(members, deafFor), 0, `${members} members, ${deafFor} ms`)
})

/**
 * The milliseconds until each of `count` queries has reached all members, or `Infinity`. Unlike events,
 * queries are not repaired.
 */
function queryTimes(
  members: number,
  loss: number,
  options: Options,
  count = IS_FULL_MATRIX ? 300 : 100,
): number[] {
  const { world, nodes } = pool(members, options)
  world.network.weather = { ...CALM, loss }
  return Array.from({ length: count }, () => {
    const from = world.now
    const reached: number[] = []
    for (const node of nodes) node.queries.answer = () => void reached.push(world.now - from)
    nodes[world.faults.below(members)].queries.ask({ timeout: 1_000 })
    world.run(1_500 + world.faults.next() * 200)
    return reached[members - 1] ?? Number.POSITIVE_INFINITY
  })
}

test('reaches all of a small cluster with every query at once', () => {
  const slowest = Math.max(...queryTimes(9, 0, NOW))
  assert.ok(slowest <= 30, `${slowest} ms`)
})

test('reaches all of 20 members at once although a tenth of the packets is lost', () => {
  const time = quantile(queryTimes(20, 0.1, NOW), 0.75)
  assert.ok(time <= 30, `${time} ms`)
})

test('misses no more members with queries than Serf when 40% of the packets are lost', () => {
  // Measured with memberlist's timing, and with piggybacked messages counted as sends.
  const missedBySerf = 21
  const missed = queryTimes(9, 0.4, NOW, 300).filter((time) => !Number.isFinite(time)).length
  assert.ok(missed <= missedBySerf, `${missed} of 300`)
})

test('sends as many packets as Serf at one event a second, and at most twice as many at ten', () => {
  const load = (options: Options, perSecond: number) => {
    const cluster = pool(30, options)
    const meter = new Meter(cluster)
    for (let i = 0; i < 30 * perSecond; i++) {
      cluster.world.event(cluster.nodes[cluster.world.faults.below(30)], `event-${i}`)
      cluster.world.run(1_000 / perSecond)
    }
    return meter.read()
  }
  // The limit of 2% is too tight for a stored baseline.
  const one = [load(BEFORE, 1), load(NOW, 1)]
  const ten = [baseline(16.85, () => load(BEFORE, 10).datagrams), load(NOW, 10).datagrams]
  assert.ok(one[1].datagrams <= 1.02 * one[0].datagrams, `${one[1].datagrams}, before ${one[0].datagrams}`)
  assert.ok(one[1].bytes <= 1.02 * one[0].bytes, `${one[1].bytes} bytes, before ${one[0].bytes}`)
  assert.ok(ten[1] <= 2 * ten[0], `${ten[1]}, before ${ten[0]}`)
})

test('spreads events quickly while a cluster three times as large is merged', () => {
  const medianTime = (options: Options) => {
    const { world, nodes } = pool(20, options)
    const others = world.pool(60)
    world.run(30_000)
    world.join(nodes[0], others[0])
    const times = Array.from({ length: 8 }, (_, i) => {
      const from = world.now
      world.event(nodes[i], `event-${i}`)
      const heard = () =>
        world.transitions.filter(({ name, at }) => name === `event-${i}` && at >= from).length
      return world.runUntilEvery(10, () => heard() >= 20, 5_000)
    })
    return median(times)
  }
  const [before, now] = [baseline(235, () => medianTime(BEFORE)), medianTime(NOW)]
  assert.ok(now <= before / 2, `${now} ms now, ${before} ms before`)
})

/**
 * News that does not wait for the next tick, in virtual time: how soon all members know it, and
 * that this costs nothing elsewhere. Each cluster is compared with one that has no extra rounds
 * of gossip, as in Serf.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { quantile } from '../../harness/report/statistics.ts'
import { deathsKnown, eventsArrived } from '../../harness/simulated/known.ts'
import { Meter, type Pool, restingPool } from '../../harness/simulated/pool.ts'
import { CALM, type SimulatedNode } from '../../src/simulator/index.ts'

const BEFORE = { extraGossipRounds: 0 }
const NOW = {}

type Options = typeof BEFORE | typeof NOW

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

test('tells 30 members of events and tags within 30 ms', () => {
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
  const [before, now] = [pool(30, BEFORE), pool(30, NOW)]
  for (const measure of [event, tags]) {
    const [slow, fast] = [median(measure(before)), median(measure(now))]
    assert.ok(slow > 250 && fast <= 30, `${slow} ms before, ${fast} ms now`)
  }
})

test('tells 30 members of a join within 30 ms', () => {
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
  for (const node of nodes) node.queries.answer = () => new TextEncoder().encode(node.name)
  const times = Array.from({ length: 9 }, () => {
    world.run(3_000 + world.faults.next() * 400)
    const query = nodes[world.faults.below(30)].queries.ask({ timeout: 5_000 })
    return world.runUntilEvery(1, () => query.answers.length === 30, 5_000)
  })
  assert.ok(median(times) <= 50, times.join())
})

/**
 * The share of members that did not hear events of one member, each sent while no packet arrived
 * anywhere for so long.
 */
function missedWhileDeaf(members: number, deafFor: number, options: Options): number {
  const { world, nodes } = pool(members, options, members + deafFor)
  const events = 80
  let heard = 0
  for (let i = 0; i < events; i++) {
    world.run(1_000 + world.faults.next() * 400)
    world.transitions.length = 0
    const sentAfter = world.faults.next() * deafFor
    world.network.weather = { ...CALM, loss: 1 }
    world.run(sentAfter)
    world.event(nodes[world.faults.below(members)], `event-${i}`)
    world.run(deafFor - sentAfter)
    world.network.weather = CALM
    world.run(1_500)
    heard += world.transitions.filter(({ name }) => name === `event-${i}`).length
  }
  return 1 - heard / (events * members)
}

test('misses no more events than Serf when no packet arrives for a moment', () => {
  for (const members of [3, 8])
    for (const deafFor of [50, 200, 500]) {
      const [before, now] = [BEFORE, NOW].map((options) => missedWhileDeaf(members, deafFor, options))
      // Two standard deviations of the share of events that are lost as a whole.
      const chance = 2 * Math.sqrt((before * (1 - before)) / 80) + 0.01
      assert.ok(now <= before + chance, `${members} members, ${deafFor} ms: ${now} now, ${before} before`)
    }
})

/**
 * The milliseconds until each of 300 queries has reached all members, or `Infinity`. Unlike events,
 * queries are not repaired.
 */
function queryTimes(members: number, loss: number, options: Options): number[] {
  const { world, nodes } = pool(members, options)
  world.network.weather = { ...CALM, loss }
  return Array.from({ length: 300 }, () => {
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
  const [before, now] = [BEFORE, NOW].map(
    (options) => queryTimes(9, 0.4, options).filter((time) => !Number.isFinite(time)).length,
  )
  assert.ok(before > 0 && now <= before, `${now} now, ${before} before`)
})

/** The share of receivers that hear the second of two events of one member first. */
function inverted(gap: number, perSecond: number, options: Options): number {
  const { world, nodes } = pool(12, options)
  const pairs = 100
  const planned = Array.from({ length: pairs }, (_, i) => {
    const node = nodes[world.faults.below(nodes.length)]
    const at = ((i + world.faults.next()) * 2_000) / perSecond
    return [
      { at, node, name: `a${i}` },
      { at: at + gap, node, name: `b${i}` },
    ]
  })
  const from = world.now
  for (const { at, node, name } of planned.flat().sort((a, b) => a.at - b.at)) {
    world.run(Math.max(0, from + at - world.now))
    world.event(node, name)
  }
  world.run(5_000)
  const order = new Map(world.transitions.map(({ observer, name }, i) => [`${observer} ${name}`, i]))
  let count = 0
  for (const { name: observer } of nodes)
    for (let i = 0; i < pairs; i++) {
      const [first, second] = [order.get(`${observer} a${i}`), order.get(`${observer} b${i}`)]
      if (first !== undefined && second !== undefined && first > second) count += 1
    }
  return count / (pairs * nodes.length)
}

test('delivers the events of a member in order as often as Serf', () => {
  for (const [perSecond, gap] of [
    [10, 20],
    [10, 100],
    [100, 20],
    [1_000, 0],
  ]) {
    const [before, now] = [BEFORE, NOW].map((options) => inverted(gap, perSecond, options))
    assert.ok(now <= before + 0.001, `${gap} ms apart at ${perSecond} a second: ${now} now, ${before} before`)
  }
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
  const [one, ten] = [1, 10].map((perSecond) => [load(BEFORE, perSecond), load(NOW, perSecond)])
  assert.ok(one[1].datagrams <= 1.02 * one[0].datagrams, `${one[1].datagrams}, before ${one[0].datagrams}`)
  assert.ok(one[1].bytes <= 1.02 * one[0].bytes, `${one[1].bytes} bytes, before ${one[0].bytes}`)
  assert.ok(ten[1].datagrams <= 2 * ten[0].datagrams, `${ten[1].datagrams}, before ${ten[0].datagrams}`)
})

test('tells events soon while a cluster three times as large is merged', () => {
  const [before, now] = [BEFORE, NOW].map((options) => {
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
  })
  assert.ok(now <= before / 2, `${now} ms now, ${before} ms before`)
})

const TRIES = { loss: 0, seed: 1, repeat: 30, options: NOW }

test('knows within 3 s of 24 of 30 processes that are killed at once', () => {
  const times = deathsKnown({ ...TRIES, members: 30, repeat: 5 }, 24, 'killed')
  assert.ok(Math.max(...times) <= 3_000, times.join())
})

test('knows within 20 s of 8 of 10 members that fall silent, nine times in ten', () => {
  const times = deathsKnown({ ...TRIES, members: 10 }, 8, 'silent')
  assert.ok(quantile(times, 0.9) <= 20_000, times.join())
})

test('delivers 99.9% of 5,000 events a second within 100 ms', () => {
  const { soon, ever } = eventsArrived({ ...TRIES, members: 20 }, 5_000, 2)
  assert.ok(soon >= 0.999 && ever === 1, `${soon} in time, ${ever} in all`)
})

/** Queries in virtual time: packet loss, members that die, and relayed responses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALM } from '../../../../src/simulator/network.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import { World } from '../../../../src/simulator/world.ts'
import { utf8 } from '../../../support/text.ts'

const MINUTE = 60_000

function answering(seed: number, count: number, loss: number): World {
  const world = new World({ seed })
  const nodes = world.pool(count)
  assert.ok(world.runUntil(() => world.isOneView(), 4 * MINUTE) < 4 * MINUTE, 'no one view')
  for (const node of nodes) node.queries.answer = () => utf8(node.name)
  world.network.weather = { ...CALM, loss }
  return world
}

test('gets 99% of responses by relays when a fifth of packets is lost', () => {
  let expected = 0
  let arrived = 0
  // 99.1% arrive on average. With fewer than 2,000 responses, chance alone would
  // sometimes break the limit.
  for (let seed = 1; seed <= 12; seed++) {
    const world = answering(seed, 8, 0.2)
    for (let i = 0; i < 25; i++) {
      const query = world.nodes[i % 8].queries.ask({ name: `q${i}`, relayFactor: 3, timeout: 6_000 })
      world.runUntil(() => query.ended !== undefined, 10_000)
      expected += 8
      arrived += query.answers.length
      assert.equal(query.answers.length + (query.ended?.silent.length ?? 0), 8, 'who is missing is named')
    }
  }
  assert.ok(arrived >= expected * 0.99, `${arrived} of ${expected}`)
})

test('ends a query of 30 members long before its deadline', () => {
  const world = answering(7, 30, 0)
  const query = world.nodes[3].queries.ask({ timeout: 5 * MINUTE, requestAck: true })
  const took = world.runUntil(() => query.ended !== undefined, 5 * MINUTE)
  assert.ok(took < MINUTE, `${took} ms`)
  assert.deepEqual([query.ended?.how, query.ended?.silent, query.answers.length], ['answered', [], 30])
  const received = world.transitions.filter(({ kind }) => kind === 'query').map(({ observer }) => observer)
  assert.deepEqual(received.sort(), world.nodes.map(({ name }) => name).sort())
})

test('waits for a dying member until it is declared dead', () => {
  const world = answering(9, 5, 0)
  const [asking, , dying] = world.nodes
  dying.kill()
  const query = asking.queries.ask({ timeout: 10 * MINUTE })
  const took = world.runUntil(() => query.ended !== undefined, 10 * MINUTE)
  assert.ok(took < 5 * MINUTE, `${took} ms`)
  assert.deepEqual([query.ended?.how, query.ended?.silent], ['answered', [dying.name]])
})

/** Runs one query after another, and returns the time and the number of responses of each. */
function loop(world: World, count: number, options: { relayFactor?: number } = {}) {
  return Array.from({ length: count }, (_, i) => {
    const query = world.nodes[0].queries.ask({ name: `q${i}`, timeout: 6_000, ...options })
    const ms = world.runUntilEvery(1, () => query.ended !== undefined, 10_000)
    return { ms, responses: query.answers.length }
  })
}

for (const count of [3, 7])
  test(`one query after another among ${count} members waits for no gossip tick`, () => {
    const queries = loop(answering(3, count, 0), 100)
    const slowest = Math.max(...queries.map(({ ms }) => ms))
    assert.ok(slowest < 20, `${slowest} ms`)
    assert.deepEqual(new Set(queries.map(({ responses }) => responses)), new Set([count]))
  })

test('one query after another reaches every member once, although a fifth of packets is lost', () => {
  for (let seed = 1; seed <= 4; seed++) {
    const world = answering(seed, 7, 0.2)
    loop(world, 30)
    world.run(5_000)
    assert.equal(world.transitions.filter(({ kind }) => kind === 'query').length, 7 * 30, `seed ${seed}`)
  }
})

test('one query after another gets past a broken path by gossip and relays', () => {
  const world = answering(5, 5, 0)
  const [asking, far] = world.nodes
  world.split([asking], [far])
  const queries = loop(world, 30, { relayFactor: 4 })
  assert.deepEqual(new Set(queries.map(({ responses }) => responses)), new Set([5]))
})

test('a query reaches a newcomer that its sender does not list yet', () => {
  const world = answering(6, 4, 0)
  const [asking, seed] = world.nodes
  loop(world, 20)
  const newcomer = world.startOne()
  world.join(newcomer, seed)
  const isListedBy = (node: SimulatedNode) => world.historyOf(node, newcomer).length > 0
  world.runUntilEvery(0.05, () => isListedBy(seed), MINUTE)
  assert.equal(isListedBy(asking), false)
  asking.queries.ask({ name: 'late', timeout: 6_000 })
  world.run(6_000)
  const receivers = world.transitions.filter(({ kind, name }) => kind === 'query' && name === 'late')
  assert.deepEqual(receivers.map(({ observer }) => observer).sort(), ['n1', 'n2', 'n3', 'n4', 'n5'])
})

for (const [senders, count] of [
  [1, 500],
  [4, 200],
])
  test(`${count} queries at once from each of ${senders} member(s) get all responses`, () => {
    const world = answering(7, 4, 0)
    const queries = world.nodes
      .slice(0, senders)
      .flatMap((node) => Array.from({ length: count }, () => node.queries.ask({ name: 'q', timeout: 6_000 })))
    world.run(7_000)
    assert.equal(queries.filter(({ answers }) => answers.length === 4).length, senders * count)
  })

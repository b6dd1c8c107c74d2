/** Queries in virtual time: packet loss, members that die, and relayed responses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALM } from '../../../../src/simulator/network.ts'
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

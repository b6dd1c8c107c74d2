/** `waitForJoin()` of a process whose name the seeds list at another address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedNode, World } from '../../../support/simulated/simulator.ts'

/** Fastify gives a plugin this long. */
const MAX_WAIT_MS = 10_000

function scene() {
  const world = new World({ seed: 2 })
  const [seed, owner, other] = world.pool(3)
  world.run(5_000)
  const startTwin = (seeds = [seed.ip]) => world.startOne({ nodeName: owner.name, seeds })
  const outcomeOf = (node: SimulatedNode) => {
    const reply = node.command({ type: 'wait-for-join' })
    world.runUntil(() => reply.outcome !== undefined, MAX_WAIT_MS)
    const outcome = reply.outcome ?? assert.fail('no outcome')
    return outcome.ok ? outcome.value : outcome.error.message
  }
  return { world, seed, owner, other, startTwin, outcomeOf }
}

const TAKEN = /the name is taken/

for (const turnMs of [0, 100, 400]) {
  test(`rejects on a machine on which each turn takes ${turnMs} ms`, () => {
    const { world, startTwin, outcomeOf } = scene()
    const twin = startTwin()
    for (const node of world.nodes) node.slow(turnMs)
    assert.match(String(outcomeOf(twin)), TAKEN)
  })
}

test('rejects if the owner of the name responds only after several seconds', () => {
  const { world, seed, owner, other, startTwin, outcomeOf } = scene()
  // As in Serf, these members do not give the name of a silent member away.
  for (const node of [seed, other]) {
    node.kill()
    world.boot(node, { seeds: [owner.ip], deadNodeReclaimTime: 0 })
    world.run(5_000)
  }
  owner.freeze()
  world.schedule.at(world.now + 3_000, () => owner.thaw())
  assert.match(String(outcomeOf(startTwin())), TAKEN)
})

test('rejects beside a silent seed', () => {
  const { seed, other, startTwin, outcomeOf } = scene()
  other.freeze()
  assert.match(String(outcomeOf(startTwin([other.ip, seed.ip]))), TAKEN)
})

test('rejects a later call too', () => {
  const { world, startTwin, outcomeOf } = scene()
  const twin = startTwin()
  world.run(2_500)
  assert.match(String(outcomeOf(twin)), TAKEN)
})

test('resolves with joined for the owner of the name', () => {
  const { owner, startTwin, outcomeOf } = scene()
  outcomeOf(startTwin([owner.ip]))
  assert.equal(outcomeOf(owner), 'joined')
})

const ENDS: Record<string, (world: World, owner: SimulatedNode) => void> = {
  'was killed': (_, owner) => owner.kill(),
  'is frozen': (_, owner) => owner.freeze(),
  'has lost its host': (world, owner) => {
    owner.kill()
    world.network.detach(owner)
  },
}

for (const [title, end] of Object.entries(ENDS)) {
  for (const downtime of [0, 15_000]) {
    test(`resolves with joined ${downtime} ms after the predecessor ${title}`, () => {
      const { world, owner, startTwin, outcomeOf } = scene()
      end(world, owner)
      world.run(downtime)
      const startedAt = world.now
      assert.equal(outcomeOf(startTwin()), 'joined')
      assert.ok(world.now - startedAt < 4_000, `${world.now - startedAt} ms`)
    })
  }
}

/**
 * The promise about user events: every member has them once, in the order of their sender, and with
 * its name.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { restingPool } from '../../../support/simulated/pool.ts'
import { type Burst, ON_BAD_NETWORK, playBurst, WHOLE } from './event-bursts.ts'

/** Plays a burst, and returns what is wrong. */
function wrong(burst: Burst): Omit<ReturnType<typeof playBurst>, 'slowest'> {
  const { slowest: _, ...counts } = playBurst(burst)
  return counts
}

for (const loss of [0, 0.1, 0.25])
  for (const senders of [1, 5])
    test(`brings 1,000 events in a row to 5 members with ${loss * 100}% loss (senders: ${senders})`, () => {
      assert.deepEqual(wrong({ members: 5, senders, events: 1_000, perSecond: 1_000, loss }), WHOLE)
    })

for (const senders of [1, 10])
  test(`brings 1,000 events in a row to 30 members with 25% loss (senders: ${senders})`, () => {
    assert.deepEqual(wrong({ members: 30, senders, events: 1_000, perSecond: 1_000, loss: 0.25 }), WHOLE)
  })

test('brings everything to members that were cut off for half a minute', () => {
  const cut = { members: 6, senders: 2, events: 1_000, perSecond: 25, loss: 0.1 }
  const before: Burst['before'] = (sent, world, nodes) => {
    // An event that is announced but in flight at the cut would be reported as lost.
    if (sent === 100) world.run(2_000)
    // The senders are on different sides.
    if (sent === 100)
      world.split(
        nodes.filter((_, i) => i % 2 === 0),
        nodes.filter((_, i) => i % 2 === 1),
      )
    if (sent === 100 + 30 * cut.perSecond) world.network.heal()
  }
  assert.deepEqual(wrong({ ...cut, before }), WHOLE)
})

test('keeps the order when the sender starts again', () => {
  const before: Burst['before'] = (sent, world, nodes) => {
    if (sent === 0 || sent % 100 !== 0) return
    // What the others have not heard by now ends with the process.
    world.run(500)
    nodes[0].kill()
    world.boot(nodes[0])
    world.join(nodes[0], nodes[1])
    world.run(1_000)
  }
  assert.deepEqual(wrong({ members: 5, senders: 1, events: 400, perSecond: 200, loss: 0.1, before }), WHOLE)
})

test('asks for what a bad network has not brought', () => {
  assert.deepEqual(wrong(ON_BAD_NETWORK), WHOLE)
})

test('repairs bursts although half of all packets are lost', () => {
  // By then the probes have shown the loss, and events spread by gossip.
  const before: Burst['before'] = (sent, world) => {
    if (sent === 0) world.run(5_000)
  }
  for (let seed = 1; seed <= 5; seed++)
    assert.deepEqual(wrong({ ...ON_BAD_NETWORK, seed, before }), WHOLE, `seed ${seed}`)
})

test('repairs most bursts, and reports the rest, if such a loss begins with the burst', () => {
  let incomplete = 0
  for (let seed = 1; seed <= 20; seed++) {
    const counts = wrong({ ...ON_BAD_NETWORK, seed })
    assert.deepEqual(counts, { ...WHOLE, missing: counts.lost, lost: counts.lost }, `seed ${seed}`)
    if (counts.lost > 0) incomplete += 1
  }
  assert.ok(incomplete <= 3, `${incomplete} of 20`)
})

test('brings everything to a member that the sender cannot reach', () => {
  const before: Burst['before'] = (sent, world, [one, other]) => {
    if (sent === 0) world.split([one], [other])
  }
  assert.deepEqual(wrong({ members: 3, senders: 2, events: 200, perSecond: 200, loss: 0.25, before }), WHOLE)
})

test('learns from probes of a last event that gossip has not brought', () => {
  const { world, nodes } = restingPool(5, { seed: 1, options: { pushPullInterval: 0, gossipInterval: 20 } })
  const deaf = nodes[4]
  // Longer than the sends of the event last, and too short for a suspicion.
  world.network.blackout(deaf, 200)
  world.event(nodes[0], 'first')
  const hasHeard = () =>
    world.transitions.some(({ observer, kind }) => observer === deaf.name && kind === 'user')
  world.run(300)
  assert.ok(!hasHeard())
  world.run(5_000)
  assert.ok(hasHeard())
})

test('delivers equal events that two members send at one Lamport time', async (t) => {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const [a, b, receiver] = sim.nodes
  let received = 0
  receiver.cluster.on('user-event', () => void received++)
  await sim.settled(Promise.all([a, b].map(({ cluster }) => cluster.userEvent('deploy', 'v2'))))
  await sim.advance('5s')
  assert.equal(received, 2)
})

/**
 * One member of ten with a half-blocked network, in virtual time. It may suspect members that it
 * does not hear, but none of them may be declared dead, and the metrics of any healthy member must
 * name the one whose suspicions are always refuted.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { type SimulatedNode, World } from '../../../support/simulated/simulator.ts'
import { statsIn } from '../../../support/stats.ts'

const MINUTE = 60_000
const SEEDS = IS_FULL_MATRIX ? [1, 2, 3, 4, 5] : [1, 2]

function tenOf(seed: number): { world: World; impaired: SimulatedNode; healthy: SimulatedNode[] } {
  const world = new World({ seed, handling: 'share' })
  const nodes = world.pool(10)
  world.runUntil(() => world.isOneView(), MINUTE)
  world.run(5_000)
  const [impaired, ...healthy] = nodes.toReversed()
  return { world, impaired, healthy }
}

function stat(world: World, of: SimulatedNode, actor: 'gossip' | 'detector', name: string): number {
  const reply = actor === 'gossip' ? of.command({ type: 'metrics' }) : of.askDetector({ type: 'metrics' })
  world.run(20)
  return reply.outcome?.ok ? (statsIn(reply.outcome.value)[name] ?? 0) : Number.NaN
}

/** The members that healthy members have declared dead. */
function failures(world: World, impaired: SimulatedNode): string[] {
  return world.transitions
    .filter(({ kind, observer }) => kind === 'failed' && observer !== impaired.name)
    .map(({ name }) => name)
}

test('names a member that receives nothing and suspects all others', () => {
  for (const seed of SEEDS) {
    const { world, impaired, healthy } = tenOf(seed)
    for (const one of healthy) world.network.cut(one, impaired, 'all')
    world.run(10_000)
    const made = healthy.filter(
      (one) => stat(world, one, 'gossip', `folkmoot.accusations.made{accuser=${impaired.name}}`) > 0,
    )
    // Not every member sees it: a suspect is notified at once, and most refutations arrive
    // before the suspicion.
    assert.ok(made.length > 2, `seed ${seed}: named by ${made.length}`)
    world.run(2 * MINUTE)
    assert.deepEqual([...new Set(failures(world, impaired))], [impaired.name], `seed ${seed}`)
    const refuted = healthy.map((one) =>
      stat(world, one, 'gossip', `folkmoot.accusations.refuted{accuser=${impaired.name}}`),
    )
    assert.ok(Math.min(...refuted) > 0, `seed ${seed}: ${refuted}`)
    world.network.heal()
    assert.ok(world.runUntil(() => world.isOneView(), 3 * MINUTE) < Number.POSITIVE_INFINITY, `seed ${seed}`)
  }
})

for (const what of [
  'from it to half of them',
  'to it from half of them',
  'either way with half of them',
] as const) {
  test(`keeps all members alive when nothing goes ${what}`, () => {
    for (const seed of SEEDS) {
      const { world, impaired, healthy } = tenOf(seed)
      for (const one of healthy.slice(0, 5)) {
        if (!what.startsWith('to')) world.network.cut(impaired, one, 'all')
        if (!what.startsWith('from')) world.network.cut(one, impaired, 'all')
      }
      world.run(MINUTE)
      // If all randomly chosen helpers are unreachable too, a probe fails, and the member is a
      // suspect for a moment.
      assert.ok(stat(world, impaired, 'detector', 'paths.impaired') > 0, `seed ${seed}`)
      assert.ok(stat(world, impaired, 'detector', 'probe.acked-relayed') > 5, `seed ${seed}`)
      world.run(2 * MINUTE)
      assert.deepEqual(failures(world, impaired), [], `seed ${seed}`)
    }
  })
}

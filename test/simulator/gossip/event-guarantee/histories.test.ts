/**
 * Random histories, judged in both directions: none loses an event silently, and those without
 * network faults deliver and report no old event. `SEED` is the first one, `SCALE` adds more.
 */
import { test } from 'node:test'
import { type Random, SeededRandom } from '../../../../src/util/random.ts'
import { IS_FULL_MATRIX, SEED, scaled } from '../../../support/scale.ts'
import { type Exit, History } from './history.ts'

const HISTORIES = scaled(IS_FULL_MATRIX ? 128 : 16)
/** Histories that once failed. */
const STORED_SEEDS = [486, 847]
const STEPS = 6
const EXITS: readonly Exit[] = ['kill', 'leave', 'restart']

function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[random.below(items.length)]
}

async function operate(history: History, random: Random): Promise<void> {
  const { members } = history
  const kind = pick(random, ['send', 'rate', 'add', 'restart', 'restart', 'restart'])
  if (kind === 'send') return history.cluster.send(pick(random, members), 'burst', pick(random, [1, 5, 40]))
  if (kind === 'rate') return history.setRate(pick(random, members), pick(random, [0, 0.3, 4]))
  if (kind === 'add') return history.add()
  // Often with the seed, as when their host reboots.
  const some = new Set([pick(random, members), pick(random, members), members[0]].slice(random.below(3)))
  const how = pick(random, EXITS)
  for (const member of some) history.exit(member, how)
  await history.wait(pick(random, [0, 300, 2_000, 8_000]))
  for (const member of some) {
    await history.boot(member)
    await history.wait(pick(random, [0, 0, 500, 7_000]))
  }
}

function disturb({ cluster: { sim }, members }: History, random: Random): void {
  const kind = pick(random, ['partition', 'cut', 'loss', 'heal'])
  const [one, other] = [pick(random, members), pick(random, members)]
  if (kind === 'partition') sim.partition([...new Set([one, other])])
  else if (kind === 'loss') sim.weather = { loss: pick(random, [0.1, 0.3]) }
  else if (kind === 'cut' && one !== other) sim.cut(one, other, pick(random, ['udp', 'all'] as const))
  else sim.heal()
}

for (const seed of new Set([...Array.from({ length: HISTORIES }, (_, i) => SEED + i), ...STORED_SEEDS])) {
  const hasFaults = seed % 4 === 0
  const promise = hasFaults
    ? 'with network faults loses no event silently'
    : 'has no silent loss and no old event'
  test(`history ${seed} ${promise}`, async (t) => {
    const random = new SeededRandom(seed)
    const hasSnapshots = random.next() < 0.3
    const history = await History.start(t, {
      ...{ seed, hasSnapshots, members: 2 + random.below(4) },
      ...{ greets: random.next() < 0.5, seedCount: pick(random, [1, 1, 3]) },
    })
    history.cluster.send(pick(random, history.members), 'early', 5)
    history.setRate(pick(random, history.members), pick(random, [0.3, 1, 4]))
    await history.wait(10_000)
    for (let step = 0; step < STEPS; step++) {
      if (hasFaults) disturb(history, random)
      await operate(history, random)
      await history.wait(pick(random, [10, 300, 3_000, 8_000]))
    }
    await history.judge()
    if (!hasFaults) history.cluster.judgeExcesses(hasSnapshots ? 'replayed' : 'ignored')
  })
}

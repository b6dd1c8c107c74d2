import assert from 'node:assert/strict'
import { test } from 'node:test'
import { entrantsOf, Schedule } from '../../../bench/schedule.ts'

/** The labels of all turns, from one call of `run()` for each number of rounds. */
async function turnsOf(labels: readonly string[], calls: readonly number[]): Promise<string[]> {
  const turns: string[] = []
  const schedule = new Schedule(entrantsOf(labels, false))
  for (const rounds of calls) await schedule.run(rounds, async ({ label }) => turns.push(label))
  return turns
}

const timesOf = (turns: readonly string[], label: string) =>
  [...turns.keys()].filter((i) => turns[i] === label)

for (const count of [2, 3, 4, 8]) {
  const labels = [...'ABCDEFGH'.slice(0, count)]

  test(`each of ${count} systems takes each position equally often, after a warm-up of any length`, async () => {
    for (let warmUp = 0; warmUp <= count; warmUp++) {
      const turns = (await turnsOf(labels, [warmUp, 2 * count])).slice(warmUp * count)
      for (const label of labels) {
        const positions = timesOf(turns, label).map((time) => time % count)
        assert.deepEqual(positions.sort(), [...labels.keys(), ...labels.keys()].sort())
      }
    }
  })

  test(`none of ${count} systems rests longest, from the end of the warm-up on`, async () => {
    for (let warmUp = 1; warmUp <= count; warmUp++) {
      const turns = (await turnsOf(labels, [warmUp, count])).slice((warmUp - 1) * count)
      for (const label of labels) {
        const times = timesOf(turns, label)
        const rests = times.slice(1).map((time, i) => time - times[i] - 1)
        assert.deepEqual(rests.sort(), [0, ...Array(count - 1).fill(count)])
      }
    }
  })
}

test('each entrant gets its own samples, by round', async () => {
  const schedule = new Schedule(entrantsOf(['A', 'B'], true))
  assert.deepEqual(await schedule.run(2, async ({ label }, round) => `${label} ${round}`), [
    { system: 'A', label: 'A', samples: ['A 0', 'A 1'] },
    { system: 'B', label: 'B', samples: ['B 0', 'B 1'] },
    { system: 'A', label: 'A again', samples: ['A again 0', 'A again 1'] },
  ])
})

test('without a system, there is none to enter twice', async () => {
  assert.deepEqual(await new Schedule(entrantsOf([], true)).run(2, async () => 0), [])
})

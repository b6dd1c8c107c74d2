/** Two clusters of equal size merge, and each has a member with the same name. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from '../../../../src/simulator/world.ts'

test('one of two rivals survives a tied vote', () => {
  for (const seed of [1, 2, 3]) {
    const world = new World({ seed })
    const [twins, voters] = [
      ['twin', 'twin'],
      ['a', 'b'],
    ].map((names) => names.map((nodeName) => world.startOne({ nodeName })))
    for (const side of [0, 1]) world.join(twins[side], voters[side])
    world.run(5_000)
    world.join(voters[0], voters[1])
    const losers = () => twins.filter(({ notices }) => notices.some(({ type }) => type === 'conflict-lost'))
    for (let second = 0; second < 600; second++) {
      world.run(1_000)
      for (const loser of losers()) if (loser.isUp) loser.kill()
    }
    assert.equal(losers().length, 1, `seed ${seed}`)
  }
})

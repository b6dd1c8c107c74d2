/** Which members get the next packets: at random, but none again before the others. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Receivers } from '../../../../src/gossip/broadcast/receivers.ts'
import { NodeList } from '../../../../src/gossip/table/node-list.ts'
import { SeededRandom } from '../../../../src/util/random.ts'

const SELF = 0

function listOf(members: number): NodeList {
  const list = new NodeList()
  for (let row = 0; row < members; row++) list.add(row)
  return list
}

test('chooses every other member of a small cluster before one of them again', () => {
  for (let members = 2; members <= 13; members++) {
    const [receivers, random, list] = [new Receivers(), new SeededRandom(members), listOf(members)]
    const got: number[] = []
    while (got.length < 10 * members) {
      for (const row of receivers.choose(list, random, 3, (row) => row !== SELF)) {
        receivers.remember(row)
        got.push(row)
      }
    }
    for (let i = 0; i + members - 1 <= got.length; i++) {
      const some = got.slice(i, i + members - 1)
      assert.equal(new Set(some).size, members - 1, `${members} members: ${some}`)
      assert.ok(!some.includes(SELF))
    }
  }
})

test('chooses all members of a large cluster equally often', () => {
  const [receivers, random, list] = [new Receivers(), new SeededRandom(1), listOf(100)]
  const counts = new Array<number>(100).fill(0)
  for (let round = 0; round < 10_000; round++) {
    for (const row of receivers.choose(list, random, 3, (row) => row !== SELF)) {
      receivers.remember(row)
      counts[row] += 1
    }
  }
  const [least, most] = [Math.min(...counts.slice(1)), Math.max(...counts)]
  // 303 on average.
  assert.ok(least > 240 && most < 370, `${least} to ${most}`)
})

test('leaves out a member that is no receiver any more', () => {
  const [receivers, random, list] = [new Receivers(), new SeededRandom(1), listOf(4)]
  for (const row of receivers.choose(list, random, 3, (row) => row !== SELF)) receivers.remember(row)
  assert.deepEqual(
    receivers.choose(list, random, 3, (row) => row === 2),
    [2],
  )
})

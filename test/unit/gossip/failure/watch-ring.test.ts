import assert from 'node:assert/strict'
import { test } from 'node:test'
import { followers, RingNeighbors } from '../../../../src/gossip/failure/watch-ring.ts'
import { MemberTable } from '../../../../src/gossip/table/member-table.ts'
import { isActive, NODE_STATE } from '../../../../src/gossip/table/protocol-rules.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { utf8 } from '../../../support/text.ts'

const STATES = [NODE_STATE.alive, NODE_STATE.alive, NODE_STATE.suspect, NODE_STATE.dead]

function ringOf(size: number, hosts: number) {
  const random = new SeededRandom(size + hosts)
  const members = new MemberTable(random)
  const neighbors = new RingNeighbors(members, 12)
  const address = () => Uint8Array.of(127, 0, ...new Uint8Array(Uint16Array.of(random.below(hosts)).buffer))
  let names = 0
  const join = () => {
    const name = utf8(`web-${names++}`)
    members.setState(members.add(name, 0, name.length, address()), NODE_STATE.alive, 0)
  }
  for (let i = 0; i < size; i++) join()
  return { random, members, neighbors, address, join }
}

for (const [size, hosts] of [
  [5, 60_000],
  [20, 3],
  [80, 12],
  [80, 60_000],
]) {
  test(`keeps the neighbors of a member current among ${size} on up to ${hosts} hosts`, () => {
    const { random, members, neighbors, address, join } = ringOf(size, hosts)
    for (let step = 0; step < 300; step++) {
      const row = members.list.at(random.below(members.list.size))
      const change = random.below(6)
      if (change === 0 || row === 0) join()
      else if (change === 1) members.remove(row)
      else if (change === 2) members.setAddressAndMeta(row, address(), new Uint8Array(0))
      else members.setState(row, STATES[random.below(STATES.length)], 0)
      neighbors.update(0)
      const fresh = new RingNeighbors(members, 12)
      fresh.update(0)
      assert.deepEqual([neighbors.watchers, neighbors.watched], [fresh.watchers, fresh.watched])
      const watchers = (other: number) => followers(members, other, 3, (state) => state === NODE_STATE.alive)
      for (const other of neighbors.watched) assert.ok(watchers(other).includes(0))
      if (hosts < size) continue
      const all = Array.from({ length: members.list.size }, (_, i) => members.list.at(i))
      const expected = all.filter((other) => isActive(members.state[other]) && watchers(other).includes(0))
      assert.deepEqual(neighbors.watched.toSorted(), expected.toSorted())
    }
  })
}

test('makes no pass over a large table for most joins', (t) => {
  const { members, neighbors, join } = ringOf(5_000, 60_000)
  neighbors.update(0)
  const reads = t.mock.method(members.list, 'at')
  for (let i = 0; i < 20; i++) {
    join()
    neighbors.update(0)
  }
  assert.equal(reads.mock.callCount(), 0)
})

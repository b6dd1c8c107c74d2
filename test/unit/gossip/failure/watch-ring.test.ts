import assert from 'node:assert/strict'
import { test } from 'node:test'
import { followers, RingNeighbors } from '../../../../src/gossip/failure/watch-ring.ts'
import { MemberTable } from '../../../../src/gossip/table/member-table.ts'
import { isActive, NODE_STATE } from '../../../../src/gossip/table/protocol-rules.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { VERSIONS } from '../../../support/actors/gossip-alone.ts'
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

const STAMP = { id: 7, generation: 1, since: 1, incarnation: 1, isShared: false }

/** Row 0 is a Folkmoot member among Serf agents. `ring` has the others in their order. */
function amongAgents() {
  const { members, neighbors } = ringOf(60, 60_000)
  const ring = followers(members, 0, 60, isActive)
  members.setVersions(0, VERSIONS, 0)
  return { members, neighbors, ring }
}

test('ranks Folkmoot members before nearer Serf agents', () => {
  const { members, neighbors, ring } = amongAgents()
  for (const at of [20, 40]) members.setVersions(ring[at], VERSIONS, 0)
  neighbors.update(0)
  assert.deepEqual(neighbors.watchers.slice(0, 3), [ring[20], ring[40], ring[0]])
})

test('chooses a member without links as soon as its stamp arrives', () => {
  const { members, neighbors, ring } = amongAgents()
  neighbors.update(0)
  members.stamps.set(ring[30], STAMP, 0)
  neighbors.update(0)
  assert.equal(neighbors.watchers[0], ring[30])
})

test('keeps the order of the ring among Folkmoot members with and without links', () => {
  const { members, neighbors, ring } = amongAgents()
  for (const row of ring) members.stamps.set(row, STAMP, 0)
  members.setVersions(ring[20], VERSIONS, 0)
  neighbors.update(0)
  assert.deepEqual(neighbors.watchers, ring.slice(0, 12))
})

test('keeps the order of the ring behind a Serf agent', () => {
  const { members, ring } = amongAgents()
  assert.deepEqual(followers(members, ring[0], 3, isActive), ring.slice(1, 4))
})

/** The member table: compared with a plain map, and its counts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemberTable } from '../../../../src/gossip/table/member-table.ts'
import { chooseRows, NodeList } from '../../../../src/gossip/table/node-list.ts'
import { NODE_STATE } from '../../../../src/gossip/table/protocol-rules.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import fc from '../../../support/fast-check.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)
const ADDRESS = Uint8Array.of(127, 0, 0, 1)

function find(table: MemberTable, name: string): number {
  const raw = utf8(`..${name}.`)
  return table.find(raw, 2, raw.length - 1)
}

function add(table: MemberTable, name: string, meta = ''): number {
  const raw = utf8(name)
  const row = table.add(raw, 0, raw.length)
  table.setAddressAndMeta(row, Uint8Array.of(127, 0, 0, 1), utf8(meta))
  table.setVersions(row, VERSIONS, 0)
  return row
}

test('equals a plain map after any additions, changes and removals', () => {
  const name = fc.integer({ min: 0, max: 40 }).map((i) => `node-${i}`)
  const step = fc.record({
    name,
    action: fc.constantFrom('add', 'remove', 'meta'),
    meta: fc.string({ maxLength: 90 }),
  })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), fc.integer(), (steps, seed) => {
      const table = new MemberTable(new SeededRandom(seed))
      const model = new Map<string, string>()
      for (const { name, action, meta } of steps) {
        const row = find(table, name)
        assert.equal(row >= 0, model.has(name))
        if (action === 'add' && row < 0) {
          add(table, name, meta)
          model.set(name, meta)
        } else if (action === 'remove' && row >= 0) {
          table.remove(row)
          model.delete(name)
        } else if (action === 'meta' && row >= 0) {
          table.setAddressAndMeta(row, table.address(row).slice(), utf8(meta))
          model.set(name, meta)
        }
      }
      assert.equal(table.size, model.size)
      for (const [name, meta] of model) {
        const row = find(table, name)
        assert.ok(row >= 0, name)
        assert.equal(textOf(table.name(row)), name)
        assert.equal(textOf(table.meta(row)), textOf(utf8(meta)))
        assert.deepEqual([...table.address(row)], [127, 0, 0, 1])
      }
    }),
    { numRuns: 200 },
  )
})

test('gives a reused row another instance number', () => {
  const table = new MemberTable(new SeededRandom(1))
  const row = add(table, 'a')
  const before = table.instance.get(row)
  table.remove(row)
  assert.equal(add(table, 'b'), row)
  assert.notEqual(table.instance.get(row), before)
  assert.equal(find(table, 'a'), -1)
})

test('keeps Lamport times of 53 bits until the member is removed', () => {
  const table = new MemberTable(new SeededRandom(1))
  const row = add(table, 'a')
  for (const time of [0, 7, 2 ** 32 - 2, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1, 3]) {
    table.setStatusTime(row, time)
    assert.equal(table.statusTime(row), time)
  }
  table.setStatusTime(row, 2 ** 40)
  table.remove(row)
  assert.equal(add(table, 'b'), row)
  assert.equal(table.statusTime(row), 0)
})

test('does not grow while as many members come as were reserved', () => {
  const table = new MemberTable(new SeededRandom(1))
  const names = Array.from({ length: 5_000 }, (_, i) => `member-${i}`)
  table.reserve(names.length, names.join('').length)
  const { state, slabBytes } = table
  for (const name of names) table.add(utf8(name), 0, name.length)
  assert.equal(table.state, state)
  assert.equal(table.slabBytes, slabBytes)
  for (const name of names) assert.ok(find(table, name) >= 0)
})

test('counts listed members, and those that are alive or suspect', () => {
  const table = new MemberTable(new SeededRandom(1))
  const [a, b, c] = ['a', 'b', 'c'].map((name) => add(table, name))
  assert.deepEqual([table.size, table.nodeCount, table.aliveCount], [3, 0, 0])
  for (const row of [a, b, c]) table.setState(row, NODE_STATE.alive, 1)
  assert.deepEqual([table.nodeCount, table.aliveCount], [3, 3])
  table.setState(a, NODE_STATE.suspect, 2)
  table.setState(b, NODE_STATE.dead, 2)
  assert.deepEqual([table.nodeCount, table.aliveCount], [3, 2])
  table.setState(b, NODE_STATE.forgotten, 3)
  table.remove(a)
  assert.deepEqual([table.size, table.nodeCount, table.aliveCount], [2, 1, 1])
})

test('lists distinct version sets, and whether an alive member has each', () => {
  const table = new MemberTable(new SeededRandom(1))
  const [a, b] = ['a', 'b'].map((name) => add(table, name))
  table.setState(a, NODE_STATE.alive, 1)
  table.setState(b, NODE_STATE.dead, 1)
  table.setVersions(b, Uint8Array.of(1, 4, 2, 2, 4, 4), 0)
  const seen: [number[], string][] = []
  table.versions.each((versions, aliveness) => {
    seen.push([[...versions], aliveness])
  })
  assert.deepEqual(seen, [
    [[1, 5, 2, 2, 5, 5], 'some alive'],
    [[1, 4, 2, 2, 4, 4], 'none alive'],
  ])
})

test('finds 10,000 members after it grew', () => {
  const table = new MemberTable(new SeededRandom(1))
  const names = Array.from({ length: 10_000 }, (_, i) => `member-${i}`)
  for (const name of names) add(table, name, `meta of ${name}`)
  for (const name of names) assert.ok(find(table, name) >= 0)
  for (const name of names) table.remove(find(table, name))
  for (const name of names) assert.equal(find(table, name), -1)
  assert.equal(table.size, 0)
})

test('keeps exactly the listed rows in the node list', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(30), fc.boolean()), { maxLength: 300, size: 'max' }), (steps) => {
      const list = new NodeList()
      const model = new Set<number>()
      for (const [row, isWanted] of steps) {
        if (isWanted && !model.has(row)) list.add(row)
        if (!isWanted && model.has(row)) list.remove(row)
        if (isWanted) model.add(row)
        else model.delete(row)
        const rows = Array.from({ length: list.size }, (_, index) => list.at(index))
        assert.deepEqual(rows.sort(), [...model].sort())
      }
    }),
  )
})

test('needs no more memory after 100,000 members came and went', () => {
  const random = new SeededRandom(3)
  const table = new MemberTable(random)
  const names = Array.from({ length: 100_000 }, (_, i) => utf8(`guest-${i}`))
  for (let i = 0; i < names.length; i++) {
    const row = table.add(names[i], 0, names[i].length, ADDRESS, ADDRESS)
    table.setState(row, NODE_STATE.alive, i)
    if (i < 5) continue
    const oldest = names[i - 5]
    table.remove(table.find(oldest, 0, oldest.length))
  }
  assert.deepEqual(
    [table.size, table.nodeCount, table.aliveCount, table.countOf(NODE_STATE.forgotten)],
    [5, 5, 5, 0],
  )
  assert.ok(table.rowCount <= 6, `${table.rowCount} rows`)
  assert.ok(table.slabBytes <= 8_192, `${table.slabBytes} bytes of names`)
  let looks = 0
  const chosen = chooseRows(table.list, random, 3, () => {
    looks += 1
    return true
  })
  assert.equal(chosen.length, 3)
  assert.ok(looks <= 15)
})

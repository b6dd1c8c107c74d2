/** Names, addresses and metadata of members in one buffer. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SharedSlab } from '../../../src/simulator/shared-members.ts'
import { NumberColumn } from '../../../src/util/columns.ts'
import { MemberSlab } from '../../../src/util/member-slab.ts'
import fc from '../../support/fast-check.ts'
import { utf8 } from '../../support/text.ts'

const NOTHING = new Uint8Array(0)

function add(records: MemberSlab, name: Uint8Array, address: Uint8Array, meta: Uint8Array): number {
  return records.add(name, 0, name.length, address, 0, address.length, meta, 0, meta.length)
}

function read(records: MemberSlab, at: number): number[][] {
  return [records.name(at), records.address(at), records.meta(at)].map((part) => [...part])
}

const part = (most: number) => fc.uint8Array({ maxLength: most, size: 'max' })

for (const [title, make] of [
  ['own', () => new MemberSlab()],
  ['shared', () => new SharedSlab()],
] as const)
  test(`keeps ${title} records through any additions, replacements and compactions`, () => {
    const step = fc.tuple(fc.nat(30), part(40), part(16), part(80), fc.boolean())
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
        const records = make()
        const numbers = new NumberColumn(31)
        const isUsed = new Uint8Array(31)
        const model: number[][][] = []
        for (const [slot, name, address, meta, isKept] of steps) {
          if (isUsed[slot] === 1) records.drop(numbers.get(slot))
          isUsed[slot] = Number(isKept)
          if (isKept) {
            const added = add(records, name, address, NOTHING)
            numbers.set(slot, renew(records, added, address, meta))
            model[slot] = [[...name], [...address], [...meta]]
          }
          records.compact(numbers, isUsed, 31)
        }
        for (let at = 0; at < 31; at++)
          if (isUsed[at] === 1) assert.deepEqual(read(records, numbers.get(at)), model[at])
      }),
    )
  })

function renew(records: MemberSlab, at: number, address: Uint8Array, meta: Uint8Array): number {
  const renewed = records.replace(at, address, meta)
  records.drop(at)
  return renewed
}

test('gives equal records of a simulation the same number', () => {
  const records = new SharedSlab()
  const names = Array.from({ length: 5_000 }, (_, i) => utf8(`n${i}`))
  const address = Uint8Array.of(10, 0, 0, 1)
  const first = names.map((name) => add(records, name, address, NOTHING))
  const bytes = records.bytes
  assert.deepEqual(
    names.map((name) => add(records, name, address, NOTHING)),
    first,
  )
  assert.equal(records.bytes, bytes)
  assert.equal(new Set(first).size, names.length)
  assert.ok(!first.includes(add(records, names[0], address, address)))
})

/**
 * Packed members: the newest record of each row, from plain and from shared memory, with
 * little garbage.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EVENT, EventReader, writeMemberRecord } from '../../../src/mail/event-records.ts'
import { type MemberRecords, PackedMembers } from '../../../src/mail/packed-members.ts'
import { SharedMembers, SharedSlab } from '../../../src/simulator/shared-members.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import fc from '../../support/fast-check.ts'
import { utf8 } from '../../support/text.ts'

function add(pack: ByteBuffer, row: number, incarnation: number, name = `member-${row}`): void {
  writeMemberRecord(pack, EVENT.memberJoin, {
    row,
    incarnation,
    status: 1,
    instance: 1,
    statusTime: 0,
    port: 7946,
    versions: new Uint8Array(6),
    address: Uint8Array.of(127, 0, 0, 1),
    name: utf8(name),
    meta: new Uint8Array(0),
  })
}

type Memory = 'plain' | 'shared'

function facts(memory: Memory, rows: readonly number[], incarnation: number): Uint8Array {
  const pack = new ByteBuffer()
  for (const row of rows) add(pack, row, incarnation)
  const bytes = pack.take()
  if (memory === 'plain') return bytes
  const shared = new Uint8Array(new SharedArrayBuffer(bytes.length))
  shared.set(bytes)
  return shared
}

function putAll(pictures: MemberRecords, bytes: Uint8Array): void {
  for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) pictures.put(reader)
  pictures.compact()
}

test('copies records from plain memory only', () => {
  const pictures = new PackedMembers()
  const shared = facts('shared', [1], 7)
  putAll(pictures, shared)
  assert.equal(pictures.at(1)?.bytes, shared)
  const plain = facts('plain', [2], 8)
  putAll(pictures, plain)
  plain.fill(0)
  assert.equal(pictures.at(2)?.incarnation, 8)
})

test('frees buffers with few members', () => {
  const pictures = new PackedMembers()
  const rows = Array.from({ length: 500 }, (_, row) => row)
  // The next buffer replaces all records of a buffer except one.
  for (let i = 0; i < 40; i++) putAll(pictures, facts('shared', [...rows, 1_000 + i], i))
  const live = 540 * (facts('plain', [100], 0).length + 1)
  assert.equal(pictures.size, 540)
  assert.ok(pictures.heldBytes <= 2 * live, `${pictures.heldBytes} bytes are held for ${live}`)
  assert.equal(pictures.at(1_000)?.incarnation, 0)
  assert.equal(pictures.at(3)?.incarnation, 39)
})

test('keeps the newest record of each row', () => {
  const step = fc.record({
    memory: fc.constantFrom<Memory>('plain', 'shared'),
    rows: fc.array(fc.nat(300), { minLength: 1, maxLength: 60 }),
    dropped: fc.array(fc.nat(300), { maxLength: 5 }),
  })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 25 }), (steps) => {
      const pictures = new PackedMembers()
      const expected = new Map<number, number>()
      for (const [i, { memory, rows, dropped }] of steps.entries()) {
        putAll(pictures, facts(memory, rows, i))
        for (const row of rows) expected.set(row, i)
        for (const row of dropped) {
          pictures.drop(row)
          expected.delete(row)
        }
      }
      const found = new Map<number, number>()
      pictures.each((row, picture) => {
        assert.equal(Buffer.from(picture.name).toString(), `member-${row}`)
        found.set(row, picture.incarnation)
      })
      assert.deepEqual(found, new Map([...expected].sort(([a], [b]) => a - b)))
      assert.equal(pictures.size, expected.size)
    }),
    { numRuns: 200 },
  )
})

test('shares equal records between simulated nodes', () => {
  const step = fc.tuple(fc.nat(1), fc.nat(20), fc.nat(3), fc.boolean())
  fc.assert(
    fc.property(fc.array(step, { maxLength: 100, size: 'max' }), (steps) => {
      const records = new SharedSlab()
      const nodes = [new SharedMembers(records), new SharedMembers(records)]
      const own = [new PackedMembers(), new PackedMembers()]
      for (const [node, row, incarnation, isReaped] of steps) {
        for (const pictures of [nodes[node], own[node]]) {
          if (isReaped) pictures.drop(row)
          else putAll(pictures, facts('plain', [row], incarnation))
        }
        assert.equal(nodes[node].size, own[node].size)
      }
      for (const [node, pictures] of nodes.entries()) assert.deepEqual(all(pictures), all(own[node]))
    }),
  )
  const records = new SharedSlab()
  const many = Array.from({ length: 50 }, () => new SharedMembers(records))
  const pack = new ByteBuffer()
  for (const [row, pictures] of many.entries()) {
    add(pack, row, 1, 'the same')
    putAll(pictures, pack.take())
  }
  assert.ok(records.bytes <= 512, `${records.bytes} bytes for one picture in fifty rows`)
})

function all(pictures: MemberRecords): number[][] {
  const found: number[][] = []
  pictures.each((row, { bytes, at, length }) => {
    found.push([row, ...bytes.subarray(at, at + length)])
  })
  return found
}

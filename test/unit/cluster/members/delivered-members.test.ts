/** `RowOverlay`, compared with a map after random steps. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RowOverlay } from '../../../../src/cluster/members/delivered-members.ts'
import { EVENT, EventReader, writeMemberRecord } from '../../../../src/mail/event-records.ts'
import { ByteBuffer } from '../../../../src/util/byte-buffer.ts'
import fc from '../../../support/fast-check.ts'
import { utf8 } from '../../../support/text.ts'

function record(row: number, incarnation: number, memory: 'plain' | 'shared'): EventReader {
  const pack = new ByteBuffer()
  writeMemberRecord(pack, EVENT.memberState, {
    ...{ row, incarnation, status: 1, instance: 1, statusTime: 3, port: 7946 },
    versions: Uint8Array.of(1, 5, 2, 2, 5, 4),
    address: Uint8Array.of(10, 0, 0, 1),
    name: utf8(`member-${row}`),
    meta: new Uint8Array(0),
  })
  return new EventReader(memory === 'shared' ? pack.takeShared() : pack.take())
}

/**
 * Incarnation in the record of a row; 0 for a member that listeners do not know, and undefined for
 * a row that was not set.
 */
function incarnationAt(rows: RowOverlay, row: number): number | undefined {
  if (!rows.has(row)) return undefined
  const known = rows.get(row)
  return known === undefined ? 0 : new EventReader(known).incarnation
}

const STEPS: Record<string, (rows: RowOverlay, row: number, incarnation: number) => void> = {
  plain: (rows, row, incarnation) => rows.set(record(row, incarnation, 'plain')),
  shared: (rows, row, incarnation) => rows.set(record(row, incarnation, 'shared')),
  unknown: (rows, row) => rows.setUnknown(row),
  delete: (rows, row) => rows.delete(row),
  compact: (rows) => rows.compact(),
  clear: (rows) => rows.clear(),
}

test('keeps the last record of each row until it is deleted', () => {
  const step = fc.tuple(
    fc.constantFrom(...Object.keys(STEPS)),
    fc.nat(40),
    fc.integer({ min: 1, max: 1_000 }),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 100, size: 'max' }), (steps) => {
      const rows = new RowOverlay()
      const model = new Map<number, number>()
      for (const [what, row, incarnation] of steps) {
        STEPS[what](rows, row, incarnation)
        if (what === 'clear') model.clear()
        else if (what === 'delete') model.delete(row)
        else if (what !== 'compact') model.set(row, what === 'unknown' ? 0 : incarnation)
        assert.equal(rows.size, model.size)
        for (let at = 0; at <= 40; at++) assert.equal(incarnationAt(rows, at), model.get(at))
      }
    }),
  )
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { boxAround, overlaps, placeRingLabel } from '../../../../src/dashboard/page/ring-labels.ts'

const MIDDLE = { x: 200, y: 150 }
const SIZE = { width: 30, height: 14 }

test('puts a label at the top of a free ring', () => {
  assert.deepEqual(placeRingLabel(MIDDLE, 100, SIZE, []), { left: 185, top: 43, right: 215, bottom: 57 })
})

test('moves a label along its ring, away from the members', () => {
  const members = [200, 234].map((x) => boxAround({ x, y: 52 }, 10, 10))
  const label = placeRingLabel(MIDDLE, 100, SIZE, members)
  assert.deepEqual([label.left, label.top].map(Math.round), [151, 49])
})

test('boxes that only touch do not overlap', () => {
  const at = (x: number, y: number) =>
    overlaps(boxAround({ x: 0, y: 0 }, 10, 10), boxAround({ x, y }, 10, 10))
  assert.deepEqual(
    [at(10, 0), at(-10, 0), at(0, 10), at(0, -10), at(9, -9)],
    [false, false, false, false, true],
  )
})

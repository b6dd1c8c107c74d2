/** The section `objects` runs. Its figures depend on the machine, so only their presence is checked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as objects from '../../../bench/sections/objects.ts'
import { medianOf } from '../../support/report/statistics.ts'

test('measures calls and a move', async () => {
  const [calls, moves] = (await objects.run({ size: 'quick', log() {} })).tables
  for (const cell of [calls.rows[0].ratio, moves.rows[0]['move, ms']]) assert.ok((medianOf(cell) ?? 0) > 0)
})

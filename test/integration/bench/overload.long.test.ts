/** The section `overload` runs. Its figures depend on the machine, so only their presence is checked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as overload from '../../../bench/sections/overload.ts'

// The bundle may be stale.
process.env.FOLKMOOT_LIBRARY = import.meta.resolve('folkmoot')

test('measures and plots the goodput of each system below and above the capacity', async () => {
  const systems = ['Folkmoot', 'HTTP']
  const { tables, plots } = await overload.run({ size: 'quick', rows: ['pool'], systems, log() {} })
  assert.deepEqual(
    tables[0].rows.map(({ trial }) => trial),
    ['Folkmoot at 0.5', 'HTTP at 0.5', 'Folkmoot at 10', 'HTTP at 10'],
  )
  assert.deepEqual(
    plots[0].series.map(({ name, points }) => [
      name,
      points.filter(({ y }) => Number.isFinite(y)).map(({ x }) => x),
    ]),
    systems.map((name) => [name, [0.5, 10]]),
  )
})

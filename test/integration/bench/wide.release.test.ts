/** The section `wide` runs. Its figures depend on the machine, so only their presence is checked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as wide from '../../../bench/sections/wide.ts'
import { medianOf } from '../../support/report/statistics.ts'

const QUICK = { size: 'quick', log() {} } as const

test('measures the chosen rows beside their alternatives', async () => {
  const rows = ['request() 50 B json', 'stream 300 B bytes', 'pick() of 1000']
  const { tables } = await wide.run({ ...QUICK, rows, systems: ['Folkmoot', 'HTTPS', 'filter()'] })
  assert.deepEqual(tables[0].rows.map((row) => `${row.operation}: ${row['cheapest alternative']}`).sort(), [
    'pick() of 1,000: filter()',
    'request(), 50 B json: HTTPS',
    'stream, 300 B bytes: HTTPS',
  ])
  for (const row of tables[0].rows) assert.ok((medianOf(row['CPU ratio']) ?? 0) > 0, String(row.operation))
})

test('runs a command that needs the token of its agent', async () => {
  const { tables } = await wide.run({ ...QUICK, rows: ['keys -list'], systems: ['Folkmoot', 'Serf-agent'] })
  assert.equal(tables[0].rows.length, 1)
  assert.ok((medianOf(tables[0].rows[0]['CPU ratio']) ?? 0) > 0)
})

test('refuses a word that selects no row', async () => {
  await assert.rejects(wide.run({ ...QUICK, rows: ['nothing'] }), /--rows has requests, .* not nothing/)
})

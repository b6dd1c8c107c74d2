/** The section `wide` runs. Its figures depend on the machine, so only their presence is checked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { remediesFor } from '../../../bench/requirements.ts'
import * as wide from '../../../bench/sections/wide.ts'
import type { Cell } from '../../support/report/report.ts'
import { medianOf } from '../../support/report/statistics.ts'
import { IS_CI } from '../../support/scale.ts'

const QUICK = { size: 'quick', log() {} } as const

const ratioOf = (cell: Cell | undefined): number => medianOf(cell ?? '') ?? 0

test('measures the chosen rows beside their alternatives and floors', async () => {
  const rows = [
    'request() 50 B json',
    'request() 1 MiB text',
    'publish() to 1 50 B json',
    'stream 300 B bytes',
    'pick() of 1000',
  ]
  const systems = ['Folkmoot', 'floor', 'HTTPS', 'filter()']
  const [alike, , unlike] = (await wide.run({ ...QUICK, rows, systems })).tables
  assert.deepEqual(
    [alike, unlike].map((table) =>
      table.rows.map((row) => `${row.operation}: ${row['cheapest alternative']}`).sort(),
    ),
    [
      ['publish() to 1, 50 B json: ', 'request(), 1 MiB text: HTTPS', 'request(), 50 B json: HTTPS'],
      ['pick() of 1,000: filter()', 'stream, 300 B bytes: HTTPS'],
    ],
  )
  for (const row of [...alike.rows, ...unlike.rows]) {
    const name = String(row.operation)
    assert.equal(ratioOf(row['CPU ratio']) > 0, !name.startsWith('publish()'), name)
    assert.equal(ratioOf(row['Folkmoot / floor']) > 0, !name.startsWith('pick()'), name)
  }
})

for (const [group, needs, count] of [
  ['methods', 'Redis', 6],
  ['states', 'Redis', 8],
  ['stored', 'PostgreSQL', 7],
  ['opens', 'PostgreSQL', 3],
] as const)
  test(`measures the group ${group} beside ${needs} and the previous release`, {
    skip: !IS_CI && (remediesFor([needs]) ?? false),
  }, async () => {
    const [{ rows }] = (await wide.run({ ...QUICK, rows: [group], withRelease: true })).tables
    assert.equal(rows.length, count)
    for (const row of rows) {
      const name = String(row.operation)
      assert.ok(ratioOf(row['CPU ratio']) > 0, name)
      assert.equal(ratioOf(row['CPU ratio of previous']) > 0, !/idempotent|migration/.test(name), name)
    }
  })

test('measures the CPU time and the latency of two libraries beside Redis', {
  skip: !IS_CI && (remediesFor(['Redis']) ?? false),
}, async () => {
  const [{ rows }] = (await wide.run({ ...QUICK, rows: ['mqemitter', 'keyv'] })).tables
  assert.equal(rows.length, 2)
  for (const row of rows)
    for (const column of ['CPU ratio', 'median latency, µs', 'its median latency, µs'])
      assert.ok(ratioOf(row[column]) > 0, `${row.operation}: ${column}`)
})

test('runs a command that needs the token of its agent', async () => {
  const { tables } = await wide.run({ ...QUICK, rows: ['keys -list'], systems: ['Folkmoot', 'Serf-agent'] })
  assert.equal(tables[0].rows.length, 1)
  assert.ok((medianOf(tables[0].rows[0]['CPU ratio']) ?? 0) > 0)
})

test('refuses a word that selects no row', async () => {
  await assert.rejects(wide.run({ ...QUICK, rows: ['nothing'] }), /--rows has requests, .* not nothing/)
})

/** The sections of objects run. Their times depend on the machine, so only their presence is checked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as durable from '../../../bench/sections/durable.ts'
import * as objects from '../../../bench/sections/objects.ts'
import type { Table } from '../../support/report/report.ts'
import { medianOf } from '../../support/report/statistics.ts'
import { WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'

const QUICK = { size: 'quick', log() {} } as const

function countPositive({ rows }: Table, column: string): number {
  return rows.filter((row) => (medianOf(row[column]) ?? 0) > 0).length
}

test('measures calls, watches, moves, alarms and states', async () => {
  const [calls, watches, moves, alarms, states] = (await objects.run(QUICK)).tables
  assert.equal(countPositive(calls, 'ratio to request()'), 3)
  assert.deepEqual(
    watches.rows.map(({ failures }) => failures),
    [0, 0],
  )
  assert.equal(countPositive(moves, 'move, ms'), 1)
  assert.equal(countPositive(alarms, 'move, µs for each'), 1)
  assert.equal(countPositive(states, 'µs'), 16)
})

test('measures stored changes and alarms, with the time of PostgreSQL', {
  skip: WITHOUT_POSTGRES,
}, async () => {
  const [writes, alarms] = (await durable.run({ ...QUICK, rows: ['hot', 'cold', 'lone', 'alarms'] })).tables
  assert.equal(countPositive(writes, 'µs in PostgreSQL'), 13)
  assert.equal(countPositive(writes, 'CPU ratio of the method'), 10)
  assert.deepEqual(
    writes.rows.filter(({ by }) => by === 'the floor').map((row) => row.writes),
    ['1,000 keys, one at a time'],
  )
  assert.equal(countPositive(alarms, 'µs in PostgreSQL'), 2)
})

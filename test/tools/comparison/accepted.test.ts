import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ACCEPTED_DIFFERENCES } from './accepted.ts'
import { overloadRows } from './overload/rows.ts'
import { simulatedRows } from './simulated/rows.ts'

test('each accepted difference names a figure that its rows have', (t) => {
  const all = [...simulatedRows(t), ...overloadRows(t)]
  const unused = ACCEPTED_DIFFERENCES.filter(
    ({ rows, figure }) => !all.some(({ name, tolerances }) => rows.test(name) && figure in tolerances),
  )
  assert.deepEqual(unused, [])
})

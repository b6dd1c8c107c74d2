import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ACCEPTED_DIFFERENCES } from './accepted.ts'
import { overloadRows } from './overload/rows.ts'
import type { AcceptedDifference } from './rule.ts'
import { simulatedRows } from './simulated/rows.ts'

test('each accepted difference names a figure that its rows have', (t) => {
  const all = [...simulatedRows(t), ...overloadRows(t)]
  const isUnused = ({ rows, figure }: Pick<AcceptedDifference, 'rows' | 'figure'>): boolean =>
    !all.some(({ name, tolerances }) => rows.test(name) && figure in tolerances)
  // The list is empty after a release, so these entries show that the check works on the real rows.
  const [figure] = Object.keys(all.find(({ name }) => name.startsWith('messages/'))?.tolerances ?? {})
  const valid = { rows: /^messages\//, figure }
  const invalid = [
    { rows: /^mesages\//, figure },
    { rows: /^membership\//, figure },
    { ...valid, figure: 'no such figure' },
  ]
  assert.deepEqual([...ACCEPTED_DIFFERENCES, valid, ...invalid].filter(isUnused), invalid)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Copy, resolveConflict } from '../../../../src/objects/directory/conflicts.ts'

const HOLDERS = 4
const live = (since: number, side: number): Copy => ({ holder: `${since}`, since, side, isTrace: false })
const trace = (since: number, side: number): Copy => ({ ...live(since, side), isTrace: true })

const CASES: [name: string, winner: Copy, others: Copy[], overrulesTrace?: boolean][] = [
  ['the newer copy, also of half the holders', live(2, 2), [live(1, 4)]],
  ['the older copy against that of a minority', live(1, 3), [live(2, 1)]],
  ['the oldest among minorities', live(1, 1), [live(2, 1), live(3, 1)]],
  ['the newest that no minority has opened', live(2, 2), [live(1, 4), live(3, 1)]],
  ['the trace of a newer copy', trace(2, 3), [live(1, 4)]],
  ['a copy that was opened after a trace, even by a minority', live(2, 1), [trace(1, 3)]],
  ['the older copy against the trace of a minority, with a report', live(1, 4), [trace(2, 1)], true],
  ['the newest of traces alone', trace(2, 1), [trace(1, 3)]],
]

for (const [name, winner, others, overrulesTrace = false] of CASES)
  test(`chooses ${name}`, () => {
    for (const copies of [
      [winner, ...others],
      [...others, winner],
    ])
      assert.deepEqual(resolveConflict(copies, HOLDERS), { winner, overrulesTrace })
  })

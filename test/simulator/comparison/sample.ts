/** Plays a sample of the simulated rows of `npm run compare`, each as a test. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { compare, type Row, tableOf } from '../../stress/regressions/compare.ts'
import { simulatedRows } from '../../stress/regressions/simulated/rows.ts'
import { releasedFolder, withoutReleased } from '../../support/released.ts'
import { SEED, scaled } from '../../support/scale.ts'
import { suiteScope } from '../../support/suite-scope.ts'

/** `histories` has the number for each row. `fault` is a regression of 0.7.0 that the sample must detect. */
export function testSample(
  histories: Readonly<Record<string, number>>,
  fault: { row: string; figure: string },
): void {
  describe('beside the previous release', { skip: withoutReleased }, () => {
    const rows = simulatedRows(suiteScope())
    const rowOf = (name: string): Row =>
      rows.find((row) => row.name === name) ?? assert.fail(`no row ${name}`)

    for (const [name, count] of Object.entries(histories))
      test(`${name} is no worse`, async () => {
        const lines = await compare(rowOf(name), { seed: SEED, histories: scaled(count) })
        const verdicts = lines.map(({ verdict }) => verdict)
        assert.ok(verdicts.includes('met') && !verdicts.includes('worse'), tableOf(lines))
      })

    test(`0.7.0 fails ${fault.row}`, async () => {
      const row = { ...rowOf(fault.row), histories: histories[fault.row], maxHistories: 0 }
      const lines = await compare(row, { seed: SEED, folder: releasedFolder('0.7.0') })
      assert.equal(lines.find(({ figure }) => figure === fault.figure)?.verdict, 'worse', tableOf(lines))
    })
  })
}

/** Plays a sample of the simulated rows of `npm run compare`, each as a test. */
import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { temporaryFolder } from '../../support/local.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../../support/released.ts'
import { scaled } from '../../support/scale.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { compare, FIXED_SEED, type Row, tableOf } from '../../tools/comparison/compare.ts'
import { simulatedRows } from '../../tools/comparison/simulated/rows.ts'

/** A regression that the sample must detect. */
interface Damage {
  /** These methods return at once. Each is given as its first line in the bundle of the previous release. */
  readonly methods: readonly string[]
  /** The code of the value that they return. */
  readonly result?: string
  readonly row: string
  readonly figure: string
}

/** `histories` has the number for each row. */
export function testSample(histories: Readonly<Record<string, number>>, ...damages: Damage[]): void {
  describe(`beside ${PREVIOUS_RELEASE}`, { skip: withoutReleased }, () => {
    const rows = simulatedRows(suiteScope())
    const rowOf = (name: string): Row =>
      rows.find((row) => row.name === name) ?? assert.fail(`no row ${name}`)

    for (const [name, count] of Object.entries(histories))
      test(`${name} is no worse`, async () => {
        const lines = await compare(rowOf(name), { seed: FIXED_SEED, histories: scaled(count) })
        const verdicts = lines.map(({ verdict }) => verdict)
        assert.ok(verdicts.includes('met') && !verdicts.includes('worse'), tableOf(lines))
      })

    for (const damage of damages)
      test(`a damaged build fails ${damage.row}`, async (t) => {
        const row = { ...rowOf(damage.row), histories: histories[damage.row], maxHistories: 0 }
        const lines = await compare(row, { seed: FIXED_SEED, folder: damagedRelease(damage) })
        t.diagnostic(tableOf(lines))
        assert.equal(lines.find(({ figure }) => figure === damage.figure)?.verdict, 'worse')
      })
  })
}

/** Returns the folder of a copy. Unlike the source, a release never changes, so the quotes stay valid. */
function damagedRelease({ methods, result = '' }: Damage): string {
  const [released, copy] = [releasedFolder(), temporaryFolder('damaged-')]
  for (const path of ['package.json', 'lib'])
    cpSync(join(released, path), join(copy, path), { recursive: true })
  symlinkSync(join(released, 'node_modules'), join(copy, 'node_modules'), 'junction')
  const missing = new Set(methods)
  for (const name of readdirSync(join(copy, 'lib')).filter((file) => file.endsWith('.js'))) {
    const file = join(copy, 'lib', name)
    for (const method of methods) {
      const text = readFileSync(file, 'utf8')
      if (!text.includes(method)) continue
      writeFileSync(file, text.replaceAll(method, `${method} return ${result};`))
      missing.delete(method)
    }
  }
  assert.deepEqual([...missing], [], `${PREVIOUS_RELEASE} has these methods`)
  return copy
}

/**
 * Newer versions of Node run the unit tests from source, without a build. A test that starts or
 * imports compiled files would need one, and would test what was built last.
 */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../support/checkout.ts'

/** What only works in compiled tests, and what to write instead. */
const COMPILED: [pattern: RegExp, instead: string][] = [
  [/^(?!import type).* from 'folkmoot/m, 'import the source by its path'],
  [/import\.meta\.dirname/, 'use support/checkout.ts'],
  [/['"`]\.\.?\/[^'"`\n]*\.js\b/, 'use modulePath() of support/checkout.ts'],
]

function adviceFor(text: string): string[] {
  return COMPILED.filter(([pattern]) => pattern.test(text)).map(([, instead]) => instead)
}

test('needs no compiled file in any unit test', () => {
  const folder = join(checkout, 'test', 'unit')
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (file) => file.endsWith('.ts') && file !== 'from-source.test.ts',
  )
  assert.ok(files.length > 100)
  const offences = files.flatMap((file) =>
    adviceFor(readFileSync(join(folder, file), 'utf8')).map((advice) => `${file}: ${advice}`),
  )
  assert.deepEqual(offences, [])
})

test('finds each kind of compiled file in an example', () => {
  for (const line of [
    "import { Cluster } from 'folkmoot'",
    "} from 'folkmoot/wire'",
    "const root = join(import.meta.dirname, '..')",
    "new Worker(new URL('./thread.js', import.meta.url))",
  ])
    assert.equal(adviceFor(line).length, 1, line)
  assert.deepEqual(adviceFor("import type { Cluster } from 'folkmoot'"), [])
})

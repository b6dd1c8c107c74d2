/** Only `npm run stress` plants the bugs. This notices at once when a test that one of them names has moved. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { BUGS } from './planted.ts'

test('each test that a planted bug names is in its file', () => {
  const named = Object.values(BUGS).flatMap((bug) => (bug.test === undefined ? [] : [bug.test]))
  assert.notEqual(named.length, 0)
  for (const [file, title] of named)
    assert.ok(readFileSync(join(checkout, file), 'utf8').includes(title), `${file} has no test "${title}"`)
})

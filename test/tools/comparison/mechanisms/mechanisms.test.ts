/** Only `npm run compare -- --mechanisms` plays the rows. This notices at once when one no longer fits. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../../support/checkout.ts'
import { MECHANISMS } from './mechanisms.ts'
import { captionOf } from './table.ts'

const read = (...path: string[]): string => readFileSync(join(checkout, ...path), 'utf8')

test('each line that a switch quotes is in its file exactly once', () => {
  for (const { name, edits } of MECHANISMS)
    for (const { source, quote } of edits)
      assert.equal(read('src', source).split(quote).length - 1, 1, `${name} quotes in ${source}: ${quote}`)
})

test('docs/internals/mechanisms.md has the rows of the command, in their order', () => {
  const rows = read('docs', 'internals', 'mechanisms.md').match(/^\| `[a-z]+\/[a-z-]+` \|[^|]+\|[^|]+\|/gm)
  assert.deepEqual(rows, MECHANISMS.map(captionOf))
})

/** The planted bugs take minutes to run, so CI checks only that they still apply. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withBug } from '../../../tools/mutations/replacement.ts'
import { PLANTED_BUGS } from './bugs.ts'

test('quotes the current source in each planted bug', () => {
  for (const bug of Object.values(PLANTED_BUGS)) assert.doesNotThrow(() => withBug(bug))
})

/** Runs virtual-time.test.ts on a version of Node that has `Temporal`. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { officialNode, run, withoutRegistry } from '../package/installations.ts'

test('replaces Temporal.Now on Node 26', { skip: await withoutRegistry() }, async () => {
  const file = join(import.meta.dirname, 'virtual-time.test.js')
  const output = await run(await officialNode('26'), ['--test-reporter=tap', file])
  assert.match(output, /^ok \d+ - replaces Temporal\.Now$/m)
})

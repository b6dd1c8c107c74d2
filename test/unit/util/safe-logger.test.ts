import assert from 'node:assert/strict'
import { test } from 'node:test'
import { printable, printableLine } from '../../../src/util/printable.ts'
import { WarningLimit } from '../../../src/util/safe-logger.ts'

test('limits warnings for each subject and in total, and reports their number later', () => {
  let now = 0
  const limit = new WarningLimit(() => now)
  const shown = (message: (index: number) => string) =>
    Array.from({ length: 100 }, (_, index) => limit.lineFor(message(index))).filter(Boolean).length
  assert.deepEqual([shown((index) => `one: ${index}`), shown((index) => `${index}: failed`)], [5, 15])
  now = 59_999
  assert.equal(limit.lineFor('new: failed'), undefined)
  now = 60_000
  assert.equal(limit.lineFor('one: again'), 'one: again (earlier warnings suppressed: 86)')
  assert.equal(limit.lineFor('one: again'), 'one: again')
})

test('truncates a line after escaping it, between characters, and only once', () => {
  assert.equal(printableLine('x'.repeat(2_000)), 'x'.repeat(2_000))
  for (const text of ['x'.repeat(2_001), '\x1b'.repeat(600), '😀'.repeat(2_000), `x${'😀'.repeat(2_000)}`]) {
    const line = printableLine(text, '!')
    assert.ok(line.length <= 2_000 && line.endsWith('... (truncated)!'))
    assert.deepEqual([printable(line), printableLine(line)], [line, line])
  }
})

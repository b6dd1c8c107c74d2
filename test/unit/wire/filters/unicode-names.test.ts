/** Names of Unicode classes as Go 1.25 takes them (golang/go #70780). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Patterns } from '../../../../src/wire/filters/tag-filters.ts'

test('takes long names, other spellings, and the classes of Go 1.25', () => {
  const patterns = new Patterns()
  const cases: [pattern: string, text: string, isIn: boolean][] = [
    ['^\\p{Letter}+$', 'web', true],
    ['^\\p{Letter}+$', 'web1', false],
    ['\\p{uppercase-letter}', 'web', false],
    ['\\p{lu}', 'Web', true],
    ['\\P{Letter}', 'web', false],
    ['\\p{^greek}', 'λ', false],
    ['\\p{ greek }', 'λ', true],
    ['\\p{olditalic}', '\u{10300}', true],
    ['\\p{Sign Writing}', '\u{1d800}', true],
    ['^\\p{ASCII}+$', 'web-1', true],
    ['\\P{ASCII}', 'wéb', true],
    ['^[\\p{ascii}é]+$', 'wéb', true],
    ['^[^\\p{ASCII}]+$', 'web', false],
    ['^[]\\p{Letter}]+$', 'a]', true],
    ['\\p{Any}', 'x', true],
    ['\\p{Assigned}', 'x', true],
    ['\\p{Assigned}', '\u0378', false],
    ['\\p{unassigned}', '\u0378', true],
    ['\\Q\\p{Letter}\\E', '\\p{Letter}', true],
    ['\\Q\\p{Letter}\\E', 'web', false],
    ['\\p{nothing}', 'web', false],
    ['\\p{', 'web', false],
  ]
  for (const [pattern, text, isIn] of cases) assert.equal(patterns.isIn(pattern, text), isIn, pattern)
  assert.ok(!patterns.isValid('\\p{nothing}'))
})

/** The placeholders of characters that SQL cannot read. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutPlaceholders, withPlaceholders } from '../../../../src/stores/postgres/object-text.ts'

const PARTS = [
  ...['\0', '\ud83c', '\udf89', '\x01', '\\', '"', '한', '\ufdd0'],
  ...['u0000', 'ud83c', '[', '[folkmoot:u', '0000]', '005b]', '[folkmoot:u0000]'],
]
const TEXTS = PARTS.flatMap((a) => PARTS.flatMap((b) => PARTS.map((c) => a + b + c)))

test('keeps the stored format', () => {
  assert.equal(
    withPlaceholders(JSON.stringify({ 'a\0': '\udf89 \ud83c 🎉 \\u0000 \x01 [folkmoot:u0000]' })),
    '{"a[folkmoot:u0000]":"[folkmoot:udf89] [folkmoot:ud83c] 🎉 \\\\u0000 \\u0001 [folkmoot:u005b]folkmoot:u0000]"}',
  )
})

test('leaves no NUL and no lone surrogate, and restores each text exactly', () => {
  for (const text of TEXTS) {
    const json = JSON.stringify([text])
    const stored = withPlaceholders(json)
    assert.doesNotMatch(JSON.parse(stored)[0], /[\0\p{Surrogate}]/u)
    assert.equal(withoutPlaceholders(stored), json)
  }
})

test('reads a text unchanged that only resembles a placeholder', () => {
  const json = JSON.stringify([
    '\0\ud83c',
    '\ufdd00000',
    '[folkmoot:u0022]',
    '[folkmoot:u0000',
    '[folkmoot:ud7ff]',
  ])
  assert.equal(withoutPlaceholders(json), json)
})

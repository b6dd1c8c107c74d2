/** Text and JSON files in the encodings of common editors. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeText, parseJson } from '../../../src/util/json-text.ts'
import fc from '../../support/fast-check.ts'
import { utf8 } from '../../support/text.ts'

const TEXT = '{\r\n  "city": "Zürich",\r\n  "sign": "🦉"\r\n}\r\n'

function utf16(text: string, order: 'little' | 'big'): Buffer {
  const bytes = Buffer.from(text, 'utf16le')
  return order === 'little' ? bytes : bytes.swap16()
}

test('reads UTF-8 and UTF-16, with or without a byte order mark', () => {
  for (const mark of ['', '\ufeff']) {
    assert.equal(decodeText(Buffer.from(mark + TEXT)), TEXT)
    assert.equal(decodeText(utf16(mark + TEXT, 'little')), TEXT)
    assert.equal(decodeText(utf16(mark + TEXT, 'big')), TEXT)
  }
  for (const text of ['', '1', '\ufffd', 'a\ufffdb\ufffd']) assert.equal(decodeText(utf8(text)), text)
})

test('names line and byte of other encodings', () => {
  const refused: [Uint8Array, RegExp][] = [
    [
      Buffer.from('{\n"city": "Zürich"}', 'latin1'),
      /^line 2, byte 11: this is not UTF-8. Save the file as UTF-8$/,
    ],
    [Buffer.from([0xff]), /^line 1, byte 1: this is not UTF-8/],
    // A real U+FFFD before the error has three bytes. A character that is cut off is wrong
    // from its first byte.
    [
      Buffer.concat([Buffer.from('"\ufffd'), Buffer.from([0xe2, 0x82])]),
      /^line 1, byte 5: this is not UTF-8/,
    ],
    [utf16('{\n"a\ud800"}', 'little'), /^line 2, byte 5: this is not UTF-16/],
    [utf16('{}', 'big').subarray(0, 3), /^line 1, byte 3: this is not UTF-16/],
  ]
  for (const [file, message] of refused) assert.throws(() => decodeText(file), { message })
})

test('names line, column and reason of invalid JSON', () => {
  const wrong: [string, string][] = [
    ['', 'line 1, column 1: the file is empty'],
    ['{\n  "a": 1,\n}', 'line 2, column 9: a comma too many'],
    ['[1,,2]', 'line 1, column 4: a comma too many'],
    ['["a"\n "b"]', 'line 2, column 2: a comma is missing before this'],
    ['{"a" 1}', 'line 1, column 6: a colon is missing before this'],
    ['{"a": }', 'line 1, column 7: a value is missing before this'],
    ['{"a": 1', 'line 1, column 8: the text ends too early'],
    ['{"a": "b\n}', 'line 1, column 7: the closing quotation mark is missing'],
    ['{"a": "C:\\data"}', 'line 1, column 10: a single backslash: write two'],
    ['{a: 1}', 'line 1, column 2: a name without quotation marks'],
    ['{"a": hunter2}', 'line 1, column 7: a text without quotation marks'],
    ['{"a": 007}', 'line 1, column 7: a number in a form that JSON does not know'],
    ["{'a': 1}", 'line 1, column 2: a quotation mark that JSON does not know: use "'],
    ['{“a”: 1}', 'line 1, column 2: a quotation mark that JSON does not know: use "'],
    ['{"a": 1} // b', 'line 1, column 10: a comment, which JSON does not have'],
    ['{\u00a0"a": 1}', 'line 1, column 2: a blank that JSON does not know (U+00A0)'],
    ['[1]]', 'line 1, column 4: a closing bracket without its opening one'],
    ['[1] [2]', 'line 1, column 5: something follows the end of the JSON value'],
    ['\0\0\0\0', 'line 1, column 1: a control character (U+0000)'],
  ]
  for (const [text, message] of wrong) assert.throws(() => parseJson(text), { message })
})

/** A valid text with a piece removed or added. */
const broken = fc
  .tuple(
    fc.json(),
    fc.nat(),
    fc.nat(3),
    fc.constantFrom('', ',', ':', '"', '[', '}', '7', 'x', '\\', '\n', '\t', '-'),
  )
  .map(([text, at, gone, piece]) => {
    const position = at % (text.length + 1)
    return text.slice(0, position) + piece + text.slice(position + gone)
  })

test('finds the first invalid character in any text', () => {
  let refused = 0
  fc.assert(
    fc.property(broken, (text) => {
      let isJson = true
      try {
        JSON.parse(text)
      } catch {
        isJson = false
      }
      if (isJson) return assert.deepEqual(parseJson(text), JSON.parse(text))
      refused += 1
      assert.throws(
        () => parseJson(text),
        (error) => {
          const position = /^line (\d+), column (\d+): (.+)$/.exec(
            String(error instanceof Error && error.message),
          )
          assert.ok(position, String(error))
          const [, line, column, why] = position
          const lines = text.split('\n')
          const at =
            lines.slice(0, Number(line) - 1).join('\n').length +
            (Number(line) > 1 ? 1 : 0) +
            Number(column) -
            1
          assert.ok(at <= text.length)
          // A text can only end too early if it is correct up to its end.
          assert.equal(
            at === text.length,
            /ends too early|is empty/.test(why),
            `${JSON.stringify(text)}: ${why}`,
          )
          return true
        },
      )
    }),
    { numRuns: 3_000 },
  )
  assert.ok(refused > 500)
})

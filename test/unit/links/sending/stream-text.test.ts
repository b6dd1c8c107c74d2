import assert from 'node:assert/strict'
import { isUtf8 } from 'node:buffer'
import { test } from 'node:test'
import { encodeFrame, FRAME } from '../../../../src/links/frames/protocol.ts'
import type { Reply } from '../../../../src/links/types.ts'
import fc from '../../../support/fast-check.ts'
import { linked } from '../scripted.ts'

const UNREADABLE = { code: 'ERR_PAYLOAD_UNREADABLE' }
const WORDS = [
  '김치',
  '안녕하세요',
  'Größe',
  'süß',
  '😀',
  '👩‍👩‍👧',
  'a',
  ', ',
  '\ufeff',
  '\ufffd',
  '\u0080',
  '\u0800',
  '\u{10ffff}',
]
const texts = fc.array(fc.constantFrom(...WORDS), { minLength: 1 }).map((words) => words.join(''))
const cuts = fc.array(fc.nat(), { maxLength: 30, size: 'max' })

function cut(bytes: Buffer, positions: number[]): Buffer[] {
  const ends = [...positions.map((at) => at % (bytes.length + 1)).sort((a, b) => a - b), bytes.length]
  return ends.map((end, i) => bytes.subarray(ends[i - 1] ?? 0, end))
}

/** Returns a function that streams the pieces, and calls `onPart` in its loop. */
async function reader() {
  const { a, link, run } = await linked()
  return async (pieces: Uint8Array[], onPart?: (part: Reply) => unknown, end = 'response #last') => {
    const call = a.links.sender.request('b', 't', '', { stream: true })
    await run()
    const id = link.numbersOf('request').at(-1)
    await link.send(...pieces.map((piece) => encodeFrame(FRAME.part, id, '', piece)), end)
    const stream = await call
    assert.ok('next' in stream)
    const parts: Reply[] = []
    try {
      for await (const part of stream) {
        parts.push(part)
        onPart?.(part)
      }
    } finally {
      assert.equal(a.links.memory.parts.bytes, 0)
    }
    return parts
  }
}

const textOf = (part: Reply) => part.text()

test('a character belongs to the part in which it ends, in any order and number of calls', async () => {
  const read = await reader()
  const property = fc.asyncProperty(texts, cuts, fc.func(fc.boolean()), async (text, positions, isEarly) => {
    const pieces = cut(Buffer.from(text), positions)
    const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
    const expected = pieces.map((piece) => decoder.decode(piece, { stream: true }))
    let index = 0
    const parts = await read(pieces, (part) => isEarly(index++) && part.text())
    assert.deepEqual(parts.toReversed().map(textOf).reverse(), expected)
    assert.deepEqual(
      parts.map(({ payload }) => Buffer.from(payload)),
      pieces,
    )
    assert.equal(parts.map(textOf).join(''), text)
  })
  await fc.assert(property, { numRuns: 200 })
})

test('text that lacks a byte of a character never looks complete, and its bytes stay readable', async () => {
  const read = await reader()
  const property = fc.asyncProperty(texts, cuts, fc.nat(), async (text, positions, lost) => {
    const whole = Buffer.from(text)
    const bytes = Buffer.from(whole.filter((_, at) => at !== lost % whole.length))
    fc.pre(!isUtf8(bytes))
    const pieces = cut(bytes, positions)
    await assert.rejects(read(pieces, textOf), UNREADABLE)
    const parts = await read(pieces)
    assert.throws(() => parts.map(textOf), UNREADABLE)
    assert.deepEqual(Buffer.concat(parts.map(({ payload }) => payload)), bytes)
    for (const [i, piece] of pieces.entries())
      if (isUtf8(piece)) assert.equal(parts[i].text(), piece.toString())
  })
  await fc.assert(property, { numRuns: 200 })
})

test('a stream that ends within a character fails a reader of its text, but not one of a header and bytes', async () => {
  const read = await reader()
  const pieces = cut(Buffer.from('ab😀').subarray(0, -1), [1, 3, 4, 5])
  for (const only of [1, 2, 3]) {
    let index = 0
    await assert.rejects(
      read(pieces, (part) => index++ === only && part.text()),
      /incomplete character/,
    )
  }
  assert.equal((await read(pieces, (part) => part.payload[0] === 0x61 && part.text())).length, 5)
  await assert.rejects(read(pieces, textOf, 'failure dropped #last'), { reason: 'full' })
})

test('a byte that begins no character fails the text of its own part', async () => {
  const read = await reader()
  for (const byte of [0x80, 0xc1, 0xf5])
    await read([Uint8Array.of(0x61, byte)], (part) => assert.throws(() => part.text(), UNREADABLE))
})

test('a reader may overwrite a payload before it reads the next part', async () => {
  const read = await reader()
  let text = ''
  await read(cut(Buffer.from('한글'), [1, 4]), (part) => {
    text += part.text()
    part.payload.fill(0)
  })
  assert.equal(text, '한글')
})

test('ASCII within a character is an error, even if the rest of the character follows', async () => {
  const read = await reader()
  const [first, rest] = cut(Buffer.from('한'), [1])
  await assert.rejects(read([first, Buffer.from('a'), rest], textOf), UNREADABLE)
})

test('a reader may stop within a character', async () => {
  const { a, link, run } = await linked()
  const call = a.links.sender.request('b', 't', '', { stream: true })
  await run()
  await link.send(encodeFrame(FRAME.part, link.numbersOf('request').at(-1), '', Uint8Array.of(0x61, 0xc3)))
  const parts = await call
  assert.ok('next' in parts)
  assert.equal((await parts.next()).value.text(), 'a')
  await parts.return()
  assert.equal((await parts.next()).done, true)
})

test('a reader that tries json() on binary parts gets all of them', async () => {
  const read = await reader()
  const pieces = [Buffer.from('{"a":1}'), Buffer.of(5, 6, 0xe2), Buffer.of(1, 2), Buffer.from('2')]
  const values: unknown[] = []
  await read(pieces, (part) => {
    try {
      values.push(part.json())
    } catch (error) {
      values.push(Object(error).code)
    }
  })
  assert.deepEqual(values, [{ a: 1 }, UNREADABLE.code, UNREADABLE.code, 2])
})

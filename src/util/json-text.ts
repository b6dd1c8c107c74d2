/**
 * Reads configuration, tags and keyring files as editors save them: UTF-8 or UTF-16, with or
 * without a byte order mark, with LF or CRLF.
 *
 * Both functions throw an Error with the position and the reason. It never quotes the input, which
 * may contain keys and tokens.
 */

const REPLACEMENT = '\ufffd'
const REPLACEMENT_BYTES = [0xef, 0xbf, 0xbd]

/**
 * Decodes a file. Encodings other than UTF-8 and UTF-16 are rejected, because a wrong guess would
 * silently change names.
 */
export function decodeText(file: Uint8Array): string {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length)
  const order = utf16OrderOf(bytes)
  const text = order === undefined ? fromUtf8(bytes) : fromUtf16(bytes, order)
  return text.startsWith('\ufeff') ? text.slice(1) : text
}

/** UTF-16 has a byte order mark or, since JSON starts with ASCII, a zero in its first two bytes. */
function utf16OrderOf([first, second]: Uint8Array): 'little' | 'big' | undefined {
  if (first === undefined || second === undefined) return undefined
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'little'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'big'
  return undefined
}

function fromUtf8(bytes: Buffer): string {
  const text = bytes.toString('utf8')
  let offset = 0
  let last = 0
  for (let at = text.indexOf(REPLACEMENT); at >= 0; at = text.indexOf(REPLACEMENT, at + 1)) {
    offset += Buffer.byteLength(text.slice(last, at))
    last = at
    // The file itself may contain this character.
    if (REPLACEMENT_BYTES.every((byte, i) => bytes[offset + i] === byte)) continue
    throw notEncoded(text.slice(0, at), 'UTF-8')
  }
  return text
}

function fromUtf16(bytes: Buffer, order: 'little' | 'big'): string {
  const whole = Buffer.from(bytes.subarray(0, bytes.length - (bytes.length % 2)))
  const text = (order === 'little' ? whole : whole.swap16()).toString('utf16le')
  const alone = text.search(/\p{Surrogate}/u)
  if (alone >= 0) throw notEncoded(text.slice(0, alone), 'UTF-16')
  if (whole.length < bytes.length) throw notEncoded(text, 'UTF-16')
  return text
}

/** `before` is the text before the first invalid byte. */
function notEncoded(before: string, encoding: 'UTF-8' | 'UTF-16'): Error {
  const line = before.slice(before.lastIndexOf('\n') + 1)
  const byte = 1 + Buffer.byteLength(line, encoding === 'UTF-8' ? 'utf8' : 'utf16le')
  return new Error(`line ${lineOf(before)}, byte ${byte}: this is not ${encoding}. Save the file as UTF-8`)
}

function lineOf(before: string): number {
  return before.split('\n').length
}

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    // The message of `JSON.parse` would quote the input.
    const { at, reason } = new FaultFinder(text).find()
    const before = text.slice(0, at)
    throw new Error(`line ${lineOf(before)}, column ${at - before.lastIndexOf('\n')}: ${reason}`)
  }
}

interface Fault {
  at: number
  reason: string
}

/**
 * The next element that may come. `item` and `name` follow a comma, `first-item` and
 * `first-name` an opening bracket.
 */
type Expected = 'value' | 'first-item' | 'item' | 'first-name' | 'name' | 'colon' | 'comma' | 'end'

const TRAILING_COMMA = 'a comma too many'
const STRUCTURE = ',:{}[]'
const LITERALS = ['true', 'false', 'null']
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/
/** Quotation marks of other languages and of word processors. */
const OTHER_QUOTES = "'`\u2018\u2019\u201a\u201c\u201d\u201e\u00ab\u00bb"

/** Finds the first error in a text that is not valid JSON. */
class FaultFinder {
  readonly #text: string
  #at = 0
  readonly #open: ('{' | '[')[] = []
  #expected: Expected = 'value'
  #lastComma = 0

  constructor(text: string) {
    this.#text = text
  }

  find(): Fault {
    while (this.#at < this.#text.length) {
      const letter = this.#text[this.#at]
      if (' \t\r\n'.includes(letter)) {
        this.#at += 1
        continue
      }
      const fault = STRUCTURE.includes(letter) ? this.#structure(letter) : this.#scalar(letter)
      if (fault !== undefined) return fault
    }
    const reason = this.#text.trim() === '' ? 'the file is empty' : 'the text ends too early'
    return { at: this.#text.length, reason }
  }

  /** A bracket, comma or colon. */
  #structure(letter: string): Fault | undefined {
    const reason = structureFault(letter, this.#expected, this.#open.at(-1))
    if (reason !== '') {
      const isBeforeBracket = reason === TRAILING_COMMA && letter !== ','
      return { at: isBeforeBracket ? this.#lastComma : this.#at, reason }
    }
    if (letter === '{' || letter === '[') {
      this.#open.push(letter)
      this.#expected = letter === '{' ? 'first-name' : 'first-item'
    } else if (letter === ',') {
      this.#lastComma = this.#at
      this.#expected = this.#open.at(-1) === '{' ? 'name' : 'item'
    } else if (letter === ':') this.#expected = 'value'
    else {
      this.#open.pop()
      this.#expected = this.#afterValue
    }
    this.#at += 1
    return undefined
  }

  /** A string, number, `true`, `false` or `null`. */
  #scalar(letter: string): Fault | undefined {
    const at = this.#at
    const isName = this.#expected === 'first-name' || this.#expected === 'name'
    const reason = describeCharacter(letter) || missingBefore(this.#expected)
    if (reason !== '') return { at, reason }
    if (letter === '"') {
      const end = textEnd(this.#text, at)
      if (typeof end !== 'number') return end
      this.#at = end
    } else {
      const word = /^[^\s,:{}[\]"]+/.exec(this.#text.slice(at))?.[0] ?? letter
      const wrong = isName ? 'a name without quotation marks' : wordFault(word)
      if (wrong !== '') return { at, reason: wrong }
      this.#at += word.length
    }
    this.#expected = isName ? 'colon' : this.#afterValue
    return undefined
  }

  get #afterValue(): Expected {
    return this.#open.length === 0 ? 'end' : 'comma'
  }
}

/** The error if something is missing before a value or name; otherwise empty. */
function missingBefore(expected: Expected): string {
  if (expected === 'end') return 'something follows the end of the JSON value'
  if (expected === 'comma') return 'a comma is missing before this'
  return expected === 'colon' ? 'a colon is missing before this' : ''
}

/** The error for a misplaced bracket, comma or colon; otherwise empty. */
function structureFault(letter: string, expected: Expected, open: '{' | '[' | undefined): string {
  const isAfterComma = expected === 'item' || expected === 'name'
  switch (letter) {
    case ',':
      if (expected === 'comma') return ''
      return isAfterComma || expected.startsWith('first') ? TRAILING_COMMA : unexpected(expected)
    case ':':
      return expected === 'colon' ? '' : 'a colon in the wrong place'
    case '{':
    case '[':
      if (expected === 'value' || expected === 'item' || expected === 'first-item') return ''
      return unexpected(expected)
    default:
      if (open !== (letter === '}' ? '{' : '[')) return 'a closing bracket without its opening one'
      if (isAfterComma) return TRAILING_COMMA
      return expected === 'comma' || expected.startsWith('first') ? '' : unexpected(expected)
  }
}

function unexpected(expected: Expected): string {
  const isName = expected === 'first-name' || expected === 'name'
  return (
    missingBefore(expected) ||
    (isName ? 'a name in quotation marks is missing here' : 'a value is missing before this')
  )
}

/** The error for an invalid character outside a string; otherwise empty. */
function describeCharacter(letter: string): string {
  if (letter === '/' || letter === '#') return 'a comment, which JSON does not have'
  if (OTHER_QUOTES.includes(letter)) return 'a quotation mark that JSON does not know: use "'
  const code = letter.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
  if (letter < ' ') return `a control character (U+${code})`
  return /\s/.test(letter) ? `a blank that JSON does not know (U+${code})` : ''
}

function wordFault(word: string): string {
  if (LITERALS.includes(word) || NUMBER.test(word)) return ''
  return /^[-+.\d]+$/.test(word)
    ? 'a number in a form that JSON does not know'
    : 'a text without quotation marks'
}

/** The end of a quoted string, or the error in it. */
function textEnd(text: string, start: number): number | Fault {
  for (let at = start + 1; at < text.length; at++) {
    const letter = text[at]
    if (letter === '"') return at + 1
    if (letter === '\n' || letter === '\r')
      return { at: start, reason: 'the closing quotation mark is missing' }
    if (letter < ' ')
      return { at, reason: 'a tab or another control character in a text: write a tab as \\t' }
    if (letter !== '\\') continue
    if (!/^\\(["\\/bfnrt]|u[\dA-Fa-f]{4})/.test(text.slice(at, at + 6)))
      return { at, reason: 'a single backslash: write two' }
    at += 1
  }
  return { at: start, reason: 'the closing quotation mark is missing' }
}

/**
 * Makes text from the network safe to print. Control characters could manipulate the terminal, and
 * line breaks could forge log lines. It uses no regular expression, because the detector's thread
 * loads this file.
 */

/** Control characters, line separators, bidirectional marks and lone surrogates. */
function isUnprintable(code: number): boolean {
  if (code < 0xa0) return code < 0x20 || code >= 0x7f
  if (code === 0x061c || code === 0x200e || code === 0x200f || code === 0xfeff) return true
  return (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069) || isSurrogate(code)
}

function isSurrogate(code: number): boolean {
  return code >= 0xd800 && code <= 0xdfff
}

export function replaceUnprintable(text: string, replace: (character: string) => string): string {
  let result = ''
  let start = 0
  for (let at = 0; at < text.length; at++) {
    const code = text.codePointAt(at) ?? 0
    if (code > 0xffff) at += 1
    if (!isUnprintable(code)) continue
    result += text.slice(start, at) + replace(text[at])
    start = at + 1
  }
  return result + text.slice(start)
}

const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** Escapes control characters as `\x1b`, `\n` or `\u202e`, except for those in `kept`. */
export function printable(text: string, kept = ''): string {
  return replaceUnprintable(text, (character) => (kept.includes(character) ? character : escaped(character)))
}

const MAX_LINE_CHARS = 2_000
const TRUNCATED = '... (truncated)'

/** One printable line for a log or an error, of at most 2,000 characters including its `ending`. */
export function printableLine(text: string, ending = ''): string {
  const room = MAX_LINE_CHARS - ending.length
  const line = printable(text.slice(0, room + 1))
  if (line.length <= room) return line + ending
  const end = room - TRUNCATED.length
  const splitsPair = (line.codePointAt(end - 1) ?? 0) > 0xffff
  return line.slice(0, splitsPair ? end - 1 : end) + TRUNCATED + ending
}

function escaped(character: string): string {
  const code = character.charCodeAt(0)
  return SHORT_ESCAPES[character] ?? (code < 0x100 ? `\\x${hex(code, 2)}` : `\\u${hex(code, 4)}`)
}

export function hex(code: number, digits: number): string {
  return code.toString(16).padStart(digits, '0')
}

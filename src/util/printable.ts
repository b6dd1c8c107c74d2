/**
 * Makes text from the network safe to print. Control characters could manipulate the terminal, and
 * line breaks could forge log lines.
 */

/** Control characters, line separators, bidirectional marks and lone surrogates. */
export const UNPRINTABLE =
  /[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]|\p{Surrogate}/gu

const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** Escapes control characters as `\x1b`, `\n` or `\u202e`, except for those in `kept`. */
export function printable(text: string, kept = ''): string {
  return text.replace(UNPRINTABLE, (character) => (kept.includes(character) ? character : escaped(character)))
}

const MAX_LINE_CHARS = 2_000
const TRUNCATED = '... (truncated)'

/** One printable line for a log or an error, of at most 2,000 characters including its `ending`. */
export function printableLine(text: string, ending = ''): string {
  const room = MAX_LINE_CHARS - ending.length
  const line = printable(text.slice(0, room + 1))
  if (line.length <= room) return line + ending
  return line.slice(0, room - TRUNCATED.length).replace(/\p{Surrogate}$/u, '') + TRUNCATED + ending
}

function escaped(character: string): string {
  const code = character.charCodeAt(0)
  return SHORT_ESCAPES[character] ?? (code < 0x100 ? `\\x${hex(code, 2)}` : `\\u${hex(code, 4)}`)
}

export function hex(code: number, digits: number): string {
  return code.toString(16).padStart(digits, '0')
}

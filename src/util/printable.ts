/**
 * Makes text from the network safe to print. Control characters could change the terminal, and line
 * ends could add false lines.
 */

/**
 * Control characters, line separators, marks that change the direction of text, and
 * single surrogates.
 */
export const UNPRINTABLE =
  /[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]|\p{Surrogate}/gu

const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/**
 * Replaces control characters by escapes such as `\x1b`, `\n` and `\u202e`. Characters in
 * `kept` stay.
 */
export function printable(text: string, kept = ''): string {
  return text.replace(UNPRINTABLE, (character) => (kept.includes(character) ? character : escaped(character)))
}

function escaped(character: string): string {
  const code = character.charCodeAt(0)
  return SHORT_ESCAPES[character] ?? (code < 0x100 ? `\\x${hex(code, 2)}` : `\\u${hex(code, 4)}`)
}

export function hex(code: number, digits: number): string {
  return code.toString(16).padStart(digits, '0')
}

/**
 * Formats output exactly like Serf's command line: columns, Go's indented JSON, quoted strings and
 * `%#v`.
 */

/**
 * Aligns rows of cells that are separated by `|`. As in Serf, a `|` inside a cell starts
 * another one.
 */
export function columns(rows: readonly string[]): string {
  return aligned(rows.map((row) => row.split('|').map((cell) => cell.trim())))
}

/**
 * Aligns cells. Columns are two spaces apart, and as wide as their longest cell in code points. The
 * result is trimmed.
 */
export function aligned(cells: readonly (readonly string[])[]): string {
  const widths: number[] = []
  for (const row of cells) {
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, [...cell].length)
  }
  const lines = cells.map((row) =>
    row.map((cell, i) => (i === row.length - 1 ? cell : padded(cell, widths[i]))).join('  '),
  )
  return lines.join('\n').trim()
}

function padded(cell: string, width: number): string {
  return cell + ' '.repeat(width - [...cell].length)
}

const JSON_ESCAPES: Readonly<Record<string, string>> = {
  '<': '\\u003c',
  '>': '\\u003e',
  '&': '\\u0026',
  '\u2028': '\\u2028',
  '\u2029': '\\u2029',
}

/**
 * Formats JSON like Go's `json.MarshalIndent` with two spaces. Characters that could close a script
 * element are escaped. The caller decides the order of keys.
 */
export function goJson(value: unknown): string {
  return JSON.stringify(value, null, 2).replace(/[<>&\u2028\u2029]/g, (character) => JSON_ESCAPES[character])
}

/** Sorts the entries of a map by the bytes of their keys, as Go does in JSON. */
export function sortedByKey<Value>(entries: Iterable<readonly [string, Value]>): [string, Value][] {
  const byBytes = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b))
  return [...entries].map(([key, value]): [string, Value] => [key, value]).sort(([a], [b]) => byBytes(a, b))
}

const QUOTE_ESCAPES: Readonly<Record<string, string>> = {
  '\u0007': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
  '"': '\\"',
  '\\': '\\\\',
}

/** A string as Go's `%q` writes it. */
export function goQuoted(text: string): string {
  const shown = [...text].map((character) => QUOTE_ESCAPES[character] ?? unprintable(character) ?? character)
  return `"${shown.join('')}"`
}

function unprintable(character: string): string | undefined {
  if (/[\p{L}\p{M}\p{N}\p{P}\p{S} ]/u.test(character)) return undefined
  const code = character.codePointAt(0) ?? 0
  if (code < 0x80) return `\\x${code.toString(16).padStart(2, '0')}`
  return code < 0x10000
    ? `\\u${code.toString(16).padStart(4, '0')}`
    : `\\U${code.toString(16).padStart(8, '0')}`
}

/** Bytes as Go's `%#v` writes them: `[]byte` at the top level, `[]uint8` inside a value. */
export function goBytes(bytes: Uint8Array, level: 'top' | 'inside'): string {
  const items = Array.from(bytes, (byte) => `0x${byte.toString(16)}`)
  return `${level === 'top' ? '[]byte' : '[]uint8'}{${items.join(', ')}}`
}

/** Numbers from 128 on are unsigned in msgpack. Go shows unsigned numbers in hexadecimal. */
export function goNumber(value: number | bigint): string {
  return value < 128 ? String(value) : `0x${value.toString(16)}`
}

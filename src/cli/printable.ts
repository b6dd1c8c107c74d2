/**
 * Prints strings from other members, such as names, tags, payloads and responses. On a terminal,
 * their control characters could clear the screen, hide text or forge lines, so they are escaped.
 * In a pipe, the bytes stay unchanged for scripts.
 */
import { aligned, columns, goJson } from '../agent/go/text.ts'
import { hex, printable, replaceUnprintable } from '../util/printable.ts'

/**
 * JSON without control characters. JSON itself escapes those below 32, and the others get
 * the same form.
 */
export function printableJson(value: unknown): string {
  return escapedJson(goJson(value))
}

function escapedJson(json: string): string {
  return replaceUnprintable(json, (character) =>
    character === '\n' ? character : `\\u${hex(character.charCodeAt(0), 4)}`,
  )
}

/** A string, escaped if the output is a terminal. */
export function shown(text: string, { isTerminal }: { isTerminal: boolean }): string {
  return isTerminal ? printable(text) : text
}

/**
 * JSON with values from other members. On a terminal it has no control characters. In a pipe it
 * is written as Go does.
 */
export function shownJson(value: unknown, { isTerminal }: { isTerminal: boolean }): string {
  return isTerminal ? printableJson(value) : goJson(value)
}

/** One record as a line of JSON. */
export function shownJsonLine(value: unknown, { isTerminal }: { isTerminal: boolean }): string {
  const line = JSON.stringify(value)
  return isTerminal ? escapedJson(line) : line
}

/**
 * A table of a command that Serf has too. In a pipe it has the bytes of Serf's output, where a `|`
 * in a name starts a new cell.
 */
export function serfTable(
  rows: readonly (readonly string[])[],
  { isTerminal }: { isTerminal: boolean },
): string {
  return isTerminal ? safeTable(rows) : columns(rows.map((row) => row.join('|')))
}

/** A table in which no cell can add another cell or row. */
export function safeTable(rows: readonly (readonly string[])[]): string {
  return aligned(rows.map((row) => row.map((cell) => printable(cell.trim()))))
}

/** Decodes UTF-8. Invalid bytes are shown as `\xff`. */
export function textOfBytes(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    return Array.from(bytes, (byte) => (byte < 0x80 ? String.fromCharCode(byte) : `\\x${hex(byte, 2)}`)).join(
      '',
    )
  }
}

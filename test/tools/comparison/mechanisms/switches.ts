/**
 * A switch turns a mechanism off by an edit of its source, which a module hook loads. Each edit asks the global
 * function `isOff()`, so one thread plays all rows. With no switch off, the code does what the product does.
 */
import type { Bug } from '../../mutations/replacement.ts'

export interface Edit {
  /** Relative to `src/`. */
  readonly source: string
  /** It occurs exactly once in the file. */
  readonly quote: string
  /** The text that replaces the quote, given the condition that the mechanism is off. */
  text(isOff: string): string
}

/** The expression has another value. `after` is the text that follows it, where it is not unique without. */
export function swap(source: string, expression: string, value: string, after = ''): Edit {
  // A parenthesis at the start of a line would continue the statement before it.
  const text = (isOff: string) => `Array.of(${isOff} ? ${value} : ${expression})[0]${after}`
  return { source, quote: expression + after, text }
}

/** The function that begins with this text returns at once. */
export function skip(source: string, head: string, result = '', condition = 'true'): Edit {
  return { source, quote: head, text: (isOff) => `${head} if (${isOff} && ${condition}) return ${result};` }
}

/** All switches, as one change of each file. */
export function changesOf(mechanisms: readonly { name: string; edits: readonly Edit[] }[]): Bug[] {
  const changes = new Map<string, [string, string][]>()
  for (const { name, edits } of mechanisms)
    for (const { source, quote, text } of edits)
      changes.set(source, [...(changes.get(source) ?? []), [quote, text(`globalThis.isOff('${name}')`)]])
  return [...changes].map(([source, list]) => ({ source: `src/${source}`, changes: list }))
}

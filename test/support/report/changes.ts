/** Reads the `NAME=VALUE,...` of `--set` and `--compare`. */
import { parseDuration } from '../../../src/util/durations.ts'
import { messageOf } from '../../../src/util/error-text.ts'
import { NS_PER_MS } from '../../../src/util/time.ts'

export interface Change {
  name: string
  value: unknown
  /** As it was typed, without spaces around its parts. */
  text: string
}

/** A JSON string, a separator, or any other character. A space separates if a name and `=` follow it. */
const TOKEN = /"(?:\\.|[^"\\])*"|(?<separator>,|\s(?=[\w.-]+\s*=))|./gs
const CHANGE = /^\s*(?<name>[\w.-]+)\s*=(?<typed>.*)$/s
/** The options in milliseconds. For any other, `256m` must not mean minutes. */
const TIME_OPTION = /(Interval|Timeout|Time|Delay|Period|Grace)$/

export function beginsWithChange(text: string): boolean {
  return CHANGE.test(text)
}

/** Of two changes with one name, the later one counts. */
export function changesIn(texts: readonly string[]): Change[] {
  const changes = texts.flatMap(split).map(changeOf)
  return [...new Map(changes.map((change) => [change.name, change])).values()]
}

function split(text: string): string[] {
  const parts = ['']
  let depth = 0
  for (const { 0: token, groups } of text.matchAll(TOKEN)) {
    if (token === '[' || token === '{') depth += 1
    if (token === ']' || token === '}') depth -= 1
    if (depth === 0 && groups?.separator !== undefined) parts.push('')
    else parts[parts.length - 1] += token
  }
  return parts.map((part) => part.trim()).filter((part) => part !== '')
}

function changeOf(text: string): Change {
  const groups = CHANGE.exec(text)?.groups
  if (groups === undefined) throw new Error(`a change has the form NAME=VALUE, not ${text}`)
  const [name, typed] = [groups.name, groups.typed.trim()]
  const value = jsonOrWord(name, typed)
  const isDuration = typeof value === 'string' && TIME_OPTION.test(name)
  return { name, value: isDuration ? millisecondsOf(name, value) : value, text: `${name}=${typed}` }
}

function jsonOrWord(name: string, text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    // Such a text would swallow the next change, as in `label=blue;buddy=false`.
    if (/[=\s"'[\]{}]/.test(text) && !TIME_OPTION.test(name))
      throw new Error(
        `the value of ${name} is neither JSON nor one word. Your shell may have removed its quotes`,
      )
    return text
  }
}

function millisecondsOf(name: string, text: string): number {
  try {
    return Number(parseDuration(text.replaceAll(' ', ''))) / NS_PER_MS
  } catch (error) {
    throw new Error(`${name} takes milliseconds, or a duration such as 2s (${messageOf(error)})`)
  }
}

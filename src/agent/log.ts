/**
 * The log of the agent, in the format of Serf's agent, since `monitor` streams it and people search
 * it. The last lines of all levels are kept for monitors that start later.
 */

import { printable } from '../util/printable.ts'

export const LEVELS = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERR'] as const
export type Level = (typeof LEVELS)[number]

const MAX_BUFFERED_LINES = 512

export function levelOf(text: string): Level | undefined {
  return LEVELS.find((level) => level === text.toUpperCase())
}

/**
 * Whether a line has at least this level. The level is the first text in brackets. Lines without a
 * known level always pass.
 */
export function reaches(line: string, min: Level): boolean {
  const start = line.indexOf('[')
  const end = line.indexOf(']', start)
  if (start < 0 || end < 0) return true
  const rank = LEVELS.findIndex((level) => level === line.slice(start + 1, end))
  return rank < 0 || rank >= LEVELS.indexOf(min)
}

type Listener = (line: string) => void

export class AgentLog {
  readonly #date: () => Date
  readonly #lines: string[] = []
  readonly #listeners = new Map<Listener, Level>()
  /** The lowest level of the agent's own output. */
  level: Level

  constructor(level: Level, date: () => Date) {
    this.level = level
    this.#date = date
  }

  log(level: Level, text: string): void {
    // The output of a script ends with a line end, which would add an empty line.
    const line = `${timestamp(this.#date())} [${level}] ${text.endsWith('\n') ? text.slice(0, -1) : text}`
    this.#lines.push(line)
    if (this.#lines.length > MAX_BUFFERED_LINES) this.#lines.shift()
    for (const [listener, min] of this.#listeners) if (reaches(line, min)) listener(line)
  }

  /**
   * Passes on the kept lines from a level on, oldest first, and then new ones, until the
   * returned function is called.
   */
  follow(min: Level, listener: Listener): () => void {
    for (const line of this.#lines) if (reaches(line, min)) listener(line)
    return this.listen(min, listener)
  }

  /** Passes on new lines only. */
  listen(min: Level, listener: Listener): () => void {
    this.#listeners.set(listener, min)
    return () => {
      this.#listeners.delete(listener)
    }
  }
}

/**
 * Formats a line for humans. Continuation lines are marked, since member names and script output
 * could forge log lines. Control characters are escaped.
 */
export function textLine(line: string): string {
  const [first, ...more] = line.split('\n').map((part) => printable(part, '\t'))
  return [first, ...more.map((part) => (part === '' || part.startsWith('\t* ') ? part : `\t| ${part}`))].join(
    '\n',
  )
}

/** Local time as `2006/01/02 15:04:05`. */
export function timestamp(date: Date): string {
  const two = (number: number) => String(number).padStart(2, '0')
  const day = `${date.getFullYear()}/${two(date.getMonth() + 1)}/${two(date.getDate())}`
  return `${day} ${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`
}

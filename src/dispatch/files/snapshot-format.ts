/**
 * The content and line format of a snapshot. It is Serf's format, so either can read the other's
 * file:
 *
 *     alive: NAME ADDR    not-alive: NAME    clock: N    event-clock: N    query-clock: N    leave
 *
 * Folkmoot's own lines start with `#`, which Serf treats as a comment. `# failed: NAME ADDR` keeps
 * a failed member, which Serf would drop. `# alive:` and `# not-alive:` are for names with control
 * characters, because a line feed in a name would forge the next line. These three encode control
 * characters and percent signs as `%XX`.
 *
 * Names need not be UTF-8, so they are strings with one character per byte.
 */
import { toLatin } from '../../util/bytes.ts'
import { LAMPORT_LIMIT } from '../../util/lamport-clock.ts'
import { parseAddress } from '../../wire/address.ts'

/** The result of reading a line. */
export type LineOutcome = 'applied' | 'skipped' | 'damaged'

/** No valid name needs a longer line, so a longer one is corrupt. */
const MAX_LINE_BYTES = 65_536
const LINE_FEED = 10
const PERCENT_SIGN = 37
const DELETE = 127

const CLOCKS = { 'clock: ': 'member', 'event-clock: ': 'event', 'query-clock: ': 'query' } as const

export class SnapshotContent {
  /** Addresses as `ip:port`, IPv6 in brackets, by name. */
  readonly alive = new Map<string, string>()
  readonly failed = new Map<string, string>()
  /** The last Lamport times; 0 if none is known. */
  readonly clocks = { member: 0, event: 0, query: 0 }

  readonly #leaves: 'forget' | 'keep'

  /** `leaves`: whether a `leave` line discards everything before it. */
  constructor(leaves: 'forget' | 'keep') {
    this.#leaves = leaves
  }

  /** Parses a file. Corrupt lines are skipped and counted. */
  static read(file: Uint8Array, leaves: 'forget' | 'keep'): { content: SnapshotContent; damaged: number } {
    const content = new SnapshotContent(leaves)
    let damaged = 0
    let start = 0
    for (let end = file.indexOf(LINE_FEED); end >= 0; end = file.indexOf(LINE_FEED, start)) {
      const isDamaged = end - start > MAX_LINE_BYTES || file.subarray(start, end).includes(0)
      if (isDamaged || content.apply(toLatin(file, start, end)) === 'damaged') damaged += 1
      start = end + 1
    }
    // A last line without a line feed was truncated, and a number in it may lack digits.
    if (start < file.length) damaged += 1
    return { content, damaged }
  }

  /** Applies one line, without its line feed. Unknown lines and comments are skipped. */
  apply(line: string): LineOutcome {
    if (line === 'leave') {
      if (this.#leaves === 'forget') this.clear()
      return 'applied'
    }
    if (line.startsWith('alive: ')) return this.#applyMember(line.slice(7), 'raw', 'alive')
    if (line.startsWith('not-alive: ')) return this.remove(line.slice(11))
    if (line.startsWith('# ')) return this.#applyComment(line.slice(2))
    for (const [prefix, clock] of Object.entries(CLOCKS)) {
      if (line.startsWith(prefix)) return this.#applyTime(clock, line.slice(prefix.length))
    }
    return line === '' || line.startsWith('#') || line.startsWith('coordinate: ') ? 'skipped' : 'damaged'
  }

  setAlive(name: string, address: string): void {
    this.alive.set(name, address)
    this.failed.delete(name)
  }

  setFailed(name: string, address: string): void {
    this.alive.delete(name)
    this.failed.set(name, address)
  }

  remove(name: string): LineOutcome {
    this.alive.delete(name)
    this.failed.delete(name)
    return 'applied'
  }

  clear(): void {
    this.alive.clear()
    this.failed.clear()
    Object.assign(this.clocks, { member: 0, event: 0, query: 0 })
  }

  /** The lines of a new file. */
  lines(): string {
    const alive = [...this.alive].map(([name, address]) => aliveLine(name, address))
    const failed = [...this.failed].map(([name, address]) => failedLine(name, address))
    const { member, event, query } = this.clocks
    return `${alive.join('')}${failed.join('')}clock: ${member}\nevent-clock: ${event}\nquery-clock: ${query}\n`
  }

  #applyTime(clock: 'member' | 'event' | 'query', text: string): LineOutcome {
    const time = /^\d{1,16}$/.test(text) ? Number(text) : Number.POSITIVE_INFINITY
    if (time > LAMPORT_LIMIT) return 'damaged'
    this.clocks[clock] = time
    return 'applied'
  }

  #applyComment(comment: string): LineOutcome {
    if (comment.startsWith('alive: ')) return this.#applyMember(comment.slice(7), 'escaped', 'alive')
    if (comment.startsWith('failed: ')) return this.#applyMember(comment.slice(8), 'escaped', 'failed')
    if (!comment.startsWith('not-alive: ')) return 'skipped'
    return this.remove(unescaped(comment.slice(11)))
  }

  /** Split at the last space: a name can contain spaces, but an address cannot. */
  #applyMember(text: string, form: 'raw' | 'escaped', status: 'alive' | 'failed'): LineOutcome {
    const blank = text.lastIndexOf(' ')
    const address = text.slice(blank + 1)
    if (blank < 1 || !isAddress(address)) return 'damaged'
    const name = form === 'raw' ? text.slice(0, blank) : unescaped(text.slice(0, blank))
    if (status === 'alive') this.setAlive(name, address)
    else this.setFailed(name, address)
    return 'applied'
  }
}

export function aliveLine(name: string, address: string): string {
  return isPlain(name) ? `alive: ${name} ${address}\n` : `# alive: ${escaped(name)} ${address}\n`
}

export function goneLine(name: string): string {
  return isPlain(name) ? `not-alive: ${name}\n` : `# not-alive: ${escaped(name)}\n`
}

/** To Serf the member is gone. Folkmoot keeps its address. */
export function failedLines(name: string, address: string): string {
  return goneLine(name) + failedLine(name, address)
}

function failedLine(name: string, address: string): string {
  return `# failed: ${escaped(name)} ${address}\n`
}

function isAddress(address: string): boolean {
  const parsed = parseAddress(address)
  return parsed !== undefined && parsed.nodeName === '' && parsed.ip !== '' && (parsed.port ?? 0) > 0
}

function isControl(code: number): boolean {
  return code < 32 || code === DELETE
}

/** Whether the name can be written without escaping. */
function isPlain(name: string): boolean {
  for (let i = 0; i < name.length; i++) if (isControl(name.charCodeAt(i))) return false
  return name !== ''
}

function escaped(name: string): string {
  let text = ''
  for (let i = 0; i < name.length; i++) {
    const code = name.charCodeAt(i)
    text +=
      isControl(code) || code === PERCENT_SIGN
        ? `%${code.toString(16).toUpperCase().padStart(2, '0')}`
        : name[i]
  }
  return text
}

function unescaped(text: string): string {
  return text.replace(/%([0-9A-F]{2})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 16)),
  )
}

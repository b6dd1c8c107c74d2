/**
 * Sends log lines to the local syslog. Node cannot send datagrams to Unix sockets, so the command
 * `logger` runs as long as the agent.
 *
 * The `logger` of util-linux reads a priority before each line. Others, such as that of BusyBox on
 * Alpine, have one priority for all lines. Then each severity has its own process.
 *
 * `logger` also gets the signals for the agent's process group or systemd unit. It ignores them, so
 * that the last lines of a leave arrive, and ends with its input. If it ends early, it is started
 * again, and lines wait for it.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { printable } from '../../util/printable.ts'
import { type AgentLog, reaches } from '../log.ts'

const FACILITIES = [
  'KERN USER MAIL DAEMON AUTH SYSLOG LPR NEWS UUCP CRON AUTHPRIV FTP',
  '- - - - LOCAL0 LOCAL1 LOCAL2 LOCAL3 LOCAL4 LOCAL5 LOCAL6 LOCAL7',
].flatMap((names) => names.split(' '))
const SEVERITIES: Readonly<Record<string, number>> = { TRACE: 7, DEBUG: 6, INFO: 5, WARN: 4, ERR: 3 }
const SEVERITY_NAMES = ['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug']

/** `logger` splits longer lines and parses the rest for a priority, so lines are truncated here. */
const MAX_LINE_BYTES = 8_192
/** Lines that are queued while `logger` restarts. Beyond this, the oldest are dropped. */
const MAX_QUEUED_LINES = 4_096
/** The buffer for a syslog that hangs. Further lines are dropped. */
const MAX_UNWRITTEN_BYTES = 4 * 1024 * 1024
const RESTART_DELAY_MS = 2_000
/** Milliseconds for the last lines when the agent ends. */
const CLOSE_TIMEOUT_MS = 2_000

/** The `logger` process, and the lines that are queued while it restarts. */
class LoggerProcess {
  readonly #args: readonly string[]
  readonly #failed: (reason: string) => void
  readonly #waiting: string[] = []
  #child: ChildProcess | undefined
  #timer: NodeJS.Timeout | undefined
  #isEnding = false
  #hasFailed = false

  constructor(args: readonly string[], failed: (reason: string) => void) {
    this.#args = args
    this.#failed = failed
    this.#start()
  }

  write(line: string): void {
    const stdin = this.#child?.stdin
    if (stdin?.writable === true) {
      if (stdin.writableLength < MAX_UNWRITTEN_BYTES) stdin.write(`${line}\n`)
      return
    }
    this.#waiting.push(line)
    if (this.#waiting.length > MAX_QUEUED_LINES) this.#waiting.shift()
  }

  /** Resolves when all lines are written, or cannot be. */
  end(): Promise<void> {
    this.#isEnding = true
    clearTimeout(this.#timer)
    const child = this.#child
    if (child === undefined) return Promise.resolve()
    return new Promise((resolve) => {
      const late = setTimeout(resolve, CLOSE_TIMEOUT_MS)
      child.once('close', () => {
        clearTimeout(late)
        resolve()
      })
      child.stdin?.end()
    })
  }

  #start(): void {
    const script = 'trap "" HUP INT TERM; exec logger "$@"'
    const child = spawn('/bin/sh', ['-c', script, 'logger', ...this.#args], {
      stdio: ['pipe', 'ignore', 'pipe'],
    })
    this.#child = child
    let said = ''
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      said = (said + text).slice(0, 200)
    })
    child.on('error', (error) => this.#onEnded(child, error.message))
    child.on('close', (code) => this.#onEnded(child, said.trim().split('\n')[0] || `exit status ${code}`))
    child.stdin?.on('error', () => undefined)
    for (const line of this.#waiting.splice(0)) this.write(line)
  }

  #onEnded(child: ChildProcess, reason: string): void {
    if (this.#child !== child) return
    this.#child = undefined
    if (this.#isEnding) return
    // Only the first failure is logged, not each attempt.
    if (!this.#hasFailed) this.#failed(printable(reason))
    this.#hasFailed = true
    this.#timer = setTimeout(() => this.#start(), RESTART_DELAY_MS)
    this.#timer.unref()
  }
}

/** The error about an unknown facility, in the words of Serf; empty if it is known. */
export function facilityProblem(facility: string): string {
  const isKnown = facility !== '-' && FACILITIES.includes(facility.toUpperCase())
  return isKnown ? '' : `Syslog setup failed: invalid syslog facility: ${facility}`
}

/**
 * Starts to send log lines to syslog. The returned function ends it. Throws for an
 * unknown facility.
 */
export function syslog(agentLog: AgentLog, facility: string): () => Promise<void> {
  const problem = facilityProblem(facility)
  if (problem !== '') throw new Error(problem)
  if (process.platform === 'win32') {
    agentLog.log('WARN', 'agent: Windows has no syslog, so enable_syslog is ignored')
    return async () => undefined
  }
  const code = FACILITIES.indexOf(facility.toUpperCase())
  const failed = (reason: string) =>
    agentLog.log('ERR', `agent: syslog: \`logger\` ended: ${reason}. The console has all lines`)
  const write = takesPriorities() ? prioritized(code, failed) : bySeverity(facility.toLowerCase(), failed)
  const stop = agentLog.listen('TRACE', (line) => {
    // A reload can change the level.
    if (!reaches(line, agentLog.level)) return
    const match = /\[(\w+)\] ([\s\S]*)$/.exec(line)
    const text = printable((match?.[2] ?? line).replaceAll('\n', ' '), '\t')
    write.line(SEVERITIES[match?.[1] ?? ''] ?? 5, cut(text))
  })
  return () => {
    stop()
    return write.end()
  }
}

interface SyslogWriter {
  line(severity: number, text: string): void
  end(): Promise<void>
}

/** Whether `logger` comes from util-linux. */
function takesPriorities(): boolean {
  return (
    spawnSync('logger', ['--version'], { encoding: 'utf8', timeout: 5_000 }).stdout?.includes(
      'util-linux',
    ) === true
  )
}

function prioritized(facility: number, failed: (reason: string) => void): SyslogWriter {
  const size = `--size=${2 * MAX_LINE_BYTES}`
  const logger = new LoggerProcess(['--tag', 'serf', `--id=${process.pid}`, '--prio-prefix', size], failed)
  return {
    line: (severity, text) => logger.write(`<${facility * 8 + severity}>${text}`),
    end: () => logger.end(),
  }
}

function bySeverity(facility: string, failed: (reason: string) => void): SyslogWriter {
  const processes = new Map<number, LoggerProcess>()
  const processFor = (severity: number) => {
    const known = processes.get(severity)
    if (known !== undefined) return known
    const priority = `${facility}.${SEVERITY_NAMES[severity]}`
    const logger = new LoggerProcess(['-t', `serf[${process.pid}]`, '-p', priority], failed)
    processes.set(severity, logger)
    return logger
  }
  return {
    line: (severity, text) => processFor(severity).write(text),
    end: async () => {
      await Promise.all([...processes.values()].map((logger) => logger.end()))
    },
  }
}

/** Truncates a string to `MAX_LINE_BYTES`, without splitting a character. */
function cut(text: string): string {
  if (Buffer.byteLength(text) <= MAX_LINE_BYTES) return text
  return `${Buffer.from(text)
    .subarray(0, MAX_LINE_BYTES)
    .toString('utf8')
    .replace(/\ufffd$/, '')}...`
}

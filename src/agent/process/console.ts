/**
 * Prints the messages of the agent, its banner, and its log. The log is held back until
 * the start is complete.
 */

import { closeSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'
import type { AgentConfig } from '../config/config.ts'
import { type AgentLog, type Level, reaches, textLine, timestamp } from '../log.ts'

export class Console {
  readonly #output = new Output()
  /**
   * With `json`, each line is a record, also those that are not from the log, since log
   * shippers read line by line.
   */
  format: 'text' | 'json' = 'text'

  /** After this call, errors of standard output do not end the process. */
  ignoreErrors(): void {
    this.#output.ignoreErrors()
  }

  /** Prints a message of the agent itself, marked on its first line. */
  print(text: string, level: Level = 'INFO'): void {
    if (this.format === 'json') return this.#record(level, text)
    this.#output.write(text.startsWith('\n') ? `\n==> ${text.slice(1)}\n` : `==> ${text}\n`)
  }

  printDetail(text: string): void {
    if (this.format === 'json') return this.#record('INFO', text)
    this.#output.write(`    ${text}\n`)
  }

  #record(level: Level, text: string): void {
    this.#output.write(recordOf(timestamp(new Date()), level, text.trim()))
  }

  printBanner({ cluster, rpcAddr, discover, shown }: AgentConfig, dashboardUrl: string | undefined): void {
    this.print('Serf agent running!')
    const rows: [string, string][] = [
      ['                  Node name', `'${cluster.nodeName}'`],
      ['                  Bind addr', `'${shown.bind}'`],
      ...(shown.advertise === ''
        ? []
        : [['Advertise addr', `'${shown.advertise}'`] satisfies [string, string]]),
      ['                   RPC addr', `'${rpcAddr}'`],
      ['                  Encrypted', String(shown.encrypted)],
      ['                   Snapshot', String(shown.snapshot)],
      ['                    Profile', shown.profile],
      ['Message Compression Enabled', String(shown.compression)],
    ]
    if (discover !== '') rows.push(['               mDNS cluster', discover])
    if (dashboardUrl !== undefined) rows.push(['                  Dashboard', dashboardUrl])
    for (const [name, value] of rows) this.printDetail(`${name}: ${value}`)
  }

  /** Prints the log from now on. Its lines are held back until the returned function is called. */
  show(agentLog: AgentLog, format: 'text' | 'json'): () => void {
    this.format = format
    let held: string[] | undefined = []
    const write = (line: string) =>
      this.#output.write(format === 'json' ? asJson(line) : `    ${textLine(line)}\n`)
    agentLog.listen('TRACE', (line) => {
      if (!reaches(line, agentLog.level)) return
      if (held === undefined) write(line)
      else held.push(line)
    })
    return () => {
      const lines = held ?? []
      held = undefined
      for (const line of lines) write(line)
    }
  }
}

/** A log line as JSON, with time, level and message. */
function asJson(line: string): string {
  const [, time, level, message] = /^(\S+ \S+) \[(\w+)\] ([\s\S]*)$/.exec(line) ?? ['', '', '', line]
  return recordOf(time, level, message)
}

function recordOf(time: string, level: string, message: string): string {
  return `${JSON.stringify({ time, level, message })}\n`
}

/** The buffer for a slow reader. Further lines are dropped and counted. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024

/**
 * Standard output of the agent. Its errors never end the agent: a closed terminal, a full disk, or
 * a reader that ends or hangs only cost lines of the log.
 */
class Output {
  #isBroken = false
  #dropped = 0

  /**
   * Replaces the error listeners of both streams. A short command ends with a closed pipe,
   * but an agent must not.
   */
  ignoreErrors(): void {
    process.stdout.removeAllListeners('error').on('error', () => {
      this.#isBroken = true
    })
    process.stderr.removeAllListeners('error').on('error', () => undefined)
    const terminals = [0, 1, 2].filter((fd) => isatty(fd))
    // At the exit, Node restores the settings of terminals, and aborts if one is gone.
    process.on('exit', () => {
      for (const fd of terminals) if (!isatty(fd)) closeSync(fd)
    })
  }

  write(text: string): void {
    if (this.#isBroken) return this.#writeDirectly(text)
    if (process.stdout.writableLength > MAX_QUEUED_BYTES) {
      this.#dropped += 1
      return
    }
    if (this.#dropped > 0) process.stdout.write(`==> ${this.#dropped} lines were lost: nobody read them\n`)
    this.#dropped = 0
    process.stdout.write(text)
  }

  /**
   * Writes without the stream, which accepts nothing after an error. A full disk can have
   * room again.
   */
  #writeDirectly(text: string): void {
    try {
      writeSync(process.stdout.fd, text)
    } catch {
      // The line is lost.
    }
  }
}

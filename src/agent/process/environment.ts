/**
 * The process, as the clients of an agent need it: its clocks, its facts, and the way into its log.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { arch, availableParallelism, platform } from 'node:os'
import type { Logger } from '../../options/options.ts'
import { clearTimeout, date, performance, setTimeout } from '../../system/timers.ts'
import { printable } from '../../util/printable.ts'
import { AgentLog, type Level } from '../log.ts'
import type { ServedEnvironment } from '../served-cluster.ts'

export const processEnvironment: ServedEnvironment = {
  now: () => performance.now(),
  date: () => date(),
  schedule: (ms, call) => {
    const timer = setTimeout(call, ms)
    timer.unref()
    return () => clearTimeout(timer)
  },
  isSame: (one, other) => timingSafeEqual(digest(one), digest(other)),
  runtime: () => ({
    os: platform(),
    arch: arch() === 'x64' ? 'amd64' : arch(),
    version: process.version,
    max_procs: String(availableParallelism()),
    cpu_count: String(availableParallelism()),
    goroutines: '0',
  }),
}

function digest(secret: string): Buffer {
  return createHash('sha256').update(secret).digest()
}

/** `level`: the lowest one of the agent's own output. */
export function openLog(level: Level): AgentLog {
  return new AgentLog(level, () => new Date(date()))
}

/** Writes the log of a cluster into that of an agent. */
export function loggerOf(agentLog: AgentLog): Logger {
  return {
    // A message must stay one line, since it can contain names of members.
    debug: (text) => agentLog.log('DEBUG', printable(text)),
    info: (text) => agentLog.log('INFO', printable(text)),
    warn: (text) => agentLog.log('WARN', printable(text)),
    error: (text) => agentLog.log('ERR', printable(text)),
  }
}

/**
 * Connects the command line with the process: output, signals and files. Modules for a single
 * command are loaded with it.
 */

import { createRequire } from 'node:module'
import { argumentBytes } from './argument-bytes.ts'
import type { CliEnvironment, Command, Commands } from './command.ts'
import { allCommands } from './commands/index.ts'
import { dialAgent } from './connect.ts'
import { runCli } from './run.ts'

/** Running sleeps, which an interrupt ends. */
const sleeps = new Set<() => void>()

const environment: CliEnvironment = {
  out: (text) => {
    process.stdout.write(text)
  },
  err: (text) => {
    process.stderr.write(text)
  },
  env: process.env,
  isTerminal: process.stdout.isTTY === true,
  // Some terminals report 0.
  terminalRows: () => process.stdout.rows || 24,
  argumentBytes,
  dial: dialAgent,
  randomBytes: async (count) => (await import('node:crypto')).randomBytes(count),
  readFile: async (path) => (await import('node:fs')).readFileSync(path),
  listenUdp: async (address, packet) => (await import('./listen-udp.ts')).listenUdp(address, packet),
  now: () => performance.now(),
  sleep: (ms) =>
    new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer)
        sleeps.delete(wake)
        resolve()
      }
      const timer = setTimeout(wake, ms)
      sleeps.add(wake)
    }),
  onInterrupt: (call) => {
    const onSignal = () => {
      call()
      for (const wake of [...sleeps]) wake()
    }
    // SIGBREAK is Ctrl-Break on Windows.
    process.once('SIGINT', onSignal).once('SIGBREAK', onSignal)
    return () => {
      process.off('SIGINT', onSignal).off('SIGBREAK', onSignal)
    }
  },
}

async function agent(): Promise<Command> {
  const { agentFlags } = await import('../agent/config/settings.ts')
  return {
    summary: 'Run an agent',
    usage: 'agent [options]',
    about: 'Runs a cluster member as a standalone process until it is interrupted.',
    examples: [
      'agent -node=web-1 -join=10.0.0.2',
      'agent -config-file=/etc/folkmoot.json',
      "agent -event-handler='member-failed=/usr/local/bin/alert.sh'",
    ],
    flags: agentFlags(),
    run: async (flags) => (await import('../agent/process/main.ts')).runAgent(flags),
  }
}

const commands: Commands = {
  ...allCommands(() => {
    const manifest: { version: string } = createRequire(import.meta.url)('folkmoot/package.json')
    return manifest.version
  }),
  agent,
  completion: async () => (await import('./completions.ts')).completionCommand(() => commands),
}

/** Runs one command. Resolves with the exit status. */
export async function run(argv: readonly string[]): Promise<number> {
  // The reader may close the pipe early, as in `folkmoot members | head -1`. That is not an error.
  process.stdout.on('error', (error) => {
    if ('code' in error && error.code === 'EPIPE') process.exit(0)
    throw error
  })
  return runCli(commands, argv, environment)
}

/**
 * Folkmoot's commands in the process of the test, with real connections to agents. A process for
 * each command would cost fifty times as much CPU time.
 */
import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { allCommands } from '../../../src/cli/commands/index.ts'
import { dialAgent } from '../../../src/cli/connect.ts'
import { listenUdp } from '../../../src/cli/listen-udp.ts'
import { runCli } from '../../../src/cli/run.ts'
import type { Ran } from '../../support/processes/serf-agent.ts'

export class InProcessCommand {
  stdout = ''
  stderr = ''
  readonly ended: Promise<Ran>
  readonly #interrupts = new Set<() => void>()

  constructor(args: readonly string[], env: Record<string, string> = {}) {
    const exit = runCli(
      allCommands(() => '0.0.0'),
      args,
      {
        out: (text) => {
          this.stdout += Buffer.from(text).toString()
        },
        err: (text) => {
          this.stderr += text
        },
        env,
        isTerminal: false,
        terminalRows: () => 24,
        argumentBytes: (argument) => Buffer.from(argument),
        dial: dialAgent,
        randomBytes: async (count) => randomBytes(count),
        readFile,
        listenUdp,
        now: () => performance.now(),
        sleep,
        onInterrupt: (call) => {
          this.#interrupts.add(call)
          return () => this.#interrupts.delete(call)
        },
      },
    )
    this.ended = exit.then((exit) => ({ stdout: this.stdout, stderr: this.stderr, exit }))
  }

  /** Acts as SIGINT does. */
  interrupt(): void {
    for (const call of this.#interrupts) call()
  }
}

export function folkmoot(...args: string[]): Promise<Ran> {
  return new InProcessCommand(args).ended
}

/** Runs a command with an agent on loopback. */
export function folkmootAt(
  { rpc, token = '' }: { rpc: string; token?: string },
  command: string,
  ...args: string[]
): Promise<Ran> {
  return folkmoot(command, `-rpc-addr=${rpc}`, ...(token === '' ? [] : [`-rpc-auth=${token}`]), ...args)
}

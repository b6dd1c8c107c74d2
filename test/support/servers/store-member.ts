/**
 * Members in processes of their own that use a store (store-program.ts), so that a test
 * can kill or stop them.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { Calls, kill, killAtExit } from '../processes/child-process.ts'
import type { Scope } from './programs.ts'
import type { StoreFunctions } from './store-program.ts'

const PROGRAM = join(import.meta.dirname, 'store-program.js')

export class StoreMember {
  readonly #child: ChildProcess
  readonly #calls: Calls<StoreFunctions>
  /** Calls a function of the program. */
  readonly call: Calls<StoreFunctions>['call']

  private constructor(child: ChildProcess) {
    this.#child = child
    this.#calls = new Calls(child, 'a member with a store')
    this.call = (name, ...args) => this.#calls.call(name, ...args)
  }

  static async start(t: Scope, env: NodeJS.ProcessEnv = {}): Promise<StoreMember> {
    const child = fork(PROGRAM, [], { serialization: 'advanced', env: { ...process.env, ...env } })
    killAtExit(child)
    t.after(() => kill(child))
    const member = new StoreMember(child)
    await member.#calls.ready
    return member
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal)
  }

  /** Ends it as a crash would. */
  kill(): Promise<void> {
    return kill(this.#child)
  }
}

/** Processes that share a member, each with the program `shared-member.ts`. */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { ClusterOptions } from 'folkmoot'
import { Calls, freeze, kill, killAtExit } from '../../../harness/processes/child-process.ts'
import { eventually } from '../eventually.ts'
import { folderOf } from '../local.ts'
import type { SharingFunctions } from '../programs/shared-member.ts'

const PROGRAM = join(import.meta.dirname, '../programs/shared-member.js')

export interface Scope {
  after(end: () => unknown): void
}

/** A folder in which processes find each other. It is removed after the test. */
export function shareFolder(t: Scope): string {
  return folderOf(t, 'share-')
}

export class SharingProcess {
  readonly child: ChildProcess
  readonly call: Calls<SharingFunctions>['call']
  readonly #calls: Calls<SharingFunctions>

  private constructor(child: ChildProcess) {
    this.child = child
    this.#calls = new Calls(child, `process ${child.pid}`)
    this.call = (name, ...args) => this.#calls.call(name, ...args)
  }

  /** A process without a member. It is killed after the test if it still runs. */
  static async fork(t: Scope, user: { uid?: number; gid?: number } = {}): Promise<SharingProcess> {
    const child = fork(PROGRAM, [], { serialization: 'advanced', ...user })
    killAtExit(child)
    t.after(() => kill(child))
    const started = new SharingProcess(child)
    await started.#calls.ready
    return started
  }

  static async start(t: Scope, options: ClusterOptions): Promise<SharingProcess> {
    const started = await SharingProcess.fork(t)
    await started.call('start', options)
    return started
  }

  kill(): Promise<void> {
    return kill(this.child)
  }

  freeze(): Promise<void> {
    return freeze(this.child)
  }

  /** Leaves, shuts down, and waits until the process has ended by itself. */
  async end(): Promise<void> {
    await this.call('leave')
    await this.call('shutdown')
    const ended = once(this.child, 'exit')
    this.child.disconnect()
    await ended
  }
}

/** The processes that run a member. */
async function hostsAmong(processes: readonly SharingProcess[]): Promise<SharingProcess[]> {
  const runsMember = await Promise.all(processes.map((one) => one.call('runsMember')))
  return processes.filter((_, i) => runsMember[i])
}

/** Waits until exactly one of the processes runs a member. */
export function hostAmong(processes: readonly SharingProcess[]): Promise<SharingProcess> {
  return eventually('exactly one host process', async () => {
    const hosts = await hostsAmong(processes)
    return hosts.length === 1 && hosts[0]
  })
}

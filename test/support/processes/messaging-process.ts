/** A process that runs messaging-program.ts, for the tests and benchmarks of links. */
import { type ChildProcess, fork } from 'node:child_process'
import type { ClusterOptions } from 'folkmoot'
import { Calls, kill, killAtExit } from './child-process.ts'
import { DEFAULT_LIBRARY } from './member-host.ts'
import type { MessagingFunctions } from './messaging-program.ts'
import { inNamespace } from './namespaces.ts'

/** The tags of the members that receive `flood()`. */
export const FLOODED = { flooded: 'yes' }

export class MessagingProcess {
  readonly call: Calls<MessagingFunctions>['call']
  readonly #child: ChildProcess
  readonly #calls: Calls<MessagingFunctions>

  /** `library` is the specifier of the build of Folkmoot to run, and `namespace` a network namespace. */
  constructor(library: string = DEFAULT_LIBRARY, namespace = '') {
    const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath, '--expose-gc']
    this.#child = fork(new URL('./messaging-program.js', import.meta.url), [library], {
      execPath,
      execArgv,
      serialization: 'advanced',
      stdio: ['pipe', 'inherit', 'inherit', 'ipc'],
    })
    killAtExit(this.#child)
    this.#calls = new Calls(this.#child, 'a messaging member')
    this.call = (name, ...args) => this.#calls.call(name, ...args)
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** Starts the member, and returns its address as `ip:port`. */
  async start(options: ClusterOptions, ...seeds: string[]): Promise<string> {
    await this.#calls.ready
    return this.call('start', options, seeds)
  }

  /** Blocks its main thread. Returns the function that unblocks it. */
  async block(thenPublishes?: string): Promise<() => void> {
    await this.call('block', thenPublishes)
    return () => void this.#child.stdin?.write('x')
  }

  kill(): Promise<void> {
    return kill(this.#child)
  }
}

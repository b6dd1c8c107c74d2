/** Starts the one program that runs members for tests and benchmarks, and calls its functions. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { HUNG_THREADS } from './busy-thread.ts'
import { Calls, isRunning, kill, killAtExit } from './child-process.ts'
import type { MemberFunctions, News } from './member-program.ts'
import { inNamespace } from './namespaces.ts'

const PROGRAM = new URL('./member-program.js', import.meta.url)
/** The bundle that users get, seen from dist/. */
export const BUNDLE = new URL('../../../../lib/index.js', import.meta.url).href
/** CI runs the bundle, which also starts faster. Elsewhere the bundle may be stale. */
export const DEFAULT_LIBRARY = process.env.CI === 'true' ? BUNDLE : 'folkmoot'

/** A process that can hold several members. */
export class MemberHost {
  readonly #child: ChildProcess
  readonly #calls: Calls<MemberFunctions>
  /** Calls a function of the program. */
  readonly call: Calls<MemberFunctions>['call']

  private constructor(child: ChildProcess, onNews: (news: News) => void) {
    this.#child = child
    this.#calls = new Calls(child, 'a host of members')
    this.call = (name, ...args) => this.#calls.call(name, ...args)
    child.on('message', (message: News | { id: number }) => {
      if ('events' in message) onNews(message)
    })
  }

  /**
   * `namespace` is the network namespace, or empty for that of this process. `flags` are for Node.
   * `library` is the specifier of the build of Folkmoot to run.
   */
  static async start(
    onNews: (news: News) => void,
    namespace = '',
    flags: readonly string[] = [],
    library = DEFAULT_LIBRARY,
  ): Promise<MemberHost> {
    const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath, ...flags]
    const child = fork(PROGRAM, [library], {
      execPath,
      execArgv,
      serialization: 'advanced',
      stdio: ['pipe', 'pipe', 'inherit', 'ipc'],
    })
    killAtExit(child)
    // A full pipe would stop `console.log` in the child.
    child.stdout?.resume()
    const host = new MemberHost(child, onNews)
    await host.#calls.ready
    return host
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  get output(): Readable {
    const { stdout } = this.#child
    if (stdout === null) throw new Error('the process has no standard output')
    return stdout
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal)
  }

  kill(): Promise<void> {
    return kill(this.#child)
  }

  /** Blocks the main thread and the threads of libuv. Returns the function that frees them. */
  hang(): () => Promise<void> {
    const hung = this.call('hang')
    // A test that fails kills the process without freeing it.
    hung.catch(() => undefined)
    return () => {
      this.#child.stdin?.write(Buffer.alloc(HUNG_THREADS))
      return hung
    }
  }

  /** Lets the process end by itself, and waits for that. */
  async end(): Promise<void> {
    if (!isRunning(this.#child)) return
    const ended = once(this.#child, 'exit')
    this.#child.disconnect()
    await ended
  }
}

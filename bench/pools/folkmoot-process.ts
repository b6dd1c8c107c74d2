/** A Folkmoot member in its own process (`folkmoot-program.ts`), which gets orders over IPC. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import type { ClusterOptions } from 'folkmoot'
import { killAtExit } from '../../harness/processes/child-process.ts'
import type { EmbeddedMember } from './measured-member.ts'

export type MemberOrder =
  | { type: 'start'; options: ClusterOptions }
  | { type: 'join'; address: string }
  | { type: 'members' }
  | { type: 'heard' }
  /** Prints all events from now on, as `ProcessPool` reads them. */
  | { type: 'print-events' }
  | { type: 'event'; name: string }
  | { type: 'tags'; version: string }
  | { type: 'query'; name: string }
  | { type: 'send'; events: number }

export class FolkmootProcess implements EmbeddedMember {
  readonly kind = 'Folkmoot'
  readonly name: string
  readonly ip: string
  readonly #child: ChildProcess
  #port = 0

  private constructor(name: string, ip: string, child: ChildProcess) {
    this.name = name
    this.ip = ip
    this.#child = child
  }

  /** `library`: another version of the package than this one. */
  static async start(
    name: string,
    options: Partial<ClusterOptions> = {},
    library?: URL,
  ): Promise<FolkmootProcess> {
    const child = fork(new URL('./folkmoot-program.js', import.meta.url), {
      env: { ...process.env, FOLKMOOT_LIBRARY: library?.href },
      serialization: 'advanced',
      stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    })
    killAtExit(child)
    const all = { nodeName: name, bind: '127.0.0.1:0', ...options }
    const member = new FolkmootProcess(name, all.bind.split(':')[0], child)
    member.#port = await member.#ask({ type: 'start', options: all })
    return member
  }

  get port(): number {
    return this.#port
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  async join(address: string): Promise<void> {
    await this.#ask({ type: 'join', address })
  }

  members(): Promise<number> {
    return this.#ask({ type: 'members' })
  }

  received(): Promise<number> {
    return this.#ask({ type: 'heard' })
  }

  /** Its standard output, with its events after `printEvents()`. */
  get output(): Readable {
    const { stdout } = this.#child
    if (stdout === null) throw new Error(`${this.name} has no standard output`)
    return stdout
  }

  async printEvents(): Promise<void> {
    await this.#ask({ type: 'print-events' })
  }

  async userEvent(name: string): Promise<void> {
    await this.#ask({ type: 'event', name })
  }

  async setTags(version: string): Promise<void> {
    await this.#ask({ type: 'tags', version })
  }

  /** Asks all members. Resolves with the milliseconds until the last answer. */
  query(name: string): Promise<number> {
    return this.#ask({ type: 'query', name })
  }

  async send(events: number): Promise<void> {
    await this.#ask({ type: 'send', events })
  }

  async stop(): Promise<void> {
    const gone = once(this.#child, 'exit')
    this.#child.disconnect()
    await gone
  }

  /** Kills the process, as a crash would end it. */
  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const gone = once(this.#child, 'exit')
    this.#child.kill('SIGKILL')
    await gone
  }

  async #ask(order: MemberOrder): Promise<number> {
    this.#child.send(order)
    const [answer]: (number | string)[] = await once(this.#child, 'message')
    if (typeof answer === 'string') throw new Error(answer)
    return answer
  }
}

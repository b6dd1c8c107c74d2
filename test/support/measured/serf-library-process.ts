/**
 * Serf's Go library in its own process. It needs Debian's packages `golang-go` and
 * `golang-github-hashicorp-serf-dev`.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface, type Interface } from 'node:readline'
import type { Readable } from 'node:stream'
import { promisify } from 'node:util'
import { killAtExit } from '../processes/child-process.ts'
import { works } from '../processes/namespaces.ts'
import { serfVersion } from '../report/machine.ts'
import type { EmbeddedMember, MeasuredMember } from './measured-member.ts'
import { SerfAgentProcess } from './serf-agent-process.ts'

const GO_PATH = '/usr/share/gocode'
const SOURCES = join(import.meta.dirname, '..', '..', '..', '..', 'test', 'support', 'go')

export const hasSerfLibrary =
  existsSync(join(GO_PATH, 'src', 'github.com', 'hashicorp', 'serf')) && works('go', 'version')

const programs = new Map<string, Promise<string>>()
let started = 0

/** Builds a file of `test/support/go/` once. Resolves with the path of the program. */
export function goProgram(source: string): Promise<string> {
  const path = join(import.meta.dirname, 'go', source.replace('.go', ''))
  const env = { ...process.env, GO111MODULE: 'off', GOPATH: GO_PATH }
  const built =
    programs.get(source) ??
    promisify(execFile)('go', ['build', '-o', path, join(SOURCES, source)], { env }).then(() => path)
  programs.set(source, built)
  return built
}

/**
 * The member to compare Folkmoot with: Serf's library, or its agent if there is no Go;
 * undefined without both.
 */
export async function startSerf(name: string): Promise<MeasuredMember | undefined> {
  if (hasSerfLibrary) return SerfLibraryProcess.start(name)
  return serfVersion() === undefined ? undefined : SerfAgentProcess.start(name)
}

function freshIp(): string {
  started += 1
  return `127.78.${(process.pid % 250) + 1}.${started}`
}

export class SerfLibraryProcess implements EmbeddedMember {
  readonly kind = 'Serf library'
  readonly port = 7946
  readonly name: string
  readonly ip: string
  readonly #child: ChildProcess
  readonly #answers: Interface

  private constructor(name: string, ip: string, child: ChildProcess, answers: Interface) {
    this.name = name
    this.ip = ip
    this.#child = child
    this.#answers = answers
  }

  /** `prints`: whether its events come as `output`. `key` is an encryption key in base64. */
  static async start(
    name: string,
    ip = freshIp(),
    prints: 'silent' | 'prints its events' = 'silent',
    key = '',
  ): Promise<SerfLibraryProcess> {
    const program = await goProgram('main.go')
    const hasOutput = prints === 'prints its events'
    const env = { ...process.env, GOSSIP_KEY: key }
    const child = spawn(program, [name, ip, ...(hasOutput ? ['prints-its-events'] : [])], { env })
    if (!hasOutput) child.stderr.pipe(process.stderr)
    killAtExit(child)
    const member = new SerfLibraryProcess(name, ip, child, createInterface({ input: child.stdout }))
    await member.#answer()
    return member
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  async join(address: string): Promise<void> {
    await this.#ask(`join ${address}`)
  }

  members(): Promise<number> {
    return this.#ask('members')
  }

  received(): Promise<number> {
    return this.#ask('heard')
  }

  async send(events: number): Promise<void> {
    await this.#ask(`send ${events}`)
  }

  /** Its events, if it was started to print them. */
  get output(): Readable {
    const { stderr } = this.#child
    if (stderr === null) throw new Error(`${this.name} has no output`)
    return stderr
  }

  async userEvent(name: string): Promise<void> {
    await this.#ask(`event ${name}`)
  }

  async setTags(version: string): Promise<void> {
    await this.#ask(`tags ${version}`)
  }

  /** Asks all members. Resolves with the milliseconds until the last answer. */
  async query(name: string): Promise<number> {
    return (await this.#ask(`query ${name}`)) / 1_000 || Number.POSITIVE_INFINITY
  }

  kill(): Promise<void> {
    return this.stop()
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const gone = once(this.#child, 'exit')
    this.#child.kill('SIGKILL')
    await gone
  }

  #ask(order: string): Promise<number> {
    this.#child.stdin?.write(`${order}\n`)
    return this.#answer()
  }

  async #answer(): Promise<number> {
    const [line]: string[] = await once(this.#answers, 'line')
    if (!/^\d+$/.test(line)) throw new Error(`${this.name}: ${line}`)
    return Number(line)
  }
}

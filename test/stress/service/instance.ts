/** One process of the service as its judge sees it: HTTP routes, controls, signals and output. */
import { type ChildProcess, fork } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { Pool } from 'undici'
import { eventually } from '../../support/eventually.ts'
import { Calls, freeze, isRunning, kill, killAtExit } from '../../support/processes/child-process.ts'
import { inNamespace, type Machine } from '../../support/processes/namespaces.ts'
import type { Controls, Reporting } from './application.ts'
import { FORGED_LINE, TENANT_HEADER } from './contract.ts'
import type { Tally } from './tally.ts'

const PROGRAM = new URL('./application.js', import.meta.url)
const MAX_LINE_CHARACTERS = 4_096
const ESTABLISHED = '01'
const STACK_FRAME = /^ {4}at /

export interface InstanceOptions {
  /** The specifier of the build of Folkmoot to run. */
  library: string
  name: string
  machine: Machine
  reporting: Reporting
  tally: Tally
}

export class Instance {
  readonly name: string
  readonly reporting: Reporting
  readonly call: Calls<Controls>['call']
  /** Lines on standard output and standard error, without the stack frames that follow a warning. */
  logLines = 0
  /** Where its member listens. */
  address = ''
  readonly machine: Machine
  readonly #options: InstanceOptions
  #child: ChildProcess
  #calls: Calls<Controls>
  #http: Pool | undefined

  constructor(options: InstanceOptions) {
    this.name = options.name
    this.reporting = options.reporting
    this.machine = options.machine
    this.#options = options
    this.#child = this.#fork(0)
    this.#calls = new Calls(this.#child, this.name)
    this.call = (control, ...args) => this.#calls.call(control, ...args)
  }

  get #port(): number {
    return Number(this.address.split(':')[1])
  }

  #fork(port: number): ChildProcess {
    const { library, name, machine, reporting, tally } = this.#options
    const [execPath, ...execArgv] = [...inNamespace(machine.namespace), process.execPath]
    const child = fork(PROGRAM, [library, name, machine.ip, reporting, String(port)], {
      execPath,
      execArgv,
      serialization: 'advanced',
      stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
    })
    killAtExit(child)
    for (const input of [child.stdout, child.stderr]) {
      if (input === null) continue
      createInterface({ input }).on('line', (line) => {
        if (!STACK_FRAME.test(line)) this.logLines += 1
        const isRaw = line.includes('\u001b') || line.startsWith(FORGED_LINE)
        const isLong = line.length > MAX_LINE_CHARACTERS
        tally.observe('logText', !isRaw && !isLong, () => `${name}, ${line.length} characters: ${line}`)
      })
    }
    return child
  }

  /** Kills the process, and starts another one on the same port. Resolves to its `processId`. */
  async restart(): Promise<number> {
    await this.#http?.close()
    await kill(this.#child)
    this.#child = this.#fork(this.#port)
    this.#calls = new Calls(this.#child, this.name)
    await this.start()
    return this.call('processId')
  }

  /** The local ports of the connections from its network namespace to the member of another process. */
  portsConnectedTo(other: Instance): number[] {
    const portOf = (address: string) => Number.parseInt(address.split(':')[1], 16)
    return readFileSync(`/proc/${this.#child.pid}/net/tcp`, 'utf8')
      .split('\n')
      .map((line) => line.trim().split(/ +/))
      .filter(([, , remote, state]) => state === ESTABLISHED && portOf(remote) === other.#port)
      .map(([, local]) => portOf(local))
  }

  async start(): Promise<void> {
    await this.#calls.ready
    const { url, address } = await this.call('start')
    this.address = address
    this.#http = new Pool(url)
  }

  async post<Result>(path: string, tenant: string, body: object): Promise<Result> {
    if (this.#http === undefined) throw new Error(`${this.name} has not started`)
    const headers = { 'content-type': 'application/json', [TENANT_HEADER]: tenant }
    const response = await this.#http.request({ method: 'POST', path, headers, body: JSON.stringify(body) })
    const text = await response.body.text()
    if (response.statusCode !== 200) throw new Error(`${path} of ${this.name}: ${text}`)
    return JSON.parse(text)
  }

  /** Blocks its event loop while `during` runs. Its member's threads go on. */
  async blocked(during: () => Promise<unknown>): Promise<void> {
    await this.call('block')
    await during().finally(() => this.#child.stdin?.write('x'))
  }

  /** Stops the whole process while `during` runs. */
  async paused(during: () => Promise<unknown>): Promise<void> {
    await freeze(this.#child)
    await during().finally(() => this.#child.kill('SIGCONT'))
  }

  /** Resolves to the exit code. */
  async stop(): Promise<number | null> {
    await this.#http?.close()
    await this.call('stop')
    await eventually(`${this.name} exits after shutdown()`, () => !isRunning(this.#child))
    return this.#child.exitCode
  }
}

/** Node.js for Windows under Wine, in a network namespace without a route to other hosts. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run, windowsNode } from '../../package/installations.ts'
import { eventually } from '../../support/eventually.ts'
import { isRunning, killAtExit } from '../../support/processes/child-process.ts'
import { inNamespace, NetworkNamespace, type Scope } from '../../support/processes/namespaces.ts'

const OUTPUT_TIMEOUT_MS = 120_000

export class WindowsProcess {
  readonly #child: ChildProcess
  readonly #outputFile: string
  readonly #exited: Promise<unknown[]>

  constructor(child: ChildProcess, outputFile: string) {
    killAtExit(child)
    this.#child = child
    this.#outputFile = outputFile
    this.#exited = once(child, 'exit')
  }

  get output(): string {
    return readFileSync(this.#outputFile, 'utf8')
  }

  async prints(pattern: RegExp): Promise<void> {
    const isOver = () => pattern.test(this.output) || !isRunning(this.#child)
    await eventually(() => `${pattern} in:\n${this.output}`, isOver, { within: OUTPUT_TIMEOUT_MS })
    assert.match(this.output, pattern)
  }

  /** Waits for an exit with status 0, and returns the output. */
  async succeeds(): Promise<string> {
    const [status] = await this.#exited
    assert.equal(status, 0, this.output.slice(-10_000))
    return this.output
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }
}

export class Wine {
  readonly #directory: string
  readonly #command: string[]
  readonly #env: Record<string, string>
  #started = 0

  private constructor(t: Scope, directory: string) {
    this.#directory = directory
    this.#command = inNamespace(new NetworkNamespace(t).namespace)
    this.#env = {
      PATH: process.env.PATH ?? '',
      LANG: 'C.UTF-8',
      WINEPREFIX: join(directory, 'prefix'),
      WINEDEBUG: '-all',
      // Otherwise Wine offers to download Mono and Gecko.
      WINEDLLOVERRIDES: 'mscoree=;mshtml=',
    }
  }

  /** Installs Windows 10 and Node.js into `directory`. Call `stop()` before it is removed. */
  static async start(t: Scope, directory: string): Promise<Wine> {
    const wine = new Wine(t, directory)
    await wine.spawn(directory, 'wineboot', '--init').succeeds()
    await wine.spawn(directory, 'winecfg', '-v', 'win10').succeeds()
    const system = join(wine.#env.WINEPREFIX, 'drive_c', 'windows', 'system32')
    symlinkSync(await windowsNode('22'), join(system, 'node.exe'))
    // The bundler takes random bytes from a library that Wine 8 lacks. This one forwards the call.
    const exports = join(directory, 'bcryptprimitives.def')
    writeFileSync(exports, 'EXPORTS\nProcessPrng = advapi32.SystemFunction036\n')
    await run('ld', [
      '-m',
      'i386pep',
      '--shared',
      '-e',
      '0',
      exports,
      '-o',
      join(system, 'bcryptprimitives.dll'),
    ])
    return wine
  }

  spawn(cwd: string, ...command: string[]): WindowsProcess {
    // Node.js cannot write to a Unix pipe there.
    this.#started += 1
    const outputFile = join(this.#directory, `output-${this.#started}`)
    const output = openSync(outputFile, 'a')
    const [program, ...args] = [...this.#command, 'wine', ...command]
    const child = spawn(program, args, { cwd, env: this.#env, stdio: ['ignore', output, output] })
    closeSync(output)
    return new WindowsProcess(child, outputFile)
  }

  /** Kills all processes of this installation. */
  async stop(): Promise<void> {
    // It fails if none runs.
    await run('wineserver', ['--kill'], { env: this.#env }).catch(() => undefined)
  }
}

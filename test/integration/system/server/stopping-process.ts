/** A service in a child process, which a test stops with SIGTERM. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { eventually } from '../../../support/eventually.ts'
import { kill, killAtExit } from '../../../support/processes/child-process.ts'

/** A framework takes long to load on a busy machine. */
const PRINT_WAIT = { within: 120_000, every: 20 }

export class StoppingProcess {
  readonly child: ChildProcess
  readonly #closed: Promise<unknown>
  stdout = ''
  stderr = ''

  constructor(t: TestContext, program: URL, args: readonly string[], node = process.execPath) {
    this.child = spawn(node, [fileURLToPath(program), ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#closed = once(this.child, 'close')
    killAtExit(this.child)
    t.after(() => kill(this.child))
    this.child.stdout?.setEncoding('utf8').on('data', (text) => (this.stdout += text))
    this.child.stderr?.setEncoding('utf8').on('data', (text) => (this.stderr += text))
  }

  /** Resolves with the first group of the pattern. */
  async printed(pattern: RegExp): Promise<string> {
    const what = () => `${pattern} in ${this.stdout}${this.stderr}`
    return (await eventually(what, () => pattern.exec(this.stdout) ?? false, PRINT_WAIT))[1]
  }

  async port(): Promise<number> {
    return Number(await this.printed(/^port (\d+)\n/m))
  }

  /** Resolves with the exit code, or with the signal that has ended the process. */
  async exited(): Promise<number | string | null> {
    await eventually(
      () => `the exit after ${this.stdout}${this.stderr}`,
      () => this.child.exitCode !== null || this.child.signalCode !== null,
      { every: 20 },
    )
    await this.#closed
    return this.child.exitCode ?? this.child.signalCode
  }

  /** A drain that has reached its deadline warns, so an empty stderr shows that nothing has held it. */
  async assertCleanExit(): Promise<void> {
    const status = await this.exited()
    assert.doesNotMatch(this.stderr, /FolkmootWarning|Error/)
    assert.equal(status, 0)
  }
}

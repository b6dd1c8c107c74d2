/** Real processes that run recording-program.ts, and their common history. */
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { type Entry, History } from '../../simulator/links/history.ts'
import { SAFETY, violations } from '../../simulator/links/rules.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { DEFAULT_LIBRARY } from '../../support/processes/member-host.ts'
import type { RecordingFunctions } from './recording-program.ts'

export class Recording {
  readonly running = new Map<string, { calls: Calls<RecordingFunctions>; child: ChildProcess }>()
  readonly #t: TestContext
  readonly #file: string

  constructor(t: TestContext) {
    this.#t = t
    this.#file = join(folderOf(t), 'history.jsonl')
  }

  /** Returns the address of the member. */
  async start(id: string, options: ClusterOptions, library = DEFAULT_LIBRARY): Promise<string> {
    const program = new URL('./recording-program.js', import.meta.url)
    const child = fork(program, [library, this.#file], { serialization: 'advanced' })
    killAtExit(child)
    this.#t.after(() => kill(child))
    const calls = new Calls<RecordingFunctions>(child, id)
    this.running.set(id, { calls, child })
    await calls.ready
    return calls.call('start', id, options)
  }

  callsOf(id: string): Calls<RecordingFunctions> {
    return this.running.get(id)?.calls ?? assert.fail(`${id} does not run`)
  }

  async kill(id: string): Promise<void> {
    await kill(this.running.get(id)?.child ?? assert.fail(`${id} does not run`))
    this.running.delete(id)
    const entry: Entry = { type: 'end', isClean: true, process: id, at: Date.now() }
    appendFileSync(this.#file, `${JSON.stringify(entry)}\n`)
  }

  /** Waits until each process has handled a new message of each process, and a new request. */
  async allExchange(): Promise<void> {
    const first = this.#lines().length
    const ids = [...this.running.keys()]
    const haveExchanged = () => {
      const history = this.history(first)
      return ids.every((receiver) => {
        const sent = history.by('handle', receiver).flatMap(({ id }) => history.sent(id) ?? [])
        const hasMessageOf = (sender: string) =>
          sent.some(({ type, process }) => type === 'publish' && process === sender)
        return ids.every(hasMessageOf) && sent.some(({ type }) => type === 'request')
      })
    }
    await eventually(`${ids} exchange messages`, haveExchanged, { every: 300 })
  }

  /** Stops the traffic, and checks the rules that hold at any speed. */
  async assertSafety(): Promise<void> {
    for (const { calls } of this.running.values()) await calls.call('stopTraffic')
    // Messages that are still in flight look like lost ones.
    const found = () => violations(this.history(), SAFETY)
    await eventually(
      () => JSON.stringify(found()),
      () => found().length === 0,
      { every: 1_000 },
    )
  }

  history(first = 0): History {
    return new History(
      this.#lines()
        .slice(first)
        .map((line) => JSON.parse(line)),
    )
  }

  /** The last line may be incomplete. */
  #lines(): string[] {
    return readFileSync(this.#file, 'utf8').split('\n').slice(0, -1)
  }
}

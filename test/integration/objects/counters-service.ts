/** Starts and calls the processes of `counters-program.ts`. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { inNamespace, type Machine } from '../../support/processes/namespaces.ts'
import type { CounterFunctions, KindName, Outcome, Setup } from './counters-program.ts'

const PROGRAM = fileURLToPath(new URL('./counters-program.js', import.meta.url))
export const KEYS = Array.from({ length: 40 }, (_, i) => `방 ${i}`)

export interface Instance {
  readonly child: ChildProcess
  readonly calls: Calls<CounterFunctions>
}

interface StartOptions extends Partial<Omit<Setup, 'folder'>> {
  readonly machine?: Machine
}

export class CounterService {
  readonly #t: TestContext
  readonly #folder: string
  readonly #options: ClusterOptions
  /** The address of the first process. */
  #seed: string | undefined

  constructor(t: TestContext, options: ClusterOptions) {
    this.#t = t
    this.#folder = folderOf(t)
    this.#options = {
      threads: 'one',
      leavePropagateDelay: 100,
      encryptionKeys: [randomBytes(32)],
      ...options,
    }
  }

  async start(
    nodeName: string,
    { role = 'holder', release, options, machine }: StartOptions = {},
  ): Promise<Instance> {
    const [command, ...args] = [
      ...inNamespace(machine?.namespace),
      process.execPath,
      ...process.execArgv,
      PROGRAM,
    ]
    const child = spawn(command, args, {
      serialization: 'advanced',
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    killAtExit(child)
    this.#t.after(() => kill(child))
    const calls = new Calls<CounterFunctions>(child, nodeName)
    await calls.ready
    const own = { nodeName, bind: `${machine?.ip ?? '127.0.0.1'}:0`, seeds: this.#seed ? [this.#seed] : [] }
    const setup = { options: { ...this.#options, ...own, ...options }, role, folder: this.#folder, release }
    const address = await calls.call('start', setup)
    this.#seed ??= address
    return { child, calls }
  }
}

/** Calls each key, and asserts that all respond with this count. */
export async function expectCount(
  caller: Instance,
  kind: KindName,
  count: number,
  keys = KEYS,
): Promise<Outcome[]> {
  const outcomes = await caller.calls.call('call', kind, keys)
  assert.deepEqual(new Set(outcomes.map((outcome) => outcome.count)), new Set([count]))
  return outcomes
}

/** Waits until each of these processes lists so many holders of both kinds. */
export async function untilListed(instances: readonly Instance[], holders: number): Promise<void> {
  for (const { calls } of instances)
    await eventually(`${holders} holders are listed`, async () => {
      return `${await calls.call('metric', 'holders')}` === `${holders},${holders}`
    })
}

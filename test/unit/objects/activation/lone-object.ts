/** One object without a holder, and with a storage whose writes the test confirms. */
import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Activation } from '../../../../src/objects/activation/activation.ts'
import type { CallType } from '../../../../src/objects/activation/calls.ts'
import { EARLIEST } from '../../../../src/objects/directory/history.ts'
import { type Closed, TOMBSTONE } from '../../../../src/objects/directory/slot.ts'
import { Reports } from '../../../../src/objects/reports.ts'
import { type GivenOptions, settingsOf } from '../../../../src/objects/settings.ts'
import type { Row } from '../../../../src/objects/storage/row.ts'
import type { EncodedState } from '../../../../src/objects/storage-types.ts'
import { onAbort } from '../../../../src/util/abort-signals.ts'

const KEY = '방'
const unused = () => assert.fail('the fixture replaces the batches')

/** For the option `storage`. */
export const STORAGE = { read: unused, write: unused, due: unused }

interface CallOptions {
  readonly type?: CallType
  readonly signal?: AbortSignal
}

export class LoneObject<Value = { count: number }> {
  readonly activation: Activation
  readonly warnings: string[] = []
  /** How often watches and the alarm were told of a change. */
  changes = 0
  /** The row in the storage. */
  stored: { state: EncodedState | undefined; version: string; alarm?: number | undefined } | undefined
  readonly host
  readonly #committed: Row[] = []

  constructor(options: GivenOptions = { initial: { count: 0 } }, origin: Closed = TOMBSTONE) {
    const settings = settingsOf({ methods: {}, ...options }) ?? assert.fail()
    const objectHooks = { clock: { now: () => 0 }, emitFailure: () => true }
    const reports = new Reports(Object({ objectHooks }), 'kind', 'topic')
    reports.warn = (problem) => void this.warnings.push(problem)
    const batches = { load: async () => this.stored, commit: (row: Row) => this.#committed.push(row) }
    this.host = {
      settings,
      reports,
      policy: { tick: 0 },
      batches: settings.isStored ? Object(batches) : undefined,
      concurrency: settings.concurrency,
      waitingCalls: 0,
      inContext: <Args extends unknown[], Result>(run: (...args: Args) => Result, ...args: Args) =>
        run(...args),
      lastTime: () => 0,
      nextTurn,
      admit: () => 'by the successor',
      awaitsAlarmRetry: () => false,
      onChanged: () => void this.changes++,
      onTransition() {},
      onWork({ isServing, wish, calls }: Activation) {
        if (isServing && wish === undefined) queueMicrotask(() => calls.serve())
      },
    }
    const history = { calls: 0, openedAt: EARLIEST, usedAt: EARLIEST, savedAt: EARLIEST }
    this.activation = new Activation(this.host, Object({ key: KEY, history }), origin)
  }

  async open(): Promise<this> {
    await this.activation.open()
    await nextTurn()
    return this
  }

  /** What the key has after the object has ended. */
  get content(): Closed {
    const { state } = this.activation
    return state.name === 'ended' ? state.content : assert.fail(`the object is ${state.name}`)
  }

  async call(
    run: (value: Value) => unknown,
    { type = 'single', signal = new AbortController().signal }: CallOptions = {},
  ): Promise<unknown> {
    return this.activation.calls.add({
      key: KEY,
      type,
      caller: '1 a',
      signal,
      onAborted: (listener) => onAbort(signal, listener),
      run: ({ changes }) => run(Object(changes.value)),
    })
  }

  /** The storage writes the row that waits, or refuses it with `error`. */
  async write(error?: Error): Promise<void> {
    await nextTurn()
    const row = this.#committed.shift() ?? assert.fail('no write waits')
    const change = row.begin()
    if (error !== undefined) row.onFailed(error)
    else {
      if (change !== undefined)
        this.stored = change.state === undefined ? undefined : { ...change, version: 'next' }
      row.onConfirmed(this.stored?.version)
    }
    await nextTurn()
  }
}

/** Whether a promise is still pending after a few turns of the event loop. */
export async function isPending(promise: Promise<unknown>): Promise<boolean> {
  const settled = () => false
  for (let turn = 0; turn < 3; turn++) await nextTurn()
  return Promise.race([promise.then(settled, settled), nextTurn(true)])
}

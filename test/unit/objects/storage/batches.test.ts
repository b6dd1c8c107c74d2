/** What follows from each response of a storage, and from its loss. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { StoreUnavailable } from '../../../../src/errors/stores.ts'
import { StorageBatches } from '../../../../src/objects/storage/batches.ts'
import { Row } from '../../../../src/objects/storage/row.ts'
import type { ObjectStorage, StateChange } from '../../../../src/objects/storage-types.ts'

const STALE = 'ERR_OBJECT_STALE'
const UNCONFIRMED = 'ERR_OBJECT_UNCONFIRMED'
const lost = () => new StoreUnavailable('it', [{ url: 'here', error: 'no response' }])
const notRun = () => Object.assign(lost(), { mayHaveRun: false })

interface Request {
  /** Such as `write a b`. */
  readonly text: string
  readonly version?: string
  readonly changes?: readonly StateChange[]
  resolve(results: never[]): void
  reject(error: Error): void
}

/** Batches on a storage whose responses the test gives. */
class Script {
  readonly counts: Record<string, number> = {}
  readonly warnings: string[] = []
  readonly pauses: number[] = []
  readonly outcomes: Record<string, unknown> = {}
  readonly requests: Request[] = []
  isShutDown = false
  readonly #storage: ObjectStorage = {
    read: (_, keys, withStates) => this.#ask({ text: [withStates ? 'load' : 'check', ...keys].join(' ') }),
    write: (_, changes, version) =>
      this.#ask({ text: ['write', ...changes.map(({ key }) => key)].join(' '), changes, version }),
    due: () => assert.fail(),
  }
  readonly batches = new StorageBatches({
    kind: 'kind',
    storage: this.#storage,
    reports: {
      count: (name) => this.#count(name),
      countFailure: () => this.#count('failures'),
      warn: (_problem, _subject, text) => this.warnings.push(text),
    },
    defer: queueMicrotask,
    sleep: async (milliseconds) => {
      this.pauses.push(milliseconds)
      if (this.isShutDown) throw new Error('shut down')
    },
  })

  /** Makes it a storage in which a visible row may not be durable. */
  withStandby(): this {
    this.#storage.confirm = (_, keys, version) => this.#ask({ text: ['confirm', ...keys].join(' '), version })
    return this
  }

  /** A response waits for this row. Without `change`, it has only read. */
  confirm(key: string, version: string | undefined, change?: { state: string | undefined }): Row {
    const row = new Row(key, version, { enqueue: (one) => this.batches.commit(one), onFailed() {} })
    if (change !== undefined) row.change(change.state, undefined)
    row.confirm().then(
      () => (this.outcomes[key] = 'confirmed'),
      ({ code }) => (this.outcomes[key] = code),
    )
    return row
  }

  write(key: string, version: string | undefined): Row {
    return this.confirm(key, version, { state: '1' })
  }

  load(key: string): void {
    this.batches.load(key).then(
      (row) => (this.outcomes[key] = row),
      ({ message }) => (this.outcomes[key] = message),
    )
  }

  /** Asserts the next request, and responds to it, or rejects it with an error. */
  async respond(text: string, response: unknown[] | Error): Promise<Request> {
    await nextTurn()
    const request = this.requests.shift() ?? assert.fail(`there is no request ${text}`)
    assert.equal(request.text, text)
    if (response instanceof Error) request.reject(response)
    else Reflect.apply(request.resolve, undefined, [response])
    await nextTurn()
    return request
  }

  assertEnded(outcomes: object): void {
    assert.deepEqual(this.outcomes, outcomes)
    assert.deepEqual(this.requests, [])
    assert.equal(this.batches.outage, undefined)
    assert.equal(this.batches.waiting, 0)
  }

  #ask(request: Omit<Request, 'resolve' | 'reject'>): Promise<never[]> {
    return new Promise((resolve, reject) => this.requests.push({ ...request, resolve, reject }))
  }

  #count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1
  }
}

test('settles each write of a batch by its own result', async () => {
  const script = new Script()
  const rows = [script.write('a', 'v1'), script.confirm('방', 'v1', { state: undefined })]
  for (const key of ['c', 'd']) script.write(key, 'v1')
  assert.equal(script.batches.waiting, 4)
  const { version } = await script.respond('write a 방 c d', [true, true, false, new Error('too long')])
  script.assertEnded({ a: 'confirmed', 방: 'confirmed', c: STALE, d: UNCONFIRMED })
  assert.deepEqual([rows[0].version, rows[1].version], [version, undefined])
  assert.deepEqual(script.counts, { writes: 2, conflicts: 1, failures: 1 })
  assert.equal(script.batches.failedWrites, 1)

  script.write('e', 'v1')
  assert.notEqual((await script.respond('write e', [true])).version, version)
  assert.equal(script.batches.failedWrites, 0)
})

test('confirms a read only if the row has its version, or is still absent', async () => {
  const script = new Script()
  const versions = { a: 'v1', b: 'v1', c: 'v1', d: undefined, e: undefined, f: 'v1' }
  for (const [key, version] of Object.entries(versions)) script.confirm(key, version)
  const [v1, v2] = [{ version: 'v1' }, { version: 'v2' }]
  await script.respond('check a b c d e f', [v1, v2, undefined, undefined, v1, new Error('denied')])
  script.assertEnded({ a: 'confirmed', b: STALE, c: STALE, d: 'confirmed', e: STALE, f: UNCONFIRMED })
  assert.deepEqual(script.counts, { conflicts: 3, failures: 1 })
})

test('repeats a write that has not run, also an insert, with growing pauses and one warning', async () => {
  const script = new Script()
  script.write('a', undefined)
  script.write('b', 'v1')
  const first = await script.respond('write a b', notRun())
  for (let i = 0; i < 9; i++) await script.respond('write a b', notRun())
  assert.match(String(script.batches.outage), /^the storage cannot be used: .*no response/)
  assert.equal(script.batches.failedWrites, 10)
  assert.deepEqual((await script.respond('write a b', [true, false])).changes, first.changes)
  script.assertEnded({ a: 'confirmed', b: STALE })
  assert.equal(script.warnings.length, 1)
  assert.ok(script.pauses[0] <= 5 && script.pauses[9] >= 100 && script.pauses[9] <= 200, `${script.pauses}`)
})

test('finds the outcome of a lost response in the rows, and never repeats an insert', async () => {
  const script = new Script()
  for (const key of ['applied', 'unchanged', 'overtaken', 'gone']) script.write(key, 'v1')
  for (const key of ['inserted', 'absent']) script.write(key, undefined)
  const keys = 'applied unchanged overtaken gone inserted absent'
  const { version } = await script.respond(`write ${keys}`, lost())
  await script.respond(`check ${keys}`, lost())
  const found = [{ version }, { version: 'v1' }, { version: 'v2' }, undefined, { version }, undefined]
  await script.respond(`check ${keys}`, found)
  assert.equal((await script.respond('write unchanged', [true])).version, version)
  script.assertEnded({
    ...{ applied: 'confirmed', unchanged: 'confirmed', inserted: 'confirmed' },
    ...{ overtaken: UNCONFIRMED, gone: UNCONFIRMED, absent: UNCONFIRMED },
  })
  assert.equal(script.counts.conflicts, undefined)
})

test('confirms a row that it finds after a lost response only if the storage calls it durable', async () => {
  const script = new Script().withStandby()
  for (const key of ['overtaken', 'changed', 'unchanged', '방']) script.write(key, 'v1')
  const { version } = await script.respond('write overtaken changed unchanged 방', lost())
  const found = [{ version: 'v2' }, { version }, { version: 'v1' }, { version }]
  await script.respond('check overtaken changed unchanged 방', found)
  assert.deepEqual(script.outcomes, { overtaken: UNCONFIRMED })
  assert.equal((await script.respond('confirm changed 방', [false, true])).version, version)
  await script.respond('write unchanged', lost())
  await script.respond('check unchanged', [{ version: 'v1' }])
  await script.respond('write unchanged', [true])
  script.assertEnded({
    overtaken: UNCONFIRMED,
    changed: UNCONFIRMED,
    unchanged: 'confirmed',
    방: 'confirmed',
  })
})

test('leaves the outcome of visible rows unknown if their confirmation fails, and writes on', async () => {
  const script = new Script().withStandby()
  for (const key of ['a', 'b', 'c']) script.write(key, 'v1')
  const { version } = await script.respond('write a b c', lost())
  await script.respond('check a b c', [{ version }, { version }, { version: 'v1' }])
  await script.respond('confirm a b', lost())
  await script.respond('write c', [true])
  script.assertEnded({ a: UNCONFIRMED, b: UNCONFIRMED, c: 'confirmed' })
  assert.equal(script.counts.writes, 1)
})

test('does not call a copy stale whose own abandoned write commits later', async () => {
  const script = new Script()
  script.write('a', 'v1')
  const { version } = await script.respond('write a', lost())
  await script.respond('check a', [{ version: 'v1' }])
  // The first attempt has the row locked.
  await script.respond('write a', [false])
  await script.respond('check a', [{ version: 'v1' }])
  await script.respond('write a', notRun())
  await script.respond('check a', [{ version }])
  script.assertEnded({ a: 'confirmed' })
})

test('leaves the outcome unknown if the row stays locked after a lost response', async () => {
  const script = new Script()
  script.write('a', 'v1')
  for (const response of [lost(), ...Array(8).fill([false])]) {
    await script.respond('write a', response)
    await script.respond('check a', [{ version: 'v1' }])
  }
  script.assertEnded({ a: UNCONFIRMED })
})

test('repeats the keys of a write that an outage has interrupted', async () => {
  const script = new Script()
  script.write('a', 'v1')
  script.write('b', undefined)
  await script.respond('write a b', [true, lost()])
  assert.notEqual(script.batches.outage, undefined)
  await script.respond('write b', [true])
  script.assertEnded({ a: 'confirmed', b: 'confirmed' })
})

test('repeats a check and a load that an outage has interrupted', async () => {
  const script = new Script()
  for (const key of ['a', 'b']) script.confirm(key, undefined)
  await script.respond('check a b', [undefined, lost()])
  await script.respond('check a b', [undefined, undefined])
  script.load('c')
  await script.respond('load c', [lost()])
  await script.respond('check c', [undefined])
  const down = 'down the storage cannot be used: it is unavailable: here (no response)'
  script.assertEnded({ a: 'confirmed', b: 'confirmed', c: down })
})

test('returns the calls of a failed load to their callers, and probes once until the storage is back', async () => {
  const script = new Script()
  script.load('a')
  await script.respond('load a', lost())
  script.load('b')
  await script.respond('check a', lost())
  await script.respond('load b', lost())
  assert.match(`${script.outcomes.a}\n${script.outcomes.b}`, /^down .*\ndown /)
  assert.notEqual(script.batches.outage, undefined)
  await script.respond('check a', [undefined])
  for (const key of ['a', 'b', 'c']) script.load(key)
  const row = { version: 'v1', state: '1' }
  await script.respond('load a b c', [row, undefined, new Error('NUL')])
  script.assertEnded({ a: row, b: undefined, c: 'the storage has refused to load or store the state: NUL' })
})

test('stops repeating at the shutdown', async () => {
  const script = new Script()
  script.write('a', 'v1')
  script.isShutDown = true
  await script.respond('write a', lost())
  assert.deepEqual(script.outcomes, { a: UNCONFIRMED })
  assert.deepEqual(script.requests, [])
})

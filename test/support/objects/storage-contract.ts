/** The tests that every `ObjectStorage` must pass, and shorthands for its calls. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { TestContext } from 'node:test'
import type { DueKey, EncodedState, ObjectStorage, StateChange } from 'folkmoot/objects'

export function change(
  key: string,
  expectedVersion: string | undefined,
  state: EncodedState | undefined,
  alarm?: number,
): StateChange {
  return { key, expectedVersion, state, alarm }
}

/** Makes changes that must all apply, and returns their version. */
export async function store(
  storage: ObjectStorage,
  kind: string,
  ...changes: StateChange[]
): Promise<string> {
  const version = randomUUID()
  assert.deepEqual(
    await storage.write(kind, changes, version),
    changes.map(() => true),
  )
  return version
}

/** The states of these keys, with bytes as plain `Uint8Array`s. Throws if a key is refused. */
export async function statesOf(
  storage: ObjectStorage,
  kind: string,
  ...keys: string[]
): Promise<(EncodedState | undefined)[]> {
  return (await storage.read(kind, keys, true)).map((row) => {
    if (row instanceof Error) throw row
    return typeof row?.state === 'object' ? new Uint8Array(row.state) : row?.state
  })
}

export async function dueKeys(
  storage: ObjectStorage,
  kinds: readonly string[],
  from = Number.NEGATIVE_INFINITY,
  until = Number.POSITIVE_INFINITY,
): Promise<DueKey[]> {
  const keys: DueKey[] = []
  for await (const page of storage.due(kinds, from, until)) keys.push(...page)
  return keys
}

const keysOf = (due: readonly DueKey[], wanted: string) =>
  due.filter(({ kind }) => kind === wanted).map(({ key }) => key)

const NOON = Date.UTC(2026, 0, 1, 12)

/** Each case has kinds of its own, so all can use one storage. */
const CASES: Record<string, (storage: ObjectStorage) => Promise<void>> = {
  async 'returns rows in the order of the keys, with their states only on request'(storage) {
    const version = await store(
      storage,
      'rows',
      change('a', undefined, '1', NOON),
      change('b', undefined, '2'),
    )
    assert.deepEqual(await storage.read('rows', ['b', 'missing', 'a'], true), [
      { version, state: '2', alarm: undefined },
      undefined,
      { version, state: '1', alarm: NOON },
    ])
    assert.deepEqual(await storage.read('rows', ['missing', 'a'], false), [undefined, { version }])
    assert.deepEqual(await storage.read('other rows', ['a'], true), [undefined])
    assert.deepEqual(await storage.read('rows', [], true), [])
    assert.deepEqual(await storage.write('rows', [], randomUUID()), [])
  },

  async 'returns each state as it was written'(storage) {
    const states = [
      '{"z":1,  "a":"수요일 😀 \\u0000 \\ud800 \\"\\\\"}',
      'null',
      '{"at":"2026-01-01T00:00:00.000Z"}\x1e{"values":{"at":["Date"]},"v":1}',
      JSON.stringify('x'.repeat(1_000_000)),
      new Uint8Array([0, 255, 30]),
      new Uint8Array(),
    ]
    let version: string | undefined
    // In turn, so that each state replaces every part of the one before.
    for (const state of [...states, ...states.toReversed()]) {
      version = await store(storage, 'states', change('key', version, state))
      assert.deepEqual(await statesOf(storage, 'states', 'key'), [state])
    }
  },

  async 'keeps similar keys and kinds apart'(storage) {
    const keys = ['', ' ', 'a', 'A', 'a ', 'NULL', '{"a",b}', "it's \\", '한', '한'.normalize('NFD'), '😀']
    await store(storage, '종류', ...keys.map((key, i) => change(key, undefined, String(i))))
    const version = await store(storage, '종류 ', change('a', undefined, '-1'))
    await store(storage, '종류 ', change('a', version, undefined))
    assert.deepEqual(await statesOf(storage, '종류', ...keys), [...keys.keys()].map(String))
  },

  async 'applies each change of a batch only if its row has the expected version'(storage) {
    const existing = ['update', 'delete', 'stale update', 'stale delete', 'taken', 'not absent']
    const old = await store(storage, 'versions', ...existing.map((key) => change(key, undefined, '0')))
    const [wrong, version] = [randomUUID(), randomUUID()]
    const cases: [StateChange, boolean, string | undefined][] = [
      [change('update', old, '1'), true, version],
      [change('stale update', wrong, '1'), false, old],
      [change('delete', old, undefined), true, undefined],
      [change('stale delete', wrong, undefined), false, old],
      [change('create', undefined, '1'), true, version],
      [change('taken', undefined, '1'), false, old],
      [change('gone', old, '1'), false, undefined],
      [change('gone too', old, undefined), false, undefined],
      [change('absent', undefined, undefined), true, undefined],
      [change('not absent', undefined, undefined), false, old],
    ]
    const changes = cases.map(([one]) => one)
    assert.deepEqual(
      await storage.write('versions', changes, version),
      cases.map(([, result]) => result),
    )
    assert.deepEqual(
      await storage.read(
        'versions',
        changes.map(({ key }) => key),
        true,
      ),
      cases.map(([, , has]) => has && { version: has, state: has === old ? '0' : '1', alarm: undefined }),
    )
  },

  async 'lets exactly one of several writers win each key'(storage) {
    const keys = Array.from({ length: 40 }, (_, i) => `key ${i}`)
    let expected: (string | undefined)[] = keys.map(() => undefined)
    for (let round = 0; round < 5; round++) {
      const changes = keys.map((key, i) => change(key, expected[i], String(round)))
      const versions = [randomUUID(), randomUUID(), randomUUID()]
      const results = await Promise.all([
        storage.write('race', changes, versions[0]),
        storage.write('race', changes.toReversed(), versions[1]).then((reversed) => reversed.toReversed()),
        storage.write('race', changes, versions[2]),
      ])
      const winners = keys.map((_, i) => versions.filter((_version, writer) => results[writer][i] === true))
      expected = winners.flat()
      assert.deepEqual(
        (await storage.read('race', keys, false)).map((row) => [Object(row).version]),
        winners,
      )
    }
  },

  async 'finds the alarms of several kinds between two times, the earliest first'(storage) {
    const at = (key: string, offset: number) => change(key, undefined, '0', NOON + offset)
    const rows = [at('late', 11), at('a', 10), at('b', 5), at('c', 0), at('early', -1)]
    const version = await store(storage, 'alarms', ...rows, change('none', undefined, '0'))
    await store(storage, '알람', at('둘', 7), at('하나', 3))
    await store(storage, 'other alarms', at('a', 5))
    const due = await dueKeys(storage, ['알람', 'no alarms', 'alarms'], NOON, NOON + 10)
    assert.deepEqual(
      [keysOf(due, 'alarms'), keysOf(due, '알람')],
      [
        ['c', 'b', 'a'],
        ['하나', '둘'],
      ],
    )
    assert.equal(due.length, 5)
    assert.deepEqual(await dueKeys(storage, []), [])

    const moved = change('late', version, '0', 0)
    await store(storage, 'alarms', change('a', version, '0'), change('b', version, undefined), moved)
    assert.deepEqual(keysOf(await dueKeys(storage, ['alarms']), 'alarms'), ['late', 'early', 'c'])
  },

  async 'returns the time of an alarm exactly'(storage) {
    const times = [
      0,
      -1,
      1,
      NOON + 1,
      NOON + 999,
      Date.UTC(2300, 0, 1) + 1,
      Date.UTC(9999, 0, 1) + 7,
      8.64e15,
    ]
    await store(storage, 'times', ...times.map((time) => change(String(time), undefined, '0', time)))
    const rows = await storage.read('times', times.map(String), true)
    assert.deepEqual(
      rows.map((row) => Object(row).alarm),
      times,
    )
    for (const time of times)
      assert.deepEqual(await dueKeys(storage, ['times'], time, time), [{ kind: 'times', key: String(time) }])
  },

  async 'yields a backlog in pages, with each key once'(storage) {
    const sizes = { backlog: 2_500, 'second backlog': 1_000, 'small backlog': 3 }
    const timeOf = (key: string) => NOON - (Number(key) % 3)
    for (const [kind, length] of Object.entries(sizes)) {
      const keys = Array.from({ length }, (_, i) => String(i))
      await store(storage, kind, ...keys.map((key) => change(key, undefined, '0', timeOf(key))))
    }
    const pages: (readonly DueKey[])[] = []
    for await (const page of storage.due(Object.keys(sizes), 0, NOON)) pages.push(page)
    assert.ok(pages.every(({ length }) => length > 0 && length <= 1_000))
    for (const [kind, size] of Object.entries(sizes)) {
      const keys = keysOf(pages.flat(), kind)
      assert.deepEqual([keys.length, new Set(keys).size], [size, size])
      assert.deepEqual(keys.map(timeOf), keys.map(timeOf).toSorted())
    }
  },
}

/** Runs the contract as subtests. `settled` lets the time pass that a case needs. */
export async function testStorageContract(
  t: TestContext,
  storage: ObjectStorage,
  settled = (running: Promise<void>) => running,
): Promise<void> {
  for (const [name, run] of Object.entries(CASES)) await t.test(name, () => settled(run(storage)))
}

/** The states of a holder do not fill its heap. A holder that runs out of memory ends with SIGABRT. */
import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { kill } from '../../support/processes/child-process.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import type { HeapFunctions } from './heap-program.ts'
import { startInstance } from './instance.ts'

const PROGRAM = new URL('./heap-program.js', import.meta.url)

async function startHolder(t: TestContext, url?: string, seeds: string[] = []) {
  const instance = await startInstance<HeapFunctions>(t, PROGRAM, ['--max-old-space-size=256', '--expose-gc'])
  return { ...instance, address: await instance.calls.call('start', url, seeds) }
}

test('refuses new keys in memory as full, keeps all states, and takes keys again after forget()', async (t) => {
  const { calls } = await startHolder(t)
  for (const kind of ['pages', 'drafts']) await calls.call('hold', kind, false)
  const { written, failures } = await calls.call('write', 3_500, 100_000)
  assert.deepEqual([...new Set(failures)], ['full, mayHaveRun: false'])
  assert.ok(written.length >= 600, `only ${written.length} states of 100 kB fit`)
  assert.deepEqual(await calls.call('sizesOf', written), [100_000])
  assert.match((await calls.call('warnings')).join('\n'), /is refused.*heap/)
  assert.equal(await calls.call('metric', 'full'), failures.length)

  await calls.call('forget', written)
  const again = await calls.call('write', 500, 100_000)
  assert.deepEqual(again.failures, [])
})

describe('with a storage', { skip: WITHOUT_POSTGRES }, () => {
  const scope = suiteScope()
  let server: PostgresServer
  before(async () => {
    server = await PostgresServer.start(scope)
  })

  const newUrl = async () => server.url(await server.database())

  /** The keys take turns among the kinds `pages-0` and so on. */
  const insert = (url: string, kinds: number, count: number, length: number) =>
    sql(
      url,
      `INSERT INTO folkmoot_objects (kind, key, state)
       SELECT 'pages-' || i % ${kinds}, '쪽' || i, json_build_object('text', repeat('x', ${length}), 'isMarked', true)
       FROM generate_series(0, ${count - 1}) AS i`,
    )

  test('runs a new alarm of 15,000 states of 10 kB', async (t) => {
    const url = await newUrl()
    const { calls } = await startHolder(t, url)
    await calls.call('hold', 'pages-0', true)
    await insert(url, 1, 15_000, 10_000)
    await sql(
      url,
      `UPDATE folkmoot_objects SET alarm_at = now(), state = replace(state::text, 'true', 'false')::json`,
    )
    await eventually('all alarms have run', async () => (await calls.call('alarms')) >= 15_000, {
      within: 240_000,
    })
    const pending = () => sql(url, 'SELECT FROM folkmoot_objects WHERE alarm_at IS NOT NULL LIMIT 1')
    await eventually('all are stored', async () => (await pending()).length === 0)
    assert.equal(await calls.call('alarms'), 15_000)
  })

  test('reads 3,000 states of 100 kB in five kinds, beside watched objects that cannot close', async (t) => {
    const url = await newUrl()
    const { calls } = await startHolder(t, url)
    for (let kind = 0; kind < 5; kind++) await calls.call('hold', `pages-${kind}`, true)
    await insert(url, 5, 3_000, 100_000)
    await calls.call('watch', 100)
    assert.deepEqual(await calls.call('read', 3_000), [100_000])
    assert.equal(await calls.call('metric', 'full'), 0)
  })

  test('keeps nothing of closed keys that decide nothing, although a holder has crashed', async (t) => {
    const url = await newUrl()
    const { calls, address } = await startHolder(t, url)
    const other = await startHolder(t, url, [address])
    for (const one of [calls, other.calls]) {
      await one.call('hold', 'stored', true, 100)
      await one.call('hold', 'memory', false, 100)
    }
    const untilHolders = (count: number) =>
      eventually(
        `each kind has ${count} holders`,
        async () => (await calls.call('metric', 'holders')) === 2 * count,
      )
    await untilHolders(2)
    await kill(other.child)
    await untilHolders(1)
    for (const [kind, method] of [
      [0, 'write'],
      [1, 'size'],
    ] as const) {
      // The first calls also compile code and grow tables.
      await calls.call('bytesPerClosedKey', kind, method, 3_000)
      const bytes = await calls.call('bytesPerClosedKey', kind, method, 4_000)
      t.diagnostic(`${method}: ${bytes} bytes`)
      // A tombstone of such a key takes about 500 bytes.
      assert.ok(bytes < 300, `a key keeps ${bytes} bytes after ${method}`)
    }
  })
})

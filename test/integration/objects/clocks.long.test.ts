/** A suspended machine counts as a pause, and a step of the wall clock does not. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import type { ClocksFunctions } from './clocks-program.ts'
import { keysOf, startInstance } from './instance.ts'

const PROGRAM = new URL('./clocks-program.js', import.meta.url)
const CLOCKS = new URL('./clocks.js', import.meta.url)
const KEYS = keysOf(40)

async function startHolder(t: TestContext, ...args: Parameters<ClocksFunctions['start']>) {
  const { child, calls } = await startInstance<ClocksFunctions>(t, PROGRAM, ['--import', CLOCKS.href])
  const until = (name: string, wanted: number) =>
    eventually(`${name} is ${wanted}`, async () => (await calls.call('metric', name)) === wanted)
  return { child, calls, until, address: await calls.call('start', ...args) }
}

describe('the clocks of a holder', { concurrency: 2 }, () => {
  test('a holder that returns from a suspension overwrites no save of another', async (t) => {
    const folder = folderOf(t)
    const awake = await startHolder(t, 'awake', [], folder, 2_000)
    const sleeper = await startHolder(t, 'sleeper', [awake.address], folder)
    const keys = await eventually('the sleeper has keys', async () => {
      const pids = await awake.calls.call('pids', KEYS)
      const own = KEYS.filter((_, i) => pids[i] === sleeper.child.pid)
      return own.length >= 10 && own
    })
    assert.deepEqual(await awake.calls.call('add', keys, 1), [1])
    const suspension = sleeper.calls.call('suspend')
    await eventually(
      'it has failed',
      async () => (await awake.calls.call('statusOf', 'sleeper')) === 'failed',
    )
    assert.deepEqual(await awake.calls.call('add', keys, 10), [10])
    await awake.until('open', 0)
    const saved = () => [...new Set(keys.map((key) => readFileSync(join(folder, key), 'utf8')))]
    assert.deepEqual(saved(), ['10'])

    sleeper.child.kill('SIGCONT')
    await suspension
    for (const holder of [awake, sleeper]) await holder.until('holders', 2)
    // The drain saves each copy that the sleeper still has.
    assert.equal(await sleeper.calls.call('drain'), 'done')
    assert.deepEqual(saved(), ['10'])
    assert.deepEqual(await awake.calls.call('add', keys, 1), [11])
  })

  test('a step of the wall clock lets no young copy win against an old one', async (t) => {
    // They have not met, like the sides of a network partition.
    const [old, young] = await Promise.all([startHolder(t, 'old', []), startHolder(t, 'young', [])])
    await old.calls.call('add', KEYS, 1_000)
    for (const clock of ['monotonic', 'wall'] as const) await old.calls.call('moveClock', clock, 150_000)
    for (const count of [1, 2, 3]) assert.deepEqual(await young.calls.call('add', KEYS, 1), [count])
    await young.calls.call('moveClock', 'wall', 120_000)
    await young.calls.call('join', old.address)
    await young.until('duplicates', KEYS.length)
    assert.deepEqual(await young.calls.call('add', KEYS, 0), [1_000])
  })
})

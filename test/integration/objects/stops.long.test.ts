/** The ways in which a process with objects ends. `../system/object-guards.test.ts` has the rules of signals. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startProcess } from './stopping-process.ts'

const KEYS = Array.from({ length: 20 }, (_, i) => `방${i}`)

test('closes all objects at a SIGTERM for which nobody listens, and then dies of it', async (t) => {
  const { child, calls, ended } = await startProcess(t)
  await calls.call('hold', KEYS)
  child.kill('SIGTERM')
  const { status, closed, stderr } = await ended
  assert.deepEqual([status, closed], ['SIGTERM', 20])
  assert.doesNotMatch(stderr, /not saved/)
})

for (const catches of [false, true])
  test(`dies of SIGINT while a loop that ${catches ? 'ignores' : 'does not catch'} errors calls its objects`, async (t) => {
    const { child, calls, ended } = await startProcess(t)
    await calls.call('hold', KEYS)
    await calls.call('callForEver', catches)
    child.kill('SIGINT')
    const { status, closed, stderr } = await ended
    assert.deepEqual([status, closed], ['SIGINT', 20])
    assert.doesNotMatch(stderr, /RequestFailed/)
  })

test('closes all objects in a handler that awaits shutdown()', async (t) => {
  const { child, calls, ended } = await startProcess(t)
  await calls.call('shutDownAtSignal')
  await calls.call('hold', KEYS)
  child.kill('SIGTERM')
  const { status, closed, stderr } = await ended
  assert.deepEqual([status, closed], [0, 20])
  assert.doesNotMatch(stderr, /not saved/)
})

test('prints one line at an exit with unsaved objects', async (t) => {
  const { child, calls, ended } = await startProcess(t)
  await calls.call('hold', KEYS)
  await calls.call('exitAtSignal')
  child.kill('SIGTERM')
  const { status, closed, stderr } = await ended
  assert.deepEqual([status, closed], [3, 0])
  assert.match(
    stderr,
    /^folkmoot: the process exits with 20 object\(s\) that were not saved or moved\. .*\n$/,
  )
})

for (const order of ['before', 'after'])
  test(`leaves the signal to handleSignals() ${order} objects()`, async (t) => {
    const { child, calls, ended } = await startProcess(t)
    if (order === 'before') await calls.call('handleSignals')
    await calls.call('hold', KEYS)
    if (order === 'after') await calls.call('handleSignals')
    child.kill('SIGTERM')
    const { status, closed } = await ended
    assert.deepEqual([status, closed], [7, 20])
  })

test('installs no handler in a process that only calls, and removes that of a holder at its shutdown', async (t) => {
  const [caller, holder] = await Promise.all([startProcess(t), startProcess(t)])
  await caller.calls.call('onlyCall')
  assert.equal(await caller.calls.call('listenerCount'), 0)
  await holder.calls.call('hold', KEYS)
  assert.equal(await holder.calls.call('listenerCount'), 2)
  await holder.calls.call('shutdown')
  assert.equal(await holder.calls.call('listenerCount'), 0)
})

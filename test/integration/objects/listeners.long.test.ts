/** A holder is stopped while other code listens for the signal. `stops.long.test.ts` has the other ends. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { addressOf, DETECTING } from '../../support/local.ts'
import { startMember } from '../../support/members.ts'
import { kill } from '../../support/processes/child-process.ts'
import { keysOf, PATIENT, startInstance, sumOf } from './instance.ts'
import { countersOf } from './listening-kinds.ts'
import type { Listener, ListeningFunctions } from './listening-program.ts'

const PROGRAM = new URL('./listening-program.js', import.meta.url)
const KEYS = keysOf(60)
/** At its own end, the member of the test warns of its states. */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

const linesOf = ({ stderr }: { stderr: string }) =>
  stderr.split('\n').filter((line) => line.startsWith('folkmoot: '))

let pairs = 0

/** This process and a child share the counters, which have counted to 1. */
async function startPair(t: TestContext, listener: Listener, isListenerFirst: boolean) {
  const staying = await startMember(t, {
    ...DETECTING,
    suspicionMult: 20,
    nodeName: `staying-${++pairs}`,
    logger: SILENT,
  })
  const kinds = countersOf(staying)
  const instance = await startInstance<ListeningFunctions>(t, PROGRAM)
  const { calls, child } = instance
  await calls.call('start', [addressOf(staying)])
  if (isListenerFirst) await calls.call('listen', listener)
  await calls.call('hold')
  if (!isListenerFirst) await calls.call('listen', listener)
  /** The different results. */
  const callAll = async (method: 'add' | 'pid', called = kinds) => [
    ...new Set(
      await Promise.all(called.flatMap((kind) => KEYS.map((key) => kind.get(key, PATIENT)[method]()))),
    ),
  ]
  for (const kind of kinds)
    await eventually('the child has keys', async () =>
      (await callAll('pid', [kind])).includes(Number(child.pid)),
    )
  assert.deepEqual(await callAll('add'), [1])
  const statesHere = () => sumOf(staying, 'open', 'kept')
  await eventually('the idle objects have closed', async () => (await sumOf(staying, 'kept')) > 0)
  assert.ok((await statesHere()) < kinds.length * KEYS.length)
  /** It makes no call, which could itself move a state. */
  const untilMoved = () =>
    eventually('all states have moved', async () => (await statesHere()) === kinds.length * KEYS.length)
  return { ...instance, callAll, untilMoved }
}

describe('a holder without handleSignals()', { concurrency: 2 }, () => {
  for (const [signal, isListenerFirst] of [
    ['SIGTERM', false],
    ['SIGINT', true],
  ] as const)
    test(`moves its states at ${signal} beside a listener, and runs on until it is killed`, async (t) => {
      const listener = `a ${signal} listener that closes the server` as const
      const { child, ended, output, callAll, untilMoved } = await startPair(t, listener, isListenerFirst)
      child.kill(signal)
      await untilMoved()
      child.kill(signal)
      assert.deepEqual(await callAll('pid'), [process.pid])
      await kill(child)
      assert.equal(await ended, 'SIGKILL')
      assert.equal(linesOf(output).length, 1, output.stderr)
      assert.match(linesOf(output)[0], new RegExp(`${signal}.*gives its objects to other holders`))
      assert.deepEqual(await callAll('add'), [2])
    })

  for (const [listener, isListenerFirst] of [
    ['a listener that raises it again at once', true],
    ['NestJS', false],
    ['terminus', true],
    ['a child of execa', false],
    ['a child of execa', true],
  ] as const)
    test(`moves its states and dies of SIGTERM with ${listener} ${isListenerFirst ? 'before' : 'after'} objects()`, async (t) => {
      const { child, ended, output, callAll } = await startPair(t, listener, isListenerFirst)
      child.kill('SIGTERM')
      assert.equal(await ended, 'SIGTERM')
      assert.deepEqual(await callAll('add'), [2])
      assert.doesNotMatch(output.stderr, /not saved/)
    })

  test('moves its states although another holder of its process has shut down before', async (t) => {
    const { child, calls, ended, callAll } = await startPair(t, 'terminus', false)
    await calls.call('startNeighbour')
    await calls.call('stopNeighbour')
    child.kill('SIGTERM')
    assert.equal(await ended, 'SIGTERM')
    assert.deepEqual(await callAll('add'), [2])
  })

  test('fails no call while it serves on after SIGTERM, and then drains', async (t) => {
    const pair = await startPair(t, 'a SIGTERM listener that closes the server', false)
    let isStopping = true
    const load = async (): Promise<void> => {
      for (let count = 2; isStopping; count++) assert.deepEqual(await pair.callAll('add'), [count])
    }
    const stop = async (): Promise<void> => {
      pair.child.kill('SIGTERM')
      await eventually('the keys have moved', async () => (await pair.callAll('pid')).length === 1)
      assert.equal(await pair.calls.call('drain'), 'done')
    }
    await Promise.all([load(), stop().finally(() => (isStopping = false))])
  })

  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    test(`logs one line when its drain at ${signal} begins, and one for each error that it ignores`, async (t) => {
      const { child, calls, ended, output } = await startInstance<ListeningFunctions>(t, PROGRAM)
      await calls.call('start', [])
      await calls.call('throwInDrain')
      // This signal is raised again, and so arrives twice.
      if (signal === 'SIGTERM') await calls.call('listen', 'terminus')
      child.kill(signal)
      assert.equal(await ended, signal)
      const lines = linesOf(output).filter((line) => !line.includes('gives its objects'))
      assert.equal(lines.length, 3, output.stderr)
      assert.match(lines[0], new RegExp(`${signal} ends the process`))
      assert.match(lines[1], /ignored.*첫째.*line/)
      assert.match(lines[2], /ignored.*둘째/)
    })

  test('dies at once if a listener raises a second Ctrl-C again', async (t) => {
    const { child, calls, ended, output } = await startInstance<ListeningFunctions>(t, PROGRAM)
    await calls.call('start', [])
    await calls.call('hold')
    await calls.call('listen', 'a listener that forces at the second Ctrl-C')
    child.kill('SIGINT')
    await eventually('the first one has arrived', () => output.stdout.includes('press again'))
    child.kill('SIGINT')
    assert.equal(await ended, 'SIGINT')
    assert.doesNotMatch(output.stdout, /survived/)
  })

  test('prints no line of its own if the listener is that of handleSignals()', async (t) => {
    const { child, calls, ended, output } = await startInstance<ListeningFunctions>(t, PROGRAM)
    await calls.call('start', [])
    await calls.call('hold')
    await calls.call('listen', 'handleSignals()')
    child.kill('SIGTERM')
    assert.equal(await ended, 0)
    assert.deepEqual(linesOf(output), [])
  })

  test('runs its alarms and objects after SIGTERM until it ends, if it is the last one', async (t) => {
    const { calls } = await startInstance<ListeningFunctions>(t, PROGRAM)
    await calls.call('start', [])
    await calls.call('listen', 'a SIGTERM listener that closes the server')
    assert.deepEqual(await calls.call('serveAfterSignal', 10), {
      rung: 10,
      isStopped: false,
      isNewKeyStopped: false,
    })
  })
})

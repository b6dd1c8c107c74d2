/** `join()`, `waitForJoin()` and seed functions, without actors. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { ActorClient } from '../../../src/cluster/actor-client.ts'
import { JoinCalls } from '../../../src/cluster/joins.ts'
import { MemberWaits } from '../../../src/cluster/members/wait-for.ts'
import { SeedFunctions } from '../../../src/cluster/seed-functions.ts'
import { ClusterClosed } from '../../../src/errors/errors.ts'
import { JoinRefused } from '../../../src/index.ts'
import { validateOptions } from '../../../src/options/options.ts'
import { memberRecord } from '../../support/member-record.ts'

const SEED = '127.0.0.1:1'

function scene(keepsSeeds = true) {
  const state = { alive: 1, timers: 0, hasLeft: false }
  const log: string[] = []
  const sleeps: { ms: number; signal: AbortSignal | undefined; wake(): void }[] = []
  const asked: {
    command: Record<string, unknown>
    resolve(value: unknown): void
    reject(error: Error): void
  }[] = []
  const functions = new SeedFunctions(
    { ...validateOptions({ nodeName: 'a', bind: '127.0.0.1' }, '').rejoin, keepsSeeds },
    {
      mainThread: {
        // The jitter shortens each delay to 60%.
        randomKey: () => Uint8Array.of(51),
        timer: () => {
          state.timers += 1
          return () => state.timers--
        },
        sleep: (ms, signal) =>
          new Promise((wake, reject) => {
            sleeps.push({ ms, signal, wake })
            signal?.addEventListener('abort', reject)
          }),
      },
      aliveCount: () => state.alive,
      found: async (seeds) => log.push(`found ${seeds}`),
      warn: (text) => log.push(text),
      info: (text) => log.push(`info: ${text}`),
    },
  )
  const client = {
    assertNotLeft: (call: string) => assert.ok(!state.hasLeft, new ClusterClosed(call)),
    ask: (_call: string, command: Record<string, unknown>) =>
      new Promise((resolve, reject) => asked.push({ command, resolve, reject })),
  }
  const waits = new MemberWaits(() => [memberRecord('a')])
  const joins = new JoinCalls(client as unknown as ActorClient, functions, waits)
  /** Answers the last command, and returns the outcome of the call. */
  const settle = async (call: Promise<unknown>, reply: unknown) => {
    await setImmediate()
    asked.at(-1)?.resolve(reply instanceof Error ? Promise.reject(reply) : reply)
    return call.catch((error: unknown) => error)
  }
  return { state, log, sleeps, asked, functions, waits, joins, settle }
}

test('calls functions with backoff while alone, and less often in a large cluster', async () => {
  const { functions, sleeps, state } = scene()
  for (const added of [[], [() => [SEED]], [() => [SEED]]]) {
    functions.add(added)
    await setImmediate()
    assert.equal(sleeps.length, added.length)
  }
  for (state.alive of [1, 1, 2, 16, 1]) {
    functions.callNow()
    await setImmediate()
  }
  assert.deepEqual([sleeps.map(({ ms }) => ms), state.timers], [[600, 1_200, 2_400, 18_000, 36_000, 600], 0])
})

test('logs when the fault of a function changes, and keeps its addresses unless it returns none', async () => {
  const { functions, sleeps, log } = scene()
  const results: unknown[] = [[SEED], 'text', [1], [], [], [SEED], []]
  const registry = () => results.shift() as string[]
  functions.add([registry])
  for (let i = 0; i < 7; i++) {
    sleeps.at(-1)?.wake()
    await setImmediate()
  }
  const [found, invalid, empty] = [
    `found ${SEED}`,
    'seeds: registry(): it did not return an array of strings',
    'info: seeds: registry(): it names no address',
  ]
  assert.deepEqual(log, [found, found, invalid, found, empty, found, empty])
})

for (const when of ['before the start', 'between calls', 'during a call'])
  test(`calls and reports nothing after an end ${when}`, async () => {
    const { functions, sleeps, log } = scene()
    let calls = 0
    if (when === 'before the start') functions.end()
    functions.add([() => (++calls === 1 ? [SEED] : new Promise(() => undefined))])
    await setImmediate()
    if (when === 'during a call') functions.callNow()
    await setImmediate()
    functions.end()
    await setImmediate()
    const rounds = when === 'before the start' ? 0 : 1
    assert.deepEqual(
      [calls, log.length, sleeps.length],
      [when === 'during a call' ? 2 : rounds, rounds, rounds],
    )
  })

for (const keepsSeeds of [true, false])
  test(`joins the addresses of all seeds once, and ${keepsSeeds ? 'keeps' : 'forgets'} the functions`, async () => {
    const { joins, settle, asked, log } = scene(keepsSeeds)
    assert.equal(
      await settle(joins.join([SEED, () => ['other', SEED]], { ignoreOldEvents: true }), 'result'),
      'result',
    )
    await setImmediate()
    assert.deepEqual(
      [asked[0].command.seeds, asked[0].command.ignoreOldEvents, log],
      [[SEED, 'other'], true, keepsSeeds ? [`found other,${SEED}`] : []],
    )
  })

test('sends a join by address at once, and cancels it by its ticket', async () => {
  const { joins, asked } = scene()
  const controller = new AbortController()
  const joined = joins.join([SEED], { signal: controller.signal })
  const { ticket } = asked[0].command
  controller.abort()
  await assert.rejects(joined, { name: 'AbortError' })
  assert.deepEqual(
    asked.map(({ command }) => command),
    [
      { type: 'join', seeds: [SEED], ticket },
      { type: 'cancel-join', ticket },
    ],
  )
})

test('asks nobody without addresses, with bad options, or after a leave', async (t) => {
  const { joins, asked, state } = scene()
  await assert.rejects(joins.join([() => []], {}), { name: 'JoinFailed', message: /a function/ })
  const seed = t.mock.fn(() => [SEED])
  for (const [options, name] of [
    [{ unknown: 1 }, 'InvalidArgument'],
    [{ signal: AbortSignal.abort() }, 'AbortError'],
    [{}, 'ClusterClosed'],
  ] as [object, string][]) {
    state.hasLeft = name === 'ClusterClosed'
    await assert.rejects(joins.join([seed], options), { name })
    await assert.rejects(joins.wait(options), { name })
  }
  await setImmediate()
  assert.deepEqual([asked, seed.mock.callCount()], [[], 0])
})

test('has tried once it is joined, or alone without a first or refused join()', async () => {
  const { joins, settle, waits } = scene()
  const refusal = new JoinRefused('key', '', [])
  for (const [reply, hasTried] of [
    ['joined', true],
    [refusal, false],
    ['alone', true],
  ]) {
    assert.deepEqual(
      [await settle(joins.wait({}), reply), joins.hasTried, waits.isEmpty],
      [reply, hasTried, true],
    )
  }
  for (const [reply, during, after] of [
    [new Error(), false, true],
    [refusal, true, false],
    ['result', false, true],
  ]) {
    const joined = joins.join([SEED], {})
    assert.deepEqual([joins.hasTried, await settle(joined, reply), joins.hasTried], [during, reply, after])
  }
})

test('waits for the first call of the functions, and rejects after a leave meanwhile', async () => {
  const { joins, functions, asked, settle, state } = scene()
  functions.add([() => new Promise(() => undefined)])
  const waited = joins.wait({})
  await setImmediate()
  assert.deepEqual(asked, [])
  functions.end()
  state.hasLeft = true
  assert.ok((await settle(waited, 'alone')) instanceof ClusterClosed)
})

test('describes a function that has failed as a seed that was not reached', async () => {
  const { functions } = scene()
  assert.deepEqual((await functions.addressesOf([() => []], undefined)).failed, [
    { seed: 'a function', addresses: [], reached: false, own: false, error: 'it names no address' },
  ])
})

test('cancels its pause at the end', async () => {
  const { functions, sleeps } = scene()
  functions.add([() => [SEED]])
  await setImmediate()
  functions.end()
  assert.equal(sleeps[0].signal?.aborted, true)
})

/** The calls that wait for an agent, in virtual time. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import type { MonitoredSession } from '../../../src/client/agent-connection.ts'
import { Calls } from '../../../src/client/calls.ts'
import { VirtualTimers } from './virtual-timers.ts'

const session: MonitoredSession = { check: async () => undefined, close: () => undefined }

/** Calls whose connection is down until `reconnect()`. */
function setUp() {
  const timers = new VirtualTimers()
  const queued = new Set<(session: MonitoredSession) => void>()
  const log: unknown[] = []
  const calls = new Calls<MonitoredSession>({
    connection: {
      whenOpen: (use) => {
        queued.add(use)
        return () => queued.delete(use)
      },
    },
    address: 'here',
    timeout: 1_000,
    schedule: timers.schedule,
    failure: () => undefined,
    waits: (isWaiting) => log.push(isWaiting),
  })
  const reconnect = () => {
    for (const use of [...queued]) use(session)
  }
  return { calls, timers, log, reconnect }
}

test('never sends a call that has timed out while the connection was down', async () => {
  const { calls, timers, reconnect } = setUp()
  let runs = 0
  const call = calls.make('userEvent', async () => runs++)
  const message = 'userEvent: the agent at here is unavailable: no answer within 1000 ms'
  await Promise.all([assert.rejects(call, { code: 'ERR_AGENT_UNAVAILABLE', message }), timers.pass(1_000)])
  reconnect()
  assert.equal(runs, 0)
})

test('reports when the first call waits and when the last one has ended', async () => {
  const { calls, timers, log, reconnect } = setUp()
  const both = Promise.all([calls.make('a', async () => 1), calls.make('b', async () => 2)])
  assert.deepEqual(log, [true])
  reconnect()
  assert.deepEqual(await both, [1, 2])
  assert.deepEqual([log, timers.count], [[true, false], 0])
})

test('rejects with the reason of the signal, and leaves no listener on it', async () => {
  const { calls, reconnect } = setUp()
  const controller = new AbortController()
  const { signal } = controller
  const done = calls.make('a', async () => 1, signal)
  reconnect()
  await done
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  const aborted = calls.make('b', async () => 2, signal)
  controller.abort('enough')
  await assert.rejects(aborted, (reason) => reason === 'enough')
})

test('gives other errors a code', async () => {
  const { calls, reconnect } = setUp()
  const call = calls.make('stats', () => Promise.reject(new Error('reset')))
  reconnect()
  await assert.rejects(call, { code: 'ERR_AGENT_UNAVAILABLE', message: /reset/ })
})

test('rejects calls beyond its limit, and all calls when it is closed', async () => {
  const { calls, timers } = setUp()
  const never = () => new Promise(() => undefined)
  const waiting = Promise.allSettled(Array.from({ length: 16_384 }, () => calls.make('a', never)))
  const beyond = calls.make('b', never)
  calls.close()
  await assert.rejects(beyond, { code: 'ERR_AGENT_UNAVAILABLE', message: /16384 calls/ })
  const codes = (await waiting).map((result) => result.status === 'rejected' && result.reason.code)
  assert.deepEqual([[...new Set(codes)], timers.count], [['ERR_CLIENT_CLOSED'], 0])
  assert.throws(() => calls.assertOpen('c'), { code: 'ERR_CLIENT_CLOSED' })
})

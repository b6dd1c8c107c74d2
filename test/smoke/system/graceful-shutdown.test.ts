/**
 * The graceful shutdown without POSIX signals. On Windows, `process.kill()` is `TerminateProcess`,
 * Ctrl-Break arrives as SIGBREAK and a closed console as SIGHUP (libuv, `src/win/process.c` and
 * `src/win/signal.c`).
 */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type DrainOptions, handleSignals, type SignalOptions } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { connect } from 'folkmoot/client'
import { pages, textOf } from '../../integration/docs/pages.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { imitate } from '../../support/platform.ts'

const start = (t: TestContext, nodeName: string) => tolerantMember(t, { nodeName, leavePropagateDelay: 0 })

/** Handles signals for a stand-in that records its calls, and whose drain ends on request. */
function handled(t: TestContext, options: SignalOptions = { drain: {} }) {
  const calls: string[] = []
  let finishDrain = (): void => undefined
  const cluster = {
    drain: ({ deadline }: DrainOptions) => {
      calls.push(`drain ${deadline}`)
      return new Promise<never>((_, reject) => (finishDrain = reject))
    },
    leave: async () => void calls.push('leave'),
    shutdown: async () => void calls.push('shutdown'),
  }
  const handlers = handleSignals(cluster, options)
  t.after(() => handlers())
  const kill = t.mock.method(process, 'kill', () => true)
  const exit = t.mock.method(process, 'exit', () => undefined)
  return { calls, close: handlers.close, finishDrain: () => finishDrain(), kill, exit }
}

test('close() drains, leaves and shuts down, once', async (t) => {
  const [seed, member] = [await start(t, 'seed'), await start(t, 'member')]
  await member.join([addressOf(seed)])
  const steps: string[] = []
  const { close } = handleSignals(member, {
    drain: { until: () => steps.push('until') },
    ended: () => steps.push('ended'),
  })
  assert.equal(close(), close())
  await close()
  assert.deepEqual([steps, member.state], [['until', 'ended'], 'shutdown'])
  assert.equal(process.listenerCount('SIGTERM'), 0)
  await seed.waitFor({ name: 'member', status: 'left' }, 1)
})

test('drains by default, so that a running handler can respond', async (t) => {
  const [seed, member] = [await start(t, 'seed'), await start(t, 'member')]
  await member.join([addressOf(seed)])
  const { close } = handleSignals(member)
  await member.subscribe('slow', async () => {
    void close()
    await eventually(
      'the tag',
      () => seed.member('member')?.tags.draining === 'true' || member.state !== 'alive',
    )
    return member.state
  }).ready
  assert.equal((await seed.request('member', 'slow')).text(), 'alive')
  await close()
})

test('leaves immediately with drain: false', async (t) => {
  const { calls, close } = handled(t, { drain: false })
  const closed = close()
  assert.deepEqual(calls, ['leave'])
  await closed
})

test('close() as the `leave` of serveAgent() responds to the client', async (t) => {
  const member = await start(t, 'member')
  const { close } = handleSignals(member)
  const { address } = await serveAgent(member, { address: '127.0.0.1:0', leave: close })
  const client = await connect(address)
  t.after(() => client.shutdown())
  await client.agent.leave()
  await close()
})

test('the first signal after close() does not kill the process', async (t) => {
  const { calls, close, finishDrain, kill } = handled(t)
  const closed = close()
  process.emit('SIGTERM', 'SIGTERM')
  finishDrain()
  await closed
  assert.deepEqual([calls, kill.mock.callCount()], [['drain undefined', 'leave', 'shutdown'], 0])
})

for (const [cause, signal, deadline] of [
  ['Ctrl-Break', 'SIGBREAK', 20_000],
  ['a closed console', 'SIGHUP', 2_500],
] as const) {
  test(`on Windows, ${cause} drains for ${deadline} ms and leaves`, async (t) => {
    imitate(t, 'win32')
    const { calls, close, finishDrain } = handled(t, { drain: { deadline: 20_000 } })
    process.emit(signal, signal)
    assert.deepEqual(calls, [`drain ${deadline}`])
    finishDrain()
    await close()
    assert.deepEqual(calls.slice(1), ['leave', 'shutdown'])
  })
}

test('on Windows, a second Ctrl-Break kills with a signal that exists there', async (t) => {
  imitate(t, 'win32')
  const { kill, exit } = handled(t)
  process.emit('SIGBREAK', 'SIGBREAK')
  const pressedAt = performance.now()
  await eventually('the signal is no duplicate', () => performance.now() - pressedAt > 500)
  process.emit('SIGBREAK', 'SIGBREAK')
  await eventually('the exit', () => exit.mock.callCount() === 1)
  assert.deepEqual(kill.mock.calls[0].arguments, [process.pid, 'SIGKILL'])
})

test('elsewhere, SIGHUP is left to the application', (t) => {
  imitate(t, 'linux')
  handled(t)
  assert.equal(process.listenerCount('SIGHUP'), 0)
})

test('no example stops a process with process.kill()', () => {
  const files = [...pages, 'docs/examples/start.mjs']
  const sendsSignal = /process\.kill\((process\.pid|'SIG)/
  assert.deepEqual(
    files.filter((file) => sendsSignal.test(textOf(file))),
    [],
  )
})

/** What a caller gets of the error of a handler in another process. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { Cluster, type RemoteError, type RequestFailed } from 'folkmoot'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { DATA } from './failing-handlers.ts'
import type { FailingFunctions } from './failing-program.ts'
import { PATIENT } from './members.ts'

const OPTIONS = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', threads: 'none' } as const

async function startCaller(t: TestContext): Promise<Cluster> {
  const cluster = await Cluster.create({ ...OPTIONS, nodeName: 'caller' })
  t.after(() => cluster.shutdown())
  return cluster
}

async function startProcess(
  t: TestContext,
  caller: Cluster,
  nodeName: string,
  options: { messagingMemoryLimit?: number } = {},
): Promise<void> {
  const child = fork(new URL('./failing-program.js', import.meta.url), {
    serialization: 'advanced',
  })
  killAtExit(child)
  t.after(() => kill(child))
  const calls = new Calls<FailingFunctions>(child, nodeName)
  await calls.ready
  await calls.call('start', { ...OPTIONS, ...options, nodeName, seeds: [addressOf(caller)] })
  await caller.waitFor({ name: nodeName }, 1)
}

async function causeOf(call: Promise<unknown>): Promise<RemoteError> {
  const { reason, cause, message } = await call.then(
    () => assert.fail('the call has succeeded'),
    (error: RequestFailed) => error,
  )
  assert.equal(reason, 'threw', message)
  return cause ?? assert.fail('there is no cause')
}

function fieldsOf({ name, message, code, data }: RemoteError): object {
  return { name, message, code, data }
}

const REFUSAL = { name: 'TooLow', message: 'the bid is too low', code: 409, data: DATA }

test("a cause has the name, the stack and the data of the handler's error", async (t) => {
  const caller = await startCaller(t)
  await startProcess(t, caller, 'worker')
  const calls: Record<string, (kind: string) => Promise<unknown>> = {
    request: (kind) => caller.request('worker', 'bid', kind, PATIENT),
    job: (kind) => caller.requestAny('bid', kind, PATIENT),
    'request to a thread': (kind) => caller.request('worker', 'thread', kind, PATIENT),
    'stream from a thread': (kind) => caller.request('worker', 'thread', kind, { ...PATIENT, stream: true }),
    async stream(kind) {
      const parts = await caller.requestAny('parts', kind, { ...PATIENT, stream: true })
      assert.equal((await parts.next()).value.text(), 'first')
      await parts.next()
    },
  }
  for (const [title, call] of Object.entries(calls))
    await t.test(title, async () => {
      const bug = await causeOf(call('bug'))
      assert.equal(bug.name, 'TypeError')
      assert.match(String(bug.stack), /^TypeError: Cannot read.*\n {4}at priceOfTopBid .*failing-handlers/)
      assert.deepEqual(fieldsOf(await causeOf(call('refusal'))), REFUSAL)
      assert.equal((await causeOf(call('14000'))).data, 'x'.repeat(14_000))
      for (const [kind, reason] of [
        ['16000', 'an error can have at most 15000 bytes'],
        ['function', 'data.retry is a function'],
      ]) {
        const message = `${REFUSAL.message} (its data was not sent: ${reason})`
        assert.deepEqual(fieldsOf(await causeOf(call(kind))), { ...REFUSAL, message, data: undefined })
      }
    })

  await t.test('a cause that is thrown again crosses a second link unchanged', async () => {
    await startProcess(t, caller, 'gateway')
    for (const kind of ['bug', 'refusal', 'long', 'function', '14900']) {
      const direct = await causeOf(caller.request('worker', 'bid', kind, PATIENT))
      const relayed = await causeOf(caller.request('gateway', 'relay', kind, PATIENT))
      assert.deepEqual(fieldsOf(relayed), fieldsOf(direct))
      // Lower frames depend on the path that the request has taken to its handler.
      assert.deepEqual(relayed.stack?.split('\n', 2), direct.stack?.split('\n', 2))
    }
  })
})

test('a burst of large errors does not break the link', async (t) => {
  const caller = await startCaller(t)
  await startProcess(t, caller, 'worker', { messagingMemoryLimit: 32 * 2 ** 20 })
  await causeOf(caller.request('worker', 'bid', 'bug', PATIENT))
  const options = { ...PATIENT, headers: { count: '1000' } }
  const call = () => causeOf(caller.request('worker', 'together', '14000', options))
  for (const { data } of await Promise.all(Array.from({ length: 1_000 }, call)))
    assert.equal(String(data).length, 14_000)
})

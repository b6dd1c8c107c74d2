/** The member is silent during a take-over, so that must need few turns of a busy successor's event loop. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { MessagePort } from 'node:worker_threads'
import { folderOf } from '../../../support/local.ts'
import { freeAddress, startLocal } from './local-members.ts'

const MAX_BLOCK_MS = 20_000

test('the member runs although its successor blocks right after it has asked for the port', async (t) => {
  const options = { nodeName: 'web', share: folderOf(t), bind: await freeAddress() }
  const host = await startLocal(t, options)
  const successor = await startLocal(t, options)
  const { address } = host.localMember()
  const isServed = () => readdirSync(join(options.share, 'folkmoot')).some((name) => name.endsWith('.member'))
  const { postMessage } = MessagePort.prototype
  const served: boolean[] = []
  t.mock.method(
    MessagePort.prototype,
    'postMessage',
    function (this: MessagePort, ...args: Parameters<typeof postMessage>) {
      const asksForPort =
        served.length === 0 &&
        args[0]?.argumentList?.some(({ value }: { value: unknown }) => value === address)
      if (!asksForPort) return postMessage.apply(this, args)
      served.push(isServed())
      postMessage.apply(this, args)
      const cell = new Int32Array(new SharedArrayBuffer(4))
      for (const end = performance.now() + MAX_BLOCK_MS; !isServed() && performance.now() < end; )
        Atomics.wait(cell, 0, 0, 10)
      served.push(isServed())
    },
  )
  await host.shutdown()
  await successor.userEvent('works')
  assert.deepEqual(served, [false, true])
})

/** Jobs and streams with a real garbage collector, and with a limited heap. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { eventually } from '../../support/eventually.ts'
import { localPair } from './members.ts'

test('cancels a stream that its caller has dropped, but not while a read waits', async (t) => {
  setFlagsFromString('--expose-gc')
  const gc: () => void = runInNewContext('gc')
  const [one, two] = await localPair(t)
  const open = new Set<ReadableStreamDefaultController>()
  two.subscribe('chat', ({ signal }) => {
    const start = (controller: ReadableStreamDefaultController) => {
      open.add(controller)
      controller.enqueue('first')
      signal.addEventListener('abort', () => open.delete(controller))
    }
    return new ReadableStream({ start })
  })
  const options = { stream: true, timeout: Number.POSITIVE_INFINITY, signal: t.signal } as const
  const drop = () => undefined
  const second = one
    .request('two', 'chat', '', options)
    .then((parts) => parts.next().then(() => parts.next()))
  await one.request('two', 'chat', '', options).then(drop)
  await one.requestOwner('key', 'chat', '', { tags: {}, ...options, name: 'two' }).then(drop)
  await one.requestAny('chat', '', options).then(drop)
  await eventually('the dropped streams are cancelled', () => {
    gc()
    return open.size === 1
  })
  for (const controller of open) controller.enqueue('second')
  assert.equal((await second).value.text(), 'second')
})

test('survives the faulty peers of the unit tests with a heap of 64 MiB', async (t) => {
  const file = fileURLToPath(new URL('../../unit/links/links.jobs.test.js', import.meta.url))
  const flags = ['--max-old-space-size=64', '--test-reporter=tap', '--test-name-pattern=closes|budget|random']
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, file], { env, signal: t.signal })
  assert.match(stdout, /^# pass 5$/m)
})

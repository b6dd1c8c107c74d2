/** Handlers that never finish, with a real garbage collector and real process warnings. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Message } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { localPair, PATIENT } from './members.ts'

const never = (): Promise<never> => new Promise(() => undefined)

test('frees the calls of a closed subscription that can never finish, and a drain still waits', async (t) => {
  setFlagsFromString('--expose-gc')
  const gc: () => void = runInNewContext('gc')
  const [one, two] = await localPair(t)
  const payloads: WeakRef<Uint8Array>[] = []
  const subscription = two.subscribe('large', ({ payload }: Message) => {
    payloads.push(new WeakRef(payload))
    return never()
  })
  const payload = new Uint8Array(2 ** 20)
  const controller = new AbortController()
  await one.publish('large', payload, { name: 'two' })
  const request = one.request('two', 'large', payload, { ...PATIENT, signal: controller.signal })
  await eventually('both handlers run', () => payloads.length === 2)
  subscription.close()
  controller.abort()
  await assert.rejects(request)
  await eventually('the payloads are collected, and no longer count', async () => {
    gc()
    const isCollected = payloads.every((one) => one.deref() === undefined)
    return isCollected && (await two.stats()).links['links.held.bytes'] === 0
  })
  const failures: string[] = []
  two.on('handler-failed', ({ name, reason }) => failures.push(`${name} ${reason}`))
  assert.equal((await two.drain({ deadline: 2_000 })).how, 'deadline')
  assert.deepEqual(failures, ['large cut'])
})

test('serves a topic again after its stuck handler in a thread was stopped', async (t) => {
  const [one, two] = await localPair(t)
  const module = new URL('./thread-handlers.js', import.meta.url)
  const handle = two.handle('message', 'jobs', { module, export: 'hang', timeout: PATIENT.timeout })
  for (let i = 0; i < 1_024; i++) void one.publish('jobs', '', { name: 'two' })
  // A request waits at `concurrency` until just before its timeout. On a busy machine, the refusal can arrive later.
  await eventually('a refusal', async () => {
    const error = await one.request('two', 'jobs', '', { timeout: 2_000 }).catch((error) => error)
    return error.reason === 'full'
  })
  await handle.stop()
  await two.subscribe('jobs', () => 'answered').ready
  assert.equal((await one.request('two', 'jobs', '', PATIENT)).text(), 'answered')
})

test('warns of a stuck topic without a logger', async (t) => {
  const [one, two] = await localPair(t)
  const warnings: string[] = []
  const keep = ({ name, message }: Error) => void (name === 'FolkmootWarning' && warnings.push(message))
  process.on('warning', keep)
  t.after(() => process.off('warning', keep))
  two.subscribe('prices', never)
  for (let i = 0; i < 1_025; i++) void one.publish('prices', '', { name: 'two' })
  await eventually('the warning', () => warnings.length > 0, { within: 120_000 })
  assert.match(warnings[0], /^topic "prices" is stuck: .* \(1024 pending\), so messages from one wait/)
})

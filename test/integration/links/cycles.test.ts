/** Handlers with `concurrency` that await `publish()`, with real async contexts. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'

const PATIENT = { within: 120_000 }
const PAYLOAD_BYTES = 16_384

/** Members that have joined each other, and the warnings and losses that they report. */
async function members(t: TestContext, count: number, options: ClusterOptions = {}) {
  const all: Cluster[] = []
  const reports: string[] = []
  const onWarning = ({ message }: Error) => void (/is stuck/.test(message) && reports.push(message))
  process.on('warning', onWarning)
  t.after(() => process.off('warning', onWarning))
  for (let i = 0; i < count; i++) {
    const member = await tolerantMember(t, { nodeName: `m${i}`, ...options })
    if (i > 0) await member.join([addressOf(all[0])])
    member.on('messages-lost', ({ source }) => reports.push(`messages of ${source} were lost`))
    all.push(member)
  }
  await eventually('all list each other', () => all.every((one) => one.members().length === count))
  return { all, reports }
}

for (const [memberCount, length, concurrency] of [
  [2, 2, 1],
  [3, 3, 10],
  [2, 5, 1],
  [1, 2, 1],
])
  test(`runs every step of a cycle of ${length} topics on ${memberCount} members, with a concurrency of ${concurrency}`, async (t) => {
    const jobs = 300
    const { all, reports } = await members(t, memberCount)
    const send = (from: number, payload: Uint8Array) => {
      const to = (from + 1) % length
      return all[from % memberCount].publish(`step ${to}`, payload, { name: `m${to % memberCount}` })
    }
    let handled = 0
    for (let step = 0; step < length; step++) {
      const handler = async ({ payload }: { payload: Uint8Array }) => {
        await new Promise(setImmediate)
        handled += 1
        if (++payload[0] < length) await send(step, payload)
      }
      await all[step % memberCount].subscribe(`step ${step}`, handler, { concurrency }).ready
    }
    const feed = async (step: number) => {
      for (let i = 0; i < jobs; i++) await send(step, new Uint8Array(PAYLOAD_BYTES))
    }
    const feeds = Promise.all(Array.from({ length }, (_, step) => feed(step)))
    await eventually(
      'all steps have run',
      () => reports.length > 0 || handled === jobs * length ** 2,
      PATIENT,
    )
    assert.deepEqual(reports, [])
    await feeds
  })

test('finishes handlers that each publish many messages into a cycle', async (t) => {
  const [jobs, parts] = [4, 200]
  const { all, reports } = await members(t, 2)
  let handled = 0
  for (const [i, member] of all.entries()) {
    const to = { name: `m${1 - i}` }
    const handler = async ({ payload }: { payload: Uint8Array }) => {
      handled += 1
      for (let part = 0; payload.length === 0 && part < parts; part++)
        await member.publish(`work ${1 - i}`, new Uint8Array(PAYLOAD_BYTES), to)
    }
    await member.subscribe(`work ${i}`, handler, { concurrency: 1 }).ready
  }
  for (let job = 0; job < jobs; job++)
    for (const [i, member] of all.entries()) void member.publish(`work ${1 - i}`, '', { name: `m${1 - i}` })
  await eventually(
    'all parts have run',
    () => reports.length > 0 || handled === 2 * jobs * (1 + parts),
    PATIENT,
  )
  assert.deepEqual(reports, [])
})

test('keeps the backpressure of a pipeline whose last stage has paused, and loses nothing', async (t) => {
  const count = 80
  // A topic then drops messages at 8 MiB, which is less than half of what is sent.
  const { all, reports } = await members(t, 3, { messagingMemoryLimit: 32 * 2 ** 20 })
  const [source, middle, sink] = all
  let resume = (): void => undefined
  const paused = new Promise<void>((resolve) => {
    resume = resolve
  })
  let [forwarded, stored] = [0, 0]
  await sink.subscribe('store', () => paused.then(() => stored++), { concurrency: 1 }).ready
  const forward = ({ payload }: { payload: Uint8Array }) =>
    middle.publish('store', payload, { name: 'm2' }).then(() => forwarded++)
  await middle.subscribe('forward', forward, { concurrency: 1 }).ready
  const feed = async () => {
    for (let i = 0; i < count; i++) await source.publish('forward', new Uint8Array(2 ** 18), { name: 'm1' })
  }
  const fed = feed()
  const queuedMiB = async () => (await middle.stats()).links['links.queued.bytes'] / 2 ** 20
  await eventually('the middle stage has filled its queue', async () => (await queuedMiB()) >= 1, PATIENT)
  assert.ok(forwarded < count, `${forwarded} were forwarded`)
  resume()
  await fed
  await eventually('all are stored', () => reports.length > 0 || stored === count, PATIENT)
  assert.deepEqual(reports, [])
})

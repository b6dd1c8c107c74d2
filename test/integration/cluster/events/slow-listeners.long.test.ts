/**
 * Applications that cannot keep up: readers that never read, listeners that never end, and a
 * process that is killed during a burst of events.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { SnapshotContent } from '../../../../src/dispatch/files/snapshot-format.ts'
import { addressOf, DETECTING, folderOf } from '../../../support/local.ts'
import { until } from '../../../support/malformed-input.ts'
import { tolerantMember } from '../../../support/members.ts'

const EVENTS = 10_000
const KILLED_AFTER = 500

const start = (t: TestContext, options: ClusterOptions) =>
  tolerantMember(t, { threads: 'per-actor', ...options })

function block(milliseconds: number): void {
  for (const endsAt = performance.now() + milliseconds; performance.now() < endsAt; );
}

/** Starts members that join, and end without a leave. */
async function churn(t: TestContext, seed: string, names: readonly string[]): Promise<void> {
  const members = await Promise.all(names.map((nodeName) => start(t, { nodeName, threads: 'one' })))
  await Promise.all(members.map((member) => member.join([seed])))
  await members[0].leave()
  await Promise.all(members.map((member) => member.shutdown()))
}

test('reports lost events to a reader that never reads', async (t) => {
  const snapshotPath = join(folderOf(t), 'snapshot')
  const slow = await start(t, { nodeName: 'slow', snapshotPath, ...DETECTING })
  const peer = await start(t, { nodeName: 'peer', threads: 'one', ...DETECTING })
  await peer.join([addressOf(slow)])
  const failures: string[] = []
  peer.on('member-failed', ({ members }) => failures.push(...members.map(({ name }) => name)))
  const reader = slow.events({ types: ['user-event'], buffer: 100 })
  const sending = Array.from({ length: EVENTS }, (_, i) => slow.userEvent(`event-${i % 50}`, String(i)))
  const churning = churn(t, addressOf(peer), ['leaves', 'dies'])
  for (let i = 0; i < 10; i++) {
    block(150)
    assert.ok(slow.members().length > 0)
    await new Promise(setImmediate)
  }
  await Promise.all([churning, ...sending])
  await until(() => slow.member('dies')?.status === 'failed', 'the dead one is failed')
  await until(() => slow.member('leaves')?.status === 'left', 'the other one has left')
  assert.ok(!failures.includes('slow'), 'nobody held the slow one for dead')
  let delivered = 0
  let lost = 0
  while (delivered + lost < EVENTS) {
    const { value } = await reader.next()
    if (value?.type === 'lagged') lost += value.count
    else if (value?.type === 'user-event') delivered += 1
  }
  assert.equal(delivered + lost, EVENTS)
  assert.ok(lost >= EVENTS - 200, `${lost} lost`)
  await reader.return?.()
  await slow.shutdown()
  const { content } = SnapshotContent.read(readFileSync(snapshotPath), 'forget')
  assert.deepEqual([...content.alive.keys()].sort(), ['peer', 'slow'])
  assert.deepEqual([...content.failed.keys()], ['dies'])
  assert.equal(content.clocks.event, EVENTS)
})

test('serves other listeners and queries while one listener never ends', async (t) => {
  const cluster = await start(t, { nodeName: 'host', threads: 'none' })
  const received: string[] = []
  const forever = () => new Promise<void>(() => undefined)
  for (const type of ['user-event', 'query', 'member-join'] as const) cluster.on(type, forever)
  cluster.on('user-event', ({ name }) => received.push(name))
  cluster.on('query', (query) => query.respond('here'))
  for (let i = 0; i < 200; i++) await cluster.userEvent(`event-${i}`)
  const { answers } = await cluster.query('anybody', '', { timeout: 30_000 }).finished
  assert.equal(answers.length, 1)
  const other = await start(t, { nodeName: 'other', threads: 'none' })
  await other.join([addressOf(cluster)])
  await until(() => received.length === 200 && cluster.member('other')?.status === 'alive', 'all goes on')
})

test('delivers no event twice after kill -9 and a restart', async (t) => {
  const folder = folderOf(t)
  const [snapshot, received] = [join(folder, 'snapshot'), join(folder, 'heard')]
  const first = await start(t, { nodeName: 'first', threads: 'one' })
  const script = join(import.meta.dirname, '..', '..', '..', 'support', 'programs', 'restarting.js')
  const run = async (): Promise<ChildProcess> => {
    const child = spawn(process.execPath, [script, '127.0.0.1:0', snapshot, received, addressOf(first)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    t.after(() => child.kill('SIGKILL'))
    if (child.stdout !== null) await once(child.stdout, 'data')
    return child
  }
  const names = () => (existsSync(received) ? readFileSync(received, 'utf8').trim().split('\n') : [])
  const child = await run()
  let killed = false
  for (let i = 0; i < KILLED_AFTER; i++) {
    await first.userEvent(`event-${i}`)
    if (i % 10 === 0) await new Promise((resolve) => setTimeout(resolve, 10))
    if (!killed && i > KILLED_AFTER / 2 && names().length > 50) killed = child.kill('SIGKILL')
  }
  if (!killed) {
    await until(() => names().length > 50, 'it hears events')
    child.kill('SIGKILL')
  }
  await run()
  await first.userEvent('new')
  await until(() => names().includes('new'), 'the new event')
  assert.equal(new Set(names()).size, names().length, 'an event was heard twice')
})

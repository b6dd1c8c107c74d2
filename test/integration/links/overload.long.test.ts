/** `concurrency`, the pace of handlers and the memory budget, on real sockets and a real event loop. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises'
import { Cluster, type MessageHandler, typed } from 'folkmoot'
import { z } from 'zod'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { localPair, PATIENT } from './members.ts'

const MiB = 2 ** 20
const indexes = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

/** A handler that notes how many of its calls overlap. */
function overlapping() {
  const seen = { running: 0, most: 0, calls: 0 }
  const handler = async (): Promise<string> => {
    seen.most = Math.max(seen.most, ++seen.running)
    await sleep(2)
    seen.running -= 1
    seen.calls += 1
    return 'done'
  }
  return { seen, handler }
}

async function gauge(cluster: Cluster, name: string): Promise<number> {
  return (await cluster.stats()).links[name]
}

test('applies concurrency to a typed topic, for another member and for this one', async (t) => {
  const [one, two] = await localPair(t)
  const { seen, handler } = overlapping()
  const topics = { work: { request: z.number(), response: z.string() } }
  typed(two, { topics }).subscribe('work', handler, { concurrency: 2 })
  const callers = [one, two].map((cluster) => typed(cluster, { topics }))
  await Promise.all(
    callers.flatMap((caller) => indexes(20).map((i) => caller.request('two', 'work', i, PATIENT))),
  )
  assert.deepEqual(seen, { running: 0, most: 2, calls: 40 })
})

test('applies concurrency to each process of a share', async (t) => {
  const caller = await tolerantMember(t, { nodeName: 'caller' })
  const shared = {
    nodeName: 'shared',
    threads: 'one' as const,
    share: folderOf(t, 'share-'),
    seeds: [addressOf(caller)],
  }
  const processes = [overlapping(), overlapping()]
  for (const { handler } of processes)
    (await tolerantMember(t, shared)).subscribe('work', handler, { concurrency: 1 })
  await eventually('both subscribe', async () => (await caller.subscribers('work')).length === 2)
  await Promise.all(indexes(40).map(() => caller.request('shared', 'work', '', PATIENT)))
  assert.deepEqual(
    processes.map(({ seen }) => seen),
    Array(2).fill({ running: 0, most: 1, calls: 20 }),
  )
})

for (const [name, wait] of Object.entries({
  'a promise': () => undefined,
  'a turn': turn,
  'a timer': () => sleep(5),
})) {
  test(`lets the event loop turn after the first calls of a backlog of handlers that work after ${name}`, async (t) => {
    // Up to 1,024 calls start before a long turn shows their cost.
    const [count, unpaced] = [2_000, 1_024]
    const [one, two] = await localPair(t)
    const cell = new Int32Array(new SharedArrayBuffer(4))
    let [handled, inTurn, mostInTurn] = [0, 0, 0]
    const handler: MessageHandler = async () => {
      await wait()
      Atomics.wait(cell, 0, 0, 2)
      if (inTurn++ === 0)
        setImmediate(() => {
          inTurn = 0
        })
      if (++handled === unpaced) inTurn = 1
      if (handled > unpaced) mostInTurn = Math.max(mostInTurn, inTurn)
    }
    two.subscribe('work', handler)
    for (const _ of indexes(count)) void one.publish('work', '', { name: 'two' })
    await eventually('all are handled', () => handled === count, { within: 120_000 })
    // That is the work of one second, the default timeout of a Kubernetes probe.
    assert.ok(mostInTurn <= 500, `${mostInTurn} handlers of 2 ms ran in one turn`)
  })
}

test('delivers 150 responses of 1 MiB that are finished at once', async (t) => {
  const [one, two] = await localPair(t)
  const file = Buffer.alloc(MiB, 1)
  const waiting: ((response: Buffer) => void)[] = []
  two.subscribe('file', () => new Promise((resolve) => waiting.push(resolve)))
  const lengths = indexes(150).map(async () => (await one.request('two', 'file', '', PATIENT)).payload.length)
  await eventually('all handlers run', () => waiting.length === 150)
  for (const respond of waiting) respond(file)
  assert.deepEqual(await Promise.all(lengths), Array(150).fill(MiB))
})

test('takes the budget from the option, or else from the container', async (t) => {
  const limits = []
  for (const [containerBytes, messagingMemoryLimit] of [[512 * MiB], [512 * MiB, 2 ** 31]]) {
    const mock = t.mock.method(process, 'constrainedMemory', () => containerBytes)
    limits.push(
      (await gauge(await tolerantMember(t, { messagingMemoryLimit }), 'links.memory.limit.bytes')) / MiB,
    )
    mock.mock.restore()
  }
  assert.deepEqual(limits, [192, 2_048])
})

test('rejects a budget that is no number of bytes, or too small for a message', async () => {
  for (const messagingMemoryLimit of [
    0,
    256,
    32 * MiB - 1,
    2 ** 26 + 0.5,
    Number.NaN,
    Number.POSITIVE_INFINITY,
    '64MiB',
    null,
  ] as number[])
    await assert.rejects(Cluster.create({ bind: '127.0.0.1:0', messagingMemoryLimit }), {
      name: 'InvalidOption',
      option: 'messagingMemoryLimit',
      message: /a number of bytes from 33554432/,
    })
})

test('does not deadlock handlers that await publish() on their own topic', async (t) => {
  const members = await localPair(t)
  const [payload, handled] = ['x'.repeat(1_000), [0, 0]]
  let lost = 0
  for (const [index, cluster] of members.entries()) {
    cluster.on('messages-lost', () => lost++)
    const handler = async (): Promise<void> => {
      await turn()
      await cluster.publish('jobs', payload, { subject: 'done' })
      handled[index] += 1
    }
    await cluster.subscribe('jobs', handler, { subject: 'new', concurrency: 1 }).ready
  }
  for (const _ of indexes(3_000)) await members[0].publish('jobs', payload, { subject: 'new' })
  await eventually('all are handled', () => handled.every((count) => count === 3_000))
  assert.equal(lost, 0)
})

test('lets the event loop turn during a loop over messages, which loses none', async (t) => {
  const [one, two] = await localPair(t)
  const cell = new Int32Array(new SharedArrayBuffer(4))
  const messages = two.messages('work', { buffer: 10 })
  for (const _ of indexes(300)) void one.publish('work', '', { name: 'two' })
  let [handled, inTurn, mostInTurn] = [0, 0, 0]
  for await (const _ of messages) {
    Atomics.wait(cell, 0, 0, 2)
    if (inTurn++ === 0)
      setImmediate(() => {
        inTurn = 0
      })
    mostInTurn = Math.max(mostInTurn, inTurn)
    if (++handled === 300) break
  }
  assert.ok(mostInTurn <= 25, `${mostInTurn} messages of 2 ms were read in one turn`)
})

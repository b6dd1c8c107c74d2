/** How callers get the connections of a pool that is slow to hand them out. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { PoolConnections, type PooledClient, type Priority } from '../../../../src/stores/postgres/pool.ts'
import { VirtualTime } from '../virtual-time.ts'

/** A pool whose requests wait in `queue` until the test settles them. */
function busyPool() {
  const queue: { resolve(client: PooledClient): void; reject(error: Error): void }[] = []
  const connections = new PoolConnections({
    totalCount: 10,
    get waitingCount() {
      return queue.length
    },
    connect: () => new Promise((resolve, reject) => queue.push({ resolve, reject })),
    on: () => undefined,
  })
  const takeAndGiveUp = async () => {
    const caller = new AbortController()
    const outcome = mock.fn()
    connections.take(caller.signal).then(outcome, outcome)
    caller.abort('too late')
    await nextTurn()
    assert.deepEqual(outcome.mock.calls[0]?.arguments, ['too late'])
  }
  return {
    queue,
    takeAndGiveUp,
    take: (priority?: Priority) => connections.take(new AbortController().signal, priority),
  }
}

const newClient = () => ({ query: mock.fn(async () => undefined), release: mock.fn(), on: mock.fn() })

test('gives a connection that arrives too late to the next caller', async () => {
  const { queue, takeAndGiveUp, take } = busyPool()
  await takeAndGiveUp()
  const [taken, client] = [take(), newClient()]
  queue[0].resolve(client)
  assert.equal(await taken, client)
  assert.equal(client.release.mock.callCount(), 0)
  assert.equal(client.on.mock.calls[0].arguments[0], 'error', 'a broken connection would end the process')
})

test('releases a connection for which nobody waits', async () => {
  const { queue, takeAndGiveUp } = busyPool()
  await takeAndGiveUp()
  const client = newClient()
  queue[0].resolve(client)
  await nextTurn()
  assert.equal(client.release.mock.callCount(), 1)
})

test('does not fill the queue of the pool with abandoned requests', async () => {
  const { queue, takeAndGiveUp } = busyPool()
  for (let attempt = 0; attempt < 10; attempt++) await takeAndGiveUp()
  assert.equal(queue.length, 4)
})

test('serves renewals first and writes last, but the oldest caller after a second', async (t) => {
  const time = new VirtualTime(t)
  const { queue, take } = busyPool()
  const served: Priority[] = []
  for (const priority of ['write', 'write', 'lock', 'renewal', 'renewal', 'renewal'] as const)
    void take(priority).then(() => served.push(priority))
  for (const { resolve } of queue) {
    resolve(newClient())
    await time.advance(500)
  }
  assert.deepEqual(served, ['renewal', 'renewal', 'write', 'renewal', 'lock', 'write'])
})

test('rejects with the error of the pool', async () => {
  const { queue, take } = busyPool()
  const taken = take()
  queue[0].reject(new Error('too many clients'))
  await assert.rejects(taken, /too many clients/)
})

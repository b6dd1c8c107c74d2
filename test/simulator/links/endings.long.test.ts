/**
 * Each place at which a drain, a leave or a shutdown can discard a message: it is delivered, or its loss
 * is reported. `test/integration/links/endings.long.test.ts` has the places that need real threads or processes.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { sleep } from '../../support/pipeline-stage.ts'

const SERIAL = { concurrency: 1 }
const NEVER = () => new Promise<void>(() => undefined)

async function scene(t: TestContext, nodes = 2) {
  const warnings: string[] = []
  // Every simulated member warns that it has no keys.
  const warn = (text: string) => void (text.startsWith('gossip:') || warnings.push(text))
  const sim = await simulate({ nodes, options: { logger: { debug() {}, info() {}, warn, error: warn } } })
  t.after(() => sim.end())
  const end = async (cluster: Cluster, call: 'drain' | 'leave' | 'shutdown') => {
    const result = await sim.settled<unknown>(cluster[call]())
    await sim.settled(cluster.shutdown())
    return Object(result).how
  }
  return { sim, warnings, end, clusters: sim.nodes.map(({ cluster }) => cluster) }
}

async function publishAll(cluster: Cluster, topic: string, count: number, bytes = 200): Promise<void> {
  for (let i = 0; i < count; i++) await cluster.publish(topic, new Uint8Array(bytes))
}

async function sendEvents(cluster: Cluster, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await cluster.userEvent('changed', `${i}`)
}

describe("a publisher's queue", () => {
  for (const call of ['drain', 'leave'] as const)
    test(`reaches a slow subscriber in a ${call}`, async (t) => {
      const { sim, warnings, end, clusters } = await scene(t)
      const [script, worker] = clusters
      let handled = 0
      worker.subscribe('jobs', () => sleep(20).then(() => handled++), SERIAL)
      await sim.settled(publishAll(script, 'jobs', 6_000))
      assert.equal(await end(script, call), call === 'drain' ? 'done' : undefined)
      await sim.until(() => handled === 6_000, '3m')
      assert.deepEqual(warnings, [])
    })

  test('reaches a slow subscriber if it was published after the leave', async (t) => {
    const { sim, end, clusters } = await scene(t)
    const [script, worker] = clusters
    let handled = 0
    worker.subscribe('jobs', () => sleep(1_000).then(() => handled++), SERIAL)
    await sim.settled(publishAll(script, 'jobs', 1))
    await sim.settled(script.leave())
    await sim.settled(publishAll(script, 'jobs', 25, 65_536))
    await sim.advance(100)
    await end(script, 'shutdown')
    await sim.until(() => handled === 26, '1m')
  })

  test('reaches a slow subscriber in a shutdown without a leave', async (t) => {
    const { sim, end, clusters } = await scene(t)
    const [script, worker] = clusters
    let handled = 0
    worker.subscribe('jobs', () => sleep(100).then(() => handled++), SERIAL)
    await sim.settled(publishAll(script, 'jobs', 60, 65_536))
    await end(script, 'shutdown')
    await sim.until(() => handled === 60, '1m')
  })

  test('is reported to both ends if the subscriber is blocked during such a shutdown', async (t) => {
    const { sim, warnings, end, clusters } = await scene(t)
    const [script, worker] = clusters
    const lost: string[] = []
    worker.on('messages-lost', ({ source }) => lost.push(source))
    worker.subscribe('jobs', () => sleep(100), SERIAL)
    await sim.settled(publishAll(script, 'jobs', 60, 65_536))
    sim.nodes[1].block()
    await end(script, 'shutdown')
    assert.match(warnings.join(), /discarded messages that were queued for "n2"/)
    sim.nodes[1].unblock()
    await sim.until(() => lost.includes('n1'))
  })

  test('is reported to the publisher if it leaves without ever reaching its subscriber', async (t) => {
    const { sim, warnings, end, clusters } = await scene(t)
    const [script, worker] = clusters
    worker.subscribe('jobs', () => undefined)
    sim.nodes[1].block()
    await sim.settled(publishAll(script, 'jobs', 3))
    await end(script, 'leave')
    assert.deepEqual(warnings, [
      'shutdown: discarded messages that were queued for "n2". Call drain() first to finish this work',
    ])
  })
})

describe("a subscriber's backlog", () => {
  async function behind(t: TestContext) {
    const all = await scene(t)
    const [script, worker] = all.clusters
    worker.subscribe('jobs', () => sleep(1_000), SERIAL)
    await all.sim.settled(publishAll(script, 'jobs', 100))
    await all.sim.advance('1s')
    return { ...all, worker }
  }

  for (const call of ['leave', 'shutdown'] as const)
    test(`is reported after a ${call}`, async (t) => {
      const { warnings, end, worker } = await behind(t)
      await end(worker, call)
      assert.deepEqual(warnings, [
        'shutdown: discarded messages that were waiting for handlers of "jobs". Call drain() first to finish this work',
      ])
    })

  test('is reported once, by a drain that runs out of time', async (t) => {
    const { warnings, end, worker } = await behind(t)
    assert.equal(await end(worker, 'drain'), 'deadline')
    assert.equal(warnings.length, 1)
    assert.match(warnings[0], /still waiting for handlers of the topics "jobs"$/)
  })
})

for (const [call, iterate, send] of [
  [
    'messages("raw")',
    (cluster: Cluster, signal?: AbortSignal) => cluster.messages('raw', { signal }),
    (cluster: Cluster, count: number) => publishAll(cluster, 'raw', count),
  ],
  [
    'events()',
    (cluster: Cluster, signal?: AbortSignal) => cluster.events({ types: ['user-event'], signal }),
    sendEvents,
  ],
] as const)
  describe(`a loop over ${call}`, () => {
    async function reading(t: TestContext, count: number, signal?: AbortSignal) {
      const all = await scene(t)
      const [source, reader] = all.clusters
      const iterator = iterate(reader, signal)
      await all.sim.settled(send(source, count))
      await all.sim.advance('1s')
      return { ...all, source, reader, iterator }
    }

    for (const aborted of ['', ' whose until aborts its signal', ' after its signal has aborted'])
      test(`forwards all of its messages in a drain${aborted}`, async (t) => {
        const controller = new AbortController()
        const { sim, warnings, source, reader, iterator } = await reading(t, 400, controller.signal)
        let stored = 0
        source.subscribe('rows', () => void stored++)
        const forward = async () => {
          for await (const _ of iterator) await sleep(20).then(() => reader.publish('rows', 'row'))
        }
        const forwarded = forward()
        if (aborted.includes('after')) controller.abort()
        const { how } = await sim.settled(reader.drain({ until: () => aborted && controller.abort() }))
        await sim.settled(reader.shutdown())
        await sim.settled(forwarded)
        assert.equal(how, 'done')
        assert.equal(stored, 400)
        assert.deepEqual(warnings, [])
      })

    /** How long a drain takes after the application has read the first of `count` messages, and no other. */
    async function drainAfterOneRead(t: TestContext, count: number) {
      const { sim, warnings, reader, iterator } = await reading(t, count)
      await sim.settled<unknown>(iterator.next())
      const result = { ...(await sim.settled(reader.drain())), at: sim.now, warnings }
      await sim.end()
      return result
    }

    test('delays a drain by at most 2 s if nobody reads it, and only if it has unread messages', async (t) => {
      const [read, unread] = [await drainAfterOneRead(t, 1), await drainAfterOneRead(t, 2)]
      assert.equal(read.how, 'done')
      assert.equal(unread.how, 'undelivered')
      assert.deepEqual(unread.warnings, [
        `drain: the result is "undelivered": messages were left unread in ${call}`,
      ])
      const delayMs = unread.at - read.at
      assert.ok(delayMs > 1_000 && delayMs <= 2_000, `the unread message has taken ${delayMs} ms`)
    })

    test('makes a drain undelivered if it fails with unread messages', async (t) => {
      const { sim, end, reader, iterator } = await reading(t, 400)
      const store = async () => {
        for await (const _ of iterator) await sleep(500).then(() => assert.fail('the pool is closed'))
      }
      const failed = assert.rejects(store(), /the pool is closed/)
      assert.equal(await end(reader, 'drain'), 'undelivered')
      await sim.settled(failed)
    })

    test('is not given up while the event loop is blocked', async (t) => {
      const { sim, reader, iterator } = await reading(t, 300)
      let read = 0
      const loop = async () => {
        for await (const _ of iterator) await sleep(20).then(() => read++)
      }
      void loop()
      const drained = reader.drain()
      await sim.until(() => read > 200)
      sim.nodes[1].block()
      await sim.advance('3s')
      sim.nodes[1].unblock()
      assert.equal((await sim.settled(drained)).how, 'done')
      assert.equal(read, 300)
    })

    test('is named by a drain that runs out of time', async (t) => {
      const { warnings, end, reader, iterator } = await reading(t, 100)
      const loop = async () => {
        for await (const _ of iterator) await sleep(1_000)
      }
      void loop()
      assert.equal(await end(reader, 'drain'), 'deadline')
      assert.ok(warnings[0].endsWith(`still waiting for loops over ${call}`), warnings[0])
    })

    test('still gets its unread messages after a leave and a shutdown', async (t) => {
      const { end, reader, iterator } = await reading(t, 100)
      await end(reader, 'leave')
      let read = 0
      for await (const _ of iterator) read += 1
      assert.equal(read, 100)
    })
  })

test('a drain finishes a loop whose messages keep arriving until it has left', async (t) => {
  const { sim, end, clusters } = await scene(t)
  const [source, reader] = clusters
  let [sent, read] = [200, 0]
  const loop = async () => {
    for await (const _ of reader.messages('raw')) await sleep(20).then(() => read++)
  }
  void loop()
  await sim.settled(publishAll(source, 'raw', sent))
  const timer = setInterval(() => {
    if (source.member('n2')?.status === 'alive') void source.publish('raw').then(() => sent++)
  }, 20)
  assert.equal(await end(reader, 'drain'), 'done')
  clearInterval(timer)
  assert.equal(read, sent)
})

test('a loop that is too slow for a drain costs a healthy handler no message', async (t) => {
  const { sim, end, clusters } = await scene(t)
  const [source, reader] = clusters
  let [sent, handled] = [0, 0]
  const loop = async () => {
    for await (const _ of reader.messages('raw')) await sleep(1_000)
  }
  void loop()
  reader.subscribe('orders', () => sleep(3_000).then(() => handled++))
  await sim.settled(publishAll(source, 'raw', 40))
  const timer = setInterval(() => {
    if (source.member('n2')?.status === 'alive') void source.publish('orders').then(() => sent++)
  }, 100)
  assert.equal(await end(reader, 'drain'), 'deadline')
  clearInterval(timer)
  assert.equal(handled, sent)
})

test('a drain ignores the member events of an iterator that nobody reads', async (t) => {
  const { warnings, end, clusters } = await scene(t)
  clusters[0].events()
  assert.equal(await end(clusters[0], 'drain'), 'done')
  assert.deepEqual(warnings, [])
})

test('a drain waits for two loops of one process, of which the first feeds the second', async (t) => {
  const { sim, end, clusters } = await scene(t, 1)
  const [cluster] = clusters
  let stored = 0
  const forward = async () => {
    for await (const _ of cluster.messages('raw')) await sleep(20).then(() => cluster.publish('rows'))
  }
  const store = async () => {
    for await (const _ of cluster.messages('rows')) await sleep(30).then(() => stored++)
  }
  void Promise.all([forward(), store()])
  await sim.settled(publishAll(cluster, 'raw', 200))
  assert.equal(await end(cluster, 'drain'), 'done')
  assert.equal(stored, 200)
})

describe('the warning of a drain that runs out of time', () => {
  test('names until, handlers, queries, iterators, requests and queues', async (t) => {
    const { sim, warnings, clusters } = await scene(t, 3)
    const [draining, slow, blocked] = clusters
    draining.subscribe('hangs', NEVER)
    draining.on('query', NEVER)
    draining.messages('unread')
    slow.subscribe('lookup', NEVER)
    blocked.subscribe('rows', () => undefined)
    await sim.settled(Promise.all([slow.publish('hangs'), slow.publish('unread'), draining.publish('rows')]))
    draining.request('n2', 'lookup', '', { timeout: 60_000 }).catch(() => undefined)
    slow.query('load', '', { timeout: 60_000 })
    await sim.advance('2s')
    sim.nodes[2].block()
    void draining.publish('rows')
    await sim.settled(draining.drain({ until: NEVER, deadline: 8_000 }))
    assert.equal(
      warnings.at(-1),
      'drain: the result is "deadline": the time ran out before all work had finished. It was still waiting for until; ' +
        'handlers of the topics "hangs"; listeners of the queries "load"; loops over messages("unread"); ' +
        'the requests "lookup" to "n2"; the queues for "n3". ' +
        'In addition, messages to "n3" may be missing: they were published too late, or the member was too slow to confirm them',
    )
  })

  test('has a bounded length, and keeps topics as text', async (t) => {
    const { sim, warnings, end, clusters } = await scene(t, 1)
    const [cluster] = clusters
    for (let i = 0; i < 500; i++) {
      const topic = `${i}\n\u001b[2J\u202e${'x'.repeat(200)}`
      cluster.subscribe(topic, NEVER)
      void cluster.publish(topic)
    }
    await sim.advance('1s')
    await end(cluster, 'drain')
    assert.match(warnings[0], /^[ -~]{0,450} and 497 more$/)
  })
})

for (const [how, finish] of [
  ['deadline', NEVER],
  ['failed', () => assert.fail('no server')],
] as const)
  describe(`a drain whose result is ${how}`, () => {
    /** The only warning of a drain and a shutdown of the worker, which gives up its messages in `until`. */
    async function warningOf(t: TestContext, receive: (worker: Cluster) => () => unknown): Promise<string> {
      const { sim, warnings, clusters } = await scene(t)
      const [script, worker] = clusters
      const giveUp = receive(worker)
      await sim.settled(publishAll(script, 'jobs', 100))
      await sim.advance('1s')
      const until = () => Promise.resolve(giveUp()).then(finish)
      assert.equal((await sim.settled(worker.drain({ until }))).how, how)
      await sim.settled(worker.shutdown())
      assert.equal(warnings.length, 1)
      return warnings[0]
    }

    test('names the unread messages of a loop that was left', async (t) => {
      const warning = await warningOf(t, (worker) => {
        const iterator = worker.messages('jobs')
        return async () => {
          for await (const _ of iterator) break
        }
      })
      assert.match(warning, /messages were left unread in messages\("jobs"\)/)
    })

    test('names the backlog of a subscription that was closed', async (t) => {
      const warning = await warningOf(t, (worker) => {
        const subscription = worker.subscribe('jobs', () => sleep(1_000), SERIAL)
        return () => subscription.close()
      })
      assert.match(warning, /messages from "n1" may be missing: a subscription to "jobs" was closed/)
    })
  })

describe('the warnings of a publisher', () => {
  for (const [cause, stall] of [
    ['a blocked event loop', 'block'],
    ['a handler that hangs', 'hang'],
  ] as const)
    test(`name the topic and the member once for ${cause}, and once for dropped messages`, async (t) => {
      const { sim, warnings, clusters } = await scene(t)
      const [outbox, consumer] = clusters
      consumer.subscribe('rows', stall === 'hang' ? NEVER : () => undefined, SERIAL)
      await sim.settled(publishAll(outbox, 'rows', 1))
      await sim.advance('1s')
      if (stall === 'block') sim.nodes[1].block()
      const published = publishAll(outbox, 'rows', 400, 2 ** 17)
      await sim.advance('5s')
      const count = (text: string) => warnings.filter((warning) => warning.startsWith(text)).length
      assert.equal(count('the queue of topic "rows" for "n2" stands still'), 1)
      await sim.settled(published)
      await sim.advance('10s')
      assert.equal(count('the queue of topic "rows" for "n2" stands still'), 1)
      assert.equal(count('messages on topic "rows" are being dropped, because the queue for "n2" is full'), 1)
    })

  test('are at most ten of a kind in ten minutes, and return after that', async (t) => {
    const { sim, warnings, clusters } = await scene(t)
    const [outbox, consumer] = clusters
    const topics = Array.from({ length: 30 }, (_, i) => `rows ${i}`)
    for (const topic of topics) consumer.subscribe(topic, () => sleep(25_000), SERIAL)
    for (const topic of topics) void publishAll(outbox, topic, 40, 65_536).catch(() => undefined)
    await sim.advance('9m')
    assert.equal(warnings.length, 10)
    await sim.advance('2m')
    assert.equal(warnings.length, 20)
  })

  test('do not call a handler stuck that waits for its long queue after a pause', async (t) => {
    const { sim, warnings, clusters } = await scene(t, 3)
    const [source, middle, worker] = clusters
    let handled = 0
    worker.subscribe('rows', () => sleep(handled++ === 5 ? 10_000 : 1_000), SERIAL)
    middle.subscribe('raw', ({ payload }) => middle.publish('rows', payload), SERIAL)
    void publishAll(source, 'raw', 90, 2 ** 17)
    await sim.until(() => handled === 90, '3m')
    assert.deepEqual(
      warnings.filter((text) => text.includes('is stuck')),
      [],
    )
  })

  test('do not appear in a rolling restart of a healthy service', async (t) => {
    const { sim, warnings, end } = await scene(t, 3)
    const serve = (cluster: Cluster) => {
      cluster.subscribe('prices', () => sleep(2), SERIAL)
      const timer = setInterval(() => void cluster.publish('prices', new Uint8Array(4_000)), 20)
      return () => clearInterval(timer)
    }
    const stops = sim.nodes.map(({ cluster }) => serve(cluster))
    for (const [i, node] of sim.nodes.entries()) {
      await sim.advance('3s')
      stops[i]()
      await end(node.cluster, i === 1 ? 'leave' : 'drain')
      node.kill()
      await node.restart()
      stops[i] = serve(node.cluster)
    }
    await sim.advance('6s')
    for (const stop of stops) stop()
    assert.deepEqual(warnings, [])
  })
})

describe('a message for a subscription of a member that has begun to leave', () => {
  async function leaving(t: TestContext) {
    const all = await scene(t)
    const [cluster] = all.clusters
    const handled: string[] = []
    cluster.subscribe('rows', (message) => void handled.push(message.text()))
    void cluster.drain()
    await all.sim.until(() => cluster.member('n1')?.status !== 'alive')
    return { ...all, cluster, handled }
  }

  test('arrives if that member sends it to its own name', async (t) => {
    const { sim, warnings, end, cluster, handled } = await leaving(t)
    await sim.settled(cluster.publish('rows', 'first', { name: 'n1' }))
    assert.equal(await end(cluster, 'drain'), 'done')
    assert.deepEqual(handled, ['first'])
    assert.deepEqual(warnings, [])
  })

  test('is reported if a shutdown follows at once', async (t) => {
    const { sim, warnings, end, clusters } = await scene(t)
    const [cluster] = clusters
    cluster.subscribe('rows', () => undefined)
    await sim.settled(cluster.leave())
    void cluster.publish('rows', 'last', { name: 'n1' })
    await end(cluster, 'shutdown')
    assert.deepEqual(warnings, [
      'shutdown: discarded messages that were queued for "n1". Call drain() first to finish this work',
    ])
  })

  test('causes one warning if that member broadcasts it', async (t) => {
    const { sim, warnings, end, cluster, handled } = await leaving(t)
    await sim.settled(publishAll(cluster, 'rows', 3))
    await end(cluster, 'drain')
    assert.deepEqual(handled, [])
    assert.equal(warnings.length, 1)
    assert.match(warnings[0], /^a broadcast on topic "rows" has not reached the subscription of this process/)
  })

  test('causes no warning if the broadcast was not meant for that member', async (t) => {
    const { warnings, end, cluster } = await leaving(t)
    void cluster.publish('other topic')
    void cluster.publish('rows', '', { ready: true })
    void cluster.publish('rows', '', { tags: { role: 'store' } })
    await end(cluster, 'drain')
    assert.deepEqual(warnings, [])
  })
})

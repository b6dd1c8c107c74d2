/** The order of the steps of a leave, a drain and a shutdown, with parts that respond slowly in virtual time. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { describe, type TestContext, test } from 'node:test'
import { Lifecycle } from '../../../../src/cluster/lifecycle/lifecycle.ts'
import { ActorExited, InvalidArgument } from '../../../../src/errors/errors.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { VirtualTime } from '../../stores/virtual-time.ts'

const FOREVER_MS = 100_000_000
const TURN_MS = 100
const DEATH = new ActorExited('gossip', new Error('a bug'))

/** A lifecycle whose parts only record their calls. An asynchronous call takes its duration, or 10 ms. */
function setUp(t: TestContext, durations: Record<string, number> = {}) {
  const time = new VirtualTime(t)
  const steps: string[] = []
  const startedAt: Record<string, number> = {}
  const warnings: string[] = []
  const events: unknown[] = []
  const results = { told: 2, isPublished: true, mayLack: false, fatalListeners: 0 }
  const step = (name: string) => () => {
    steps.push(name)
    startedAt[name] = time.elapsed
  }
  const slow = (name: string) => async () => {
    step(name)()
    await time.sleep(durations[name] ?? 10)
    steps.push(`${name} ended`)
  }
  const warn = (message: string) => void warnings.push(message)
  const openQueries: { state: string; query: object; over: Promise<void> }[] = []
  const context = {
    settings: { leavePropagateDelay: 9_000 },
    mainThread: {
      now: time.now,
      date: time.now,
      sleep: time.sleep,
      defer: (run: () => void) => time.start(durations.turn ?? TURN_MS, run),
    },
    actorClient: {
      ask: (_call: string, { type }: { type: string }) => slow(type)().then(() => ({ told: results.told })),
      closed: (call: string) => new Error(`${call}: closed`),
      assertNotLeft: () => assert.equal(lifecycle.state, 'alive', 'it has left'),
      failAll: step('failAll'),
      actors: { shutdown: (isRestart: boolean) => slow(isRestart ? 'actors.restart' : 'actors.shutdown')() },
    },
    mirror: {
      close: step('mirror.close'),
      pack: () => Uint8Array.of(7),
      keepAcrossRestart: step('mirror.keep'),
      reached: slow('reached'),
    },
    listeners: {
      openQueries,
      readers: [],
      stop: step('listeners.stop'),
      close: step('listeners.close'),
      keepAcrossRestart: step('listeners.keep'),
      emit: ({ type, name }: { type: string; name: string }) => events.push(`${type} ${name}`),
      addNotice: (notice: object) => events.push(notice),
      callListeners: () => Array(results.fatalListeners),
    },
    handlers: {
      isIdle: true,
      busyNames: [],
      namesWithMessages: [],
      has: (_kind: string, name: string) => name === 'in a thread',
      close: slow('handlers.close'),
      cut: slow('handlers.cut'),
      settled: slow('settled'),
    },
    links: {
      isActive: true,
      stopCalls: step('stopCalls'),
      close: slow('links.close'),
      memory: { backlog: { bytes: 0 } },
      sender: { hasPublished: true, peers: [], streams: { open: [] }, requests: { values: () => [] } },
      receiver: {
        hasSubscriptions: true,
        closeRelayed: step('closeRelayed'),
        links: [],
        iterators: { readers: [] },
        inbox: { cut: step('inbox.cut'), busyTopics: [], behindTopics: [] },
      },
      ending: {
        ...Object.fromEntries(
          ['sendQueued', 'flush', 'handled', 'finishReceiving', 'finishSending', 'settleMessages'].map(
            (name) => [name, slow(name)],
          ),
        ),
        announceDrain: async () => true,
        until: async () => undefined,
        onDrain: () => undefined,
        onDrainEnded: () => undefined,
        requestSurplus: () => undefined,
        waitsOnlyForUnreachable: false,
        mayLackSince: () => results.mayLack,
        describeLossesSince: () => 'messages may be missing',
      },
    },
    ownTags: { setDraining: () => slow('tag')().then(() => results.isPublished) },
    queries: { end: step('queries.end') },
    eventCalls: { needsFlush: true, flush: slow('events.flush') },
    memberWaits: { end: step('waits.end') },
    seedFunctions: { end: step('seeds.end') },
    log: { close: step('log.close'), showWarning: warn, showFinalWarning: warn },
    logger: { warn, error: warn },
    discovery: () => ({ close: slow('discovery.close') }),
  }
  const lifecycle: Lifecycle = Reflect.construct(Lifecycle, [context])
  return {
    time,
    steps,
    startedAt,
    warnings,
    events,
    results,
    context,
    lifecycle,
    drain: (options: object = {}) => time.settled(lifecycle.drain({ until: slow('until'), ...options })),
    addJob: (name: string, milliseconds: number) =>
      lifecycle.tasks.add({ name, ended: time.sleep(milliseconds), isCaller: () => false }),
    addQuery(name: string, state: string, timeoutMs: number, over = time.sleep(FOREVER_MS)) {
      openQueries.push({ state, query: { type: 'query', name, deadline: time.now() + timeoutMs }, over })
    },
    /** Asserts that these steps have happened in this order, among others. */
    assertOrder(...wanted: string[]) {
      const positions = wanted.map((name) => steps.lastIndexOf(name))
      assert.ok(
        positions.every((at, n) => at > (positions[n - 1] ?? -1)),
        `${wanted.join(', ')} in: ${steps.join(', ')}`,
      )
    },
  }
}

function randomDurations(seed: number, names: string): Record<string, number> {
  const random = new SeededRandom(seed)
  return Object.fromEntries(names.split(' ').map((name) => [name, 1 + random.below(1_000)]))
}

describe('leave()', () => {
  test('sends what is queued, leaves, and resolves only when the snapshot has recorded that', async (t) => {
    const { time, steps, lifecycle } = setUp(t)
    const left = lifecycle.leave()
    assert.equal(lifecycle.leave(), left)
    assert.equal(lifecycle.state, 'leaving')
    assert.ok(lifecycle.ending.aborted)
    assert.deepEqual(await time.settled(left), { told: 2 })
    assert.deepEqual(
      steps,
      ['sendQueued', 'flush', 'leave', 'sync'].flatMap((name) => [name, `${name} ended`]),
    )
    assert.equal(lifecycle.state, 'left')
  })

  test('begins at once without links', (t) => {
    const { steps, context, lifecycle } = setUp(t)
    context.links.isActive = false
    void lifecycle.leave()
    assert.deepEqual(steps, ['leave'])
  })

  for (const [jobMs, leaveMs, timers] of [
    [500, 500, 0],
    [FOREVER_MS, 3_000, 1],
  ])
    test(`waits ${leaveMs} ms for a job of ${jobMs} ms`, async (t) => {
      const { time, lifecycle, addJob } = setUp(t)
      addJob('job', jobMs)
      await time.settled(lifecycle.leave())
      assert.equal(time.elapsed, leaveMs)
      assert.equal(time.timerCount, timers)
      assert.deepEqual(getEventListeners(lifecycle.closed, 'abort'), [])
    })

  test('does not undo a shutdown that has overtaken it', async (t) => {
    const { time, lifecycle } = setUp(t)
    await time.settled(Promise.all([lifecycle.leave(), lifecycle.shutdown(false)]))
    assert.equal(lifecycle.state, 'shutdown')
  })
})

describe('drain()', () => {
  for (const seed of [1, 2, 3, 4, 5, 6])
    test(`keeps the order of its steps with the durations ${seed}`, async (t) => {
      const durations = randomDurations(
        seed,
        'tag tell-tags until settled handled flush leave sync finishReceiving finishSending',
      )
      const { time, steps, warnings, drain, assertOrder } = setUp(t, durations)
      assert.deepEqual(await drain(), { how: 'done', error: undefined, isPublished: true, told: 2 })
      assertOrder(
        'tag',
        'tell-tags ended',
        'until',
        'until ended',
        'handled',
        'handled ended',
        'flush',
        'leave',
        'sync ended',
        'finishReceiving',
      )
      // A handler that ends late can still publish.
      for (const work of ['settled', 'finishReceiving'])
        assertOrder(`${work} ended`, 'finishSending', 'finishSending ended')
      assert.deepEqual(
        steps.filter((name) => /Sending$|Queued|cut/.test(name)),
        ['finishSending'],
      )
      assert.deepEqual(warnings, [])
      assert.equal(time.timerCount, 0)
    })

  for (const [when, durations, given, deadline, untilMs] of [
    ['250 ms and 2 s of turns after the tag was seen', {}, {}, 20_000, 2_260],
    ['without the 250 ms if it is alone', {}, { told: 0 }, 20_000, 2_010],
    [
      'without waiting for a tag that was not published',
      { 'tell-tags': FOREVER_MS },
      { isPublished: false },
      20_000,
      2_010,
    ],
    ['after at most 520 turns', { turn: 1 }, {}, 20_000, 780],
    ['after at least 8 turns', { turn: 1_000 }, {}, 20_000, 8_260],
    ['after half of the remaining time', {}, {}, 2_260, 1_260],
  ] as const)
    test(`calls until ${when}`, async (t) => {
      const { startedAt, results, drain } = setUp(t, durations)
      Object.assign(results, given)
      assert.equal((await drain({ deadline })).isPublished, results.isPublished)
      assert.equal(startedAt.until, untilMs)
    })

  for (const [deadline, timeout] of [
    [3_000, 1_000],
    [8_000, 2_000],
    [86_400_000, 5_000],
  ])
    test(`waits ${timeout} of ${deadline} ms for a member that hangs`, async (t) => {
      const { warnings, drain } = setUp(t, { 'tell-tags': FOREVER_MS })
      assert.equal((await drain({ deadline })).how, 'done')
      assert.match(warnings.join(), new RegExp(`not confirmed the drain within ${timeout} ms`))
    })

  for (const hanging of ['until', 'handled', 'settled', 'finishReceiving', 'finishSending'])
    test(`leaves, cuts the work off and warns if ${hanging} misses the deadline`, async (t) => {
      const { time, steps, startedAt, warnings, results, drain, assertOrder } = setUp(t, {
        [hanging]: FOREVER_MS,
      })
      results.mayLack = true
      assert.equal((await drain()).how, 'deadline')
      assertOrder('sync ended', 'inbox.cut', 'handlers.cut ended')
      assert.equal(steps.includes('handled'), hanging !== 'until')
      const cause = hanging === 'until' ? '. It was still waiting for until' : ''
      assert.deepEqual(warnings, [
        `drain: the result is "deadline": the time ran out before all work had finished${cause}. In addition, messages may be missing`,
      ])
      assert.equal(time.elapsed, startedAt['handlers.cut'] + 10 + TURN_MS, 'the warning gets a turn')
    })

  test('reports the error of until, even if other work misses the deadline', async (t) => {
    const { warnings, drain } = setUp(t, { settled: FOREVER_MS })
    const error = new Error('no server')
    assert.deepEqual(await drain({ until: Promise.reject(error) }), {
      how: 'failed',
      error,
      isPublished: true,
      told: 2,
    })
    assert.deepEqual(warnings, ['drain: the result is "failed": until threw: no server'])
  })

  for (const [isIdle, how] of [
    [true, 'undelivered'],
    [false, 'deadline'],
  ] as const)
    test(`ends with ${how} if a peer is unreachable, and handlers are ${isIdle ? 'idle' : 'busy'}`, async (t) => {
      const { context, drain } = setUp(t, { finishSending: FOREVER_MS })
      context.links.ending.waitsOnlyForUnreachable = true
      context.handlers.isIdle = isIdle
      assert.equal((await drain()).how, how)
    })

  test('calls until only when the callers have confirmed the drain', async (t) => {
    const { time, context, startedAt, drain } = setUp(t, { turn: 1 })
    context.links.ending.announceDrain = () => time.sleep(4_000).then(() => true)
    await drain()
    assert.ok(startedAt.until > 4_000)
  })

  test('ends with undelivered if a message may be missing', async (t) => {
    const { results, drain } = setUp(t)
    results.mayLack = true
    assert.equal((await drain()).how, 'undelivered')
  })

  for (const isIdle of [true, false])
    test(`is ${isIdle ? 'done without' : 'not done with'} a handler at a deadline of 0`, async (t) => {
      const { context, drain } = setUp(t, { tag: FOREVER_MS })
      context.links.isActive = false
      context.handlers.isIdle = isIdle
      const { how, isPublished } = await drain({ until: undefined, deadline: 0 })
      assert.equal(how, isIdle ? 'done' : 'deadline')
      assert.equal(isPublished, false)
    })

  for (const [names, jobMs, named] of [
    [['a'], 20_005, 'lead("a")'],
    [['a', 'b', 'c', 'd', 'e'], FOREVER_MS, 'lead("a"), lead("b"), lead("c") and 2 more'],
  ] as const)
    test(`names the late jobs: ${named}`, async (t) => {
      const { time, context, warnings, drain, addJob } = setUp(t)
      context.links.isActive = false
      addJob('prompt', 10_000)
      for (const name of names) addJob(name, jobMs)
      assert.equal((await drain()).how, 'deadline')
      assert.ok(warnings[0].includes(`finished. ${named} did not end in time`), warnings[0])
      assert.ok(time.elapsed < 21_000, 'the leave does not wait for them again')
    })

  test('waits for open queries until they are over or expire, and after the leave only for running ones', async (t) => {
    const { time, context, startedAt, drain, addQuery } = setUp(t)
    context.links.isActive = false
    addQuery('responded', 'running', FOREVER_MS, time.sleep(4_000))
    addQuery('expires', 'unknown', 5_000)
    time.start(5_005, () => {
      addQuery('late', 'unknown', FOREVER_MS)
      addQuery('late', 'running', 995)
    })
    await drain()
    assert.equal(startedAt.leave, 5_000)
    assert.equal(startedAt.finishSending, 6_000)
  })

  test('reports each listener of a query that it cuts off, once', async (t) => {
    const { time, events, lifecycle, drain, addQuery } = setUp(t)
    for (const name of ['hangs', 'in a thread']) addQuery(name, 'running', FOREVER_MS)
    addQuery('ignored', 'unknown', FOREVER_MS)
    await drain()
    await time.settled(lifecycle.shutdown(false))
    assert.deepEqual(events, ['handler-failed hangs'])
  })

  for (const [share, hasSubscriptions, waits] of [
    ['shop', true, true],
    ['shop', false, false],
    [undefined, true, false],
  ] as const)
    test(`waits for opening links only as a subscriber in a share: ${share}, ${hasSubscriptions}`, async (t) => {
      const { context, startedAt, drain } = setUp(t)
      Object.assign(context.settings, { share })
      context.links.receiver.hasSubscriptions = hasSubscriptions
      await drain()
      assert.equal(startedAt.flush, waits ? 9_000 : 2_280)
    })

  test('rejects invalid options, and runs only once', async (t) => {
    const { lifecycle, drain } = setUp(t)
    const deadlines = [-1, 86_400_001, '5', Number.NaN].map((deadline) => ({ deadline }))
    for (const options of [...deadlines, { until: null }, { until: {} }, { until: 'soon' }, { timeout: 5 }])
      await assert.rejects(drain(options), InvalidArgument)
    assert.equal(lifecycle.isDraining, false)
    const first = drain()
    assert.ok(lifecycle.ending.aborted)
    assert.equal(await first, await drain())
  })

  test('rejects at a shutdown', async (t) => {
    const { time, lifecycle, drain } = setUp(t, { until: FOREVER_MS })
    time.start(3_000, () => void lifecycle.shutdown(false))
    await assert.rejects(drain(), /drain: closed/)
    assert.equal(time.elapsed, 3_000)
  })

  test('rejects with the crash of an actor', async (t) => {
    const { context, drain } = setUp(t)
    context.actorClient.ask = () => Promise.reject(DEATH)
    await assert.rejects(drain(), DEATH)
  })
})

describe('shutdown()', () => {
  for (const slowest of ['handlers.close', 'links.close', 'actors.restart', 'events.flush'])
    test(`closes every part once, if ${slowest} is the slowest`, async (t) => {
      const { time, lifecycle, drain, assertOrder } = setUp(t, { [slowest]: 1_000 })
      const closed = lifecycle.shutdown(true)
      assert.equal(lifecycle.shutdown(false), closed)
      assert.ok(lifecycle.ending.aborted && lifecycle.closed.aborted)
      await time.settled(closed)
      assertOrder(
        'seeds.end',
        'log.close',
        'handlers.close',
        'links.close',
        'events.flush ended',
        'actors.restart',
      )
      assertOrder(
        `${slowest} ended`,
        'discovery.close ended',
        'listeners.stop',
        'mirror.close',
        'failAll',
        'queries.end',
        'waits.end',
        'listeners.close',
      )
      assertOrder('stopCalls', 'settleMessages ended', 'links.close')
      await assert.rejects(lifecycle.leave(), /leave: closed/)
      await assert.rejects(drain(), /it has left/)
    })

  for (const hasSent of [true, false])
    test(`after a leave, cuts the work off and ${hasSent ? 'settles what was sent' : 'has nothing to settle'}`, async (t) => {
      const { time, steps, context, lifecycle, assertOrder } = setUp(t)
      context.links.sender.hasPublished = context.eventCalls.needsFlush = hasSent
      await time.settled(lifecycle.leave().then(() => lifecycle.shutdown(false)))
      assertOrder('handlers.cut', ...(hasSent ? ['stopCalls', 'settleMessages ended'] : []), 'links.close')
      for (const name of ['settleMessages', 'events.flush']) assert.equal(steps.includes(name), hasSent)
    })
})

test('sleep() ends after its time, at its signal, and at the shutdown', async (t) => {
  const { time, lifecycle } = setUp(t)
  await time.settled(lifecycle.sleep('pings', 70, undefined))
  assert.equal(time.elapsed, 70)
  assert.deepEqual(getEventListeners(lifecycle.closed, 'abort'), [])
  await assert.rejects(lifecycle.sleep('pings', 70, AbortSignal.abort(DEATH)), DEATH)
  const slept = lifecycle.sleep('pings', 70, undefined)
  void lifecycle.shutdown(false)
  await assert.rejects(slept, /pings: closed/)
})

describe('a crash', () => {
  test('restarts an alive member, and reports that when the members are back', async (t) => {
    const { time, steps, warnings, events, lifecycle } = setUp(t)
    assert.equal(lifecycle.crashed(DEATH), 'restart')
    assert.deepEqual(lifecycle.knownMembers(), Uint8Array.of(7))
    assert.deepEqual(steps, ['failAll', 'queries.end', 'closeRelayed', 'mirror.keep', 'listeners.keep'])
    const restarted = lifecycle.restarted(DEATH)
    assert.equal(events.length, 0)
    await time.settled(restarted)
    assert.deepEqual(events, [{ type: 'restarted', actor: 'gossip', error: DEATH.cause }])
    assert.deepEqual(warnings, [DEATH.message, 'gossip: restarted'])
  })

  test('ends a member that is leaving', (t) => {
    const { lifecycle } = setUp(t)
    void lifecycle.leave()
    assert.equal(lifecycle.crashed(DEATH), 'end')
  })

  for (const fatalListeners of [0, 1])
    test(`that is final shuts down, with ${1 - fatalListeners} warnings for ${fatalListeners} listeners`, async (t) => {
      const { time, steps, warnings, results, lifecycle } = setUp(t)
      results.fatalListeners = fatalListeners
      lifecycle.ended(DEATH)
      await time.until(() => steps.includes('actors.shutdown'))
      assert.equal(lifecycle.death, DEATH)
      assert.equal(warnings.length, 1 - fatalListeners)
    })
})
